import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { EntryKind, EntryState, type JournalEntry } from '../../../proto/gen/gearmesh/v1/common.js';
import type { Restart, StepRecord } from '../../../proto/gen/gearmesh/v1/worker.js';
import { cutText } from '../../base/cut-text.js';
import { timestampMs } from '../../client/jobs/convert.js';
import { Suspension } from '../errors.js';
import type { Running } from '../running.js';
import { AttemptEnded, AttemptError, endingOf, notify } from './endings.js';
import { Inbox } from './inbox.js';
import { AttemptJournal } from './journal.js';
import { Order, type Place } from './order.js';
import { StepError } from './types.js';

const NAME_BYTES_MAX = 200;
/** While an action runs, the attempt asks this often whether a parallel step has ended, and sooner for a step that is due. */
const ASK_MS = 1_000;
const OVERDUE_MS = 100;
/** Longest wait for a late step, which a deploy may have removed. */
const LATE_MS_MAX = 60_000;
/** Stops a handler that catches `AttemptEnded` in a loop. */
const UNWOUND_MAX = 5_000;
/** See `StepRecord.cleans_up`. */
export const CLEANED_UP = 'gearmesh:cleaned-up';

/** How a step continues the handler. `record`: a failure that is not stored yet. Null: the step waits. */
export type Turn =
  | { readonly value: unknown }
  | { readonly error: StepError; record?: Partial<StepRecord> | undefined }
  | null;

export interface Step extends Place {
  /** Undefined until a step other than an action is recorded. */
  entry: JournalEntry | undefined;
  turn: Turn;
  isAwaited: boolean;
  /** Number of steps that had continued the handler before this one began. */
  readonly since: number;
  act(step: Step): Promise<Turn>;
  /** Asks a running action to end. */
  abort: (() => void) | null;
  resolve(value: unknown): void;
  reject(error: Error): void;
}

type End =
  | { readonly result: unknown }
  | { readonly error: unknown }
  | { readonly restart: Promise<Restart> };

/** The step whose action is running. */
export const inside = new AsyncLocalStorage<{
  readonly replay: Replay;
  readonly name: string;
  mistake: StepError | null;
}>();

/** `await` calls `then` of a subclass, which shows when the handler waits for a step. */
class StepPromise<T> extends Promise<T> {
  onAwait: (() => void) | undefined;

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  override then<A = T, B = never>(
    fulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    rejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.onAwait?.();
    const derived = super.then(fulfilled, rejected) as StepPromise<A | B>;
    derived.onAwait = this.onAwait;
    return derived;
  }
}

/** One attempt of a durable handler. The promise of a step that waits never settles, so that no `catch` or `finally` sees a wait. */
export class Replay {
  readonly journal: AttemptJournal;
  /** True once an action has run, or a child was submitted. */
  hasWorked = false;
  readonly #order: Order<Step>;
  /** Undefined until the first `receive`. */
  #inbox: Inbox | undefined;
  readonly #called = new Set<string>();
  readonly #startMs = performance.now();
  /** Number of steps that have continued the handler, the latest stored one, and those that did so with a failure. */
  #turns = 0;
  #latest = '';
  readonly #rejected: Step[] = [];
  /** True if a wait has ended beside other steps. It then wins each later race at once. */
  #hasWinner = false;
  /** True while the handler reacts to a step, and not to a timer or I/O. */
  #isInTurn = false;
  #isAdvancing = false;
  #askTimer: NodeJS.Timeout | undefined;
  #lateTimer: NodeJS.Timeout | undefined;
  readonly #cleanUps: (() => unknown)[] = [];
  /** The steps at which a cancellation has stopped the handler. Null until the clean-up begins. */
  #halted: Step[] | null = null;
  #unwound = 0;
  /** Once set, no step starts, and no step continues the handler. */
  #end: End | null = null;
  #onIdle = (): void => {};

  constructor(readonly ctx: Running) {
    const store = ctx.stepStore();
    this.#order = new Order(store.journal.entries, store.journal.replay?.order ?? []);
    this.journal = new AttemptJournal(ctx, store, this.#order, (entry) => this.#ended(entry));
  }

  /** Settles when the handler has ended or only waits, and no step is active. */
  async through(handler: () => unknown): Promise<unknown> {
    const { journal, ctx } = this;
    if (journal.stored.size > 0) await journal.store.load(journal.store.journal.entries);
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      (async () => handler())().then(
        (result) => (journal.cancelledAt === null ? this.#returned({ result }) : this.#cleanUp()),
        (error: unknown) =>
          journal.cancelledAt !== null && this.#cleanUps.length > 0 ? this.#cleanUp() : this.#stop({ error }),
      );
    });
    const end = this.#end!;
    const error = 'error' in end ? end.error : undefined;
    const continues = error instanceof Suspension || error instanceof AttemptError;
    // Code after the last wait may call a metered service outside of any step.
    if (!this.hasWorked && error instanceof Suspension && error.steps[0] !== CLEANED_UP) ctx.cost ??= 0;
    // The next attempt must not repeat an action that has failed for good.
    for (const step of this.#order.in('held')) if (step.kind === EntryKind.RUN) this.#queueFailure(step);
    for (const step of [...(this.#halted ?? []), ...this.#order.pending.values()]) this.#unwind(step);
    if (continues || (!('error' in end) && journal.queued.length > 0)) await journal.flush();
    // The cancellation may have come just before the first clean-up.
    else if (journal.queued.some(({ cleansUp }) => cleansUp))
      await journal.record({ cleansUp: true }).catch(() => {});
    if ('error' in end) throw end.error;
    if ('result' in end) return end.result;
    try {
      await journal.record({
        restart: await end.restart,
        awaited: { steps: [...new Set([...this.#order.pending.keys(), ...(this.#inbox?.unread ?? [])])] },
      });
    } catch (cause) {
      throw endingOf('restart', cause);
    }
    throw new Suspension(['restart']);
  }

  /** `act` runs again with the new entry if the step ends during the attempt. */
  step<T>(kind: EntryKind, name: string, act: Step['act'], messages?: readonly string[]): Promise<T> {
    const entry = this.journal.stored.get(name);
    let step!: Step;
    const promise = new StepPromise<T>((resolve, reject) => {
      step = {
        kind,
        name,
        entry,
        act,
        resolve,
        reject,
        phase: 'deferred',
        side: null,
        endMs: -1,
        position: 0,
        turn: null,
        isAwaited: false,
        since: this.#turns,
        abort: null,
      };
    });
    // A handler can await a step after others. An early failure must not end the process as an unhandled rejection.
    promise.catch(() => {});
    promise.onAwait = () => {
      step.isAwaited = true;
      this.#order.awaited(step);
      this.#inbox?.awaited(name, this.#turns, this.#order.pending.has(name));
    };
    const nested = this.#claim(kind, name);
    if (messages !== undefined) this.#inbox ??= new Inbox();
    const skipping = this.#inbox?.begin(name, messages, this.#turns);
    if (skipping) this.#stop({ error: skipping });
    // The enclosing action must end, because the attempt waits for it.
    if (nested !== null) step.reject(nested);
    else if (this.#end !== null) setImmediate(() => this.#unwind(step));
    else this.#begin(step);
    return promise;
  }

  patched(name: string): boolean {
    this.#claim(EntryKind.RUN, name);
    if (this.#end !== null) throw new AttemptEnded();
    return this.journal.patched(name, this.#latest, this.#called);
  }

  onCancel(cleanUp: () => unknown): void {
    const nested = this.#refuseNested('onCancel');
    if (nested !== null) throw nested;
    if (typeof cleanUp !== 'function')
      this.#stop({ error: invalid('onCancel', 'expected a function, not its result') });
    else if (
      this.#cleanUps.push(AsyncResource.bind(cleanUp)) === 1 &&
      !this.journal.store.journal.replay?.cleansUp
    ) {
      this.journal.queued.push({ cleansUp: true });
      if (this.#turns > 0)
        notify(
          this.ctx,
          'onCancel',
          'a cancellation during an earlier wait or child skips it: register the first clean-up before the first step',
        );
    }
  }

  restart(restart: Promise<Restart>): Promise<never> {
    restart.catch(() => {});
    const nested = this.#refuseNested('restart');
    if (nested !== null) return Promise.reject(nested);
    if (this.#isBeforeCleanUp) this.#cleanUp();
    else if (this.ctx.aborted !== null) this.#stop({ error: this.ctx.aborted });
    else this.#returned({ restart });
    return new Promise(() => {});
  }

  get #isBeforeCleanUp(): boolean {
    return this.journal.cancelledAt !== null && this.#halted === null;
  }

  #refuseNested(name: string): StepError | null {
    const outer = inside.getStore();
    if (outer?.replay !== this) return null;
    outer.mistake = invalid(name, `it is inside the step "${outer.name}": call it from the handler`);
    this.#stop({ error: outer.mistake });
    return outer.mistake;
  }

  /** Ends the attempt if the step must not begin. Returns the error for a step inside an action. */
  #claim(kind: EntryKind, name: string): StepError | null {
    const nested = this.#refuseNested(name);
    const before = this.journal.stored.get(name)?.kind ?? kind;
    let error: Error | null = this.ctx.aborted;
    if (!isName(name))
      error = invalid(name, `expected a name of 1 to ${NAME_BYTES_MAX} bytes without control characters`);
    else if (this.#called.has(name))
      error = invalid(name, 'the name occurs twice: in a loop, put the index into the name');
    else if (before !== kind)
      error = new StepError(
        name,
        'STEP_CHANGED',
        `it is stored as a ${EntryKind[before]?.toLowerCase()}: give it a new name`,
      );
    if (error !== null) this.#stop({ error });
    this.#called.add(name);
    return nested;
  }

  #begin(step: Step): void {
    const lateMs = this.#isInTurn ? null : Math.ceil(performance.now() - this.#startMs);
    this.#beginTurn();
    const isDeferred = this.#order.begin(step, step.entry === undefined, lateMs);
    if (this.#isBeforeCleanUp && !this.journal.hasEndedBeforeCancel(step.name)) step.phase = 'halted';
    else if (isDeferred) step.act = AsyncResource.bind(step.act);
    else void this.#perform(step);
    this.#checkIdle();
  }

  #beginTurn(): void {
    if (this.#isInTurn) return;
    this.#isInTurn = true;
    // This runs after all reactions to promises, and before any timer.
    void Promise.resolve().then(() => process.nextTick(() => (this.#isInTurn = false)));
  }

  /** Never rejects. */
  async #perform(step: Step, overtakes = false): Promise<void> {
    const { name, kind, entry } = step;
    const isNew = entry === undefined || entry.state === EntryState.OPEN;
    step.phase = isNew ? 'active' : 'loading';
    try {
      if (entry === undefined) this.journal.reserve();
      const flushed = isNew && this.journal.flush();
      if (flushed) await flushed;
      const turn: Turn = entry?.errorCode
        ? { error: new StepError(name, entry.errorCode, entry.errorMessage) }
        : await step.act(step);
      const endedAt = step.entry?.endedAt;
      if (kind !== EntryKind.RUN)
        step.endMs = (endedAt ? timestampMs(endedAt) : 0) - (overtakes ? Number.MAX_SAFE_INTEGER : 0);
      step.position = this.journal.positions.get(name) ?? Number.MAX_SAFE_INTEGER;
      step.turn = turn;
      step.phase = turn === null ? 'waiting' : 'error' in turn ? 'held' : 'ready';
      if (this.#isBeforeCleanUp && turn !== null && 'record' in turn) step.phase = 'halted';
    } catch (error) {
      step.phase = 'halted';
      this.#stop({ error: endingOf(name, error) });
    }
    this.#checkIdle();
  }

  #ended(entry: JournalEntry): void {
    const step = this.#order.pending.get(entry.name);
    if (step?.phase !== 'waiting' || this.#end !== null) return;
    step.entry = entry;
    void this.#perform(step, true);
  }

  #queueFailure({ turn }: Step): void {
    if (turn === null || !('error' in turn) || turn.record === undefined) return;
    this.journal.queued.push(turn.record);
    turn.record = undefined;
  }

  /** An action may hold a lock of the process. The other steps are unwound only if the attempt has failed. */
  #unwind({ kind, reject }: Step): void {
    const hasFailed = 'error' in this.#end! && !(this.#end.error instanceof Suspension);
    if ((hasFailed || kind === EntryKind.RUN) && this.#unwound++ < UNWOUND_MAX) reject(new AttemptEnded());
  }

  #cleanUp(): void {
    if (this.#halted !== null || this.#end !== null) return;
    const { journal } = this;
    this.#halted = [...this.#order.pending.values()];
    this.#order.pending.clear();
    this.#inbox = undefined;
    // A clean-up may share a step, such as a refund, with the rest of the handler.
    for (const name of this.#called)
      if (journal.hasEndedBeforeCancel(name) || !(journal.positions.get(name)! < journal.cancelledAt!))
        this.#called.delete(name);
    (async () => {
      for (const cleanUp of this.#cleanUps.toReversed()) await cleanUp();
    })().then(
      () => this.#returned({ error: new Suspension([CLEANED_UP]) }),
      (error: unknown) => this.#stop({ error }),
    );
  }

  /** The losers of a race, and the other steps after a failure within `Promise.all`, are rightly left behind. */
  #returned(end: End): void {
    if (this.#end !== null) return;
    const hasLost = ({ isAwaited, since }: Step): boolean =>
      isAwaited && (since < this.#turns || this.#hasWinner);
    const left = [...this.#order.pending.values()].filter((step) => !hasLost(step));
    const unseen =
      this.#rejected.find(({ isAwaited }) => !isAwaited) ?? left.find(({ phase }) => phase === 'held');
    if (unseen !== undefined) this.#stop(unseen.turn as End);
    const text =
      'the handler returned before its end: await each step, and use timeoutMs or step.sleep instead of a timer';
    this.#stop(
      left[0] === undefined || this.#rejected.length > 0 ? end : { error: invalid(left[0].name, text) },
    );
    if (this.#end !== end) return;
    for (const step of this.#order.in('active')) step.abort?.();
    // An unawaited branch, as in `forEach(async …)`, looks like the loser of a race.
    const cut = [...this.#order.pending.values()].find(
      ({ kind }) => kind === EntryKind.RUN || kind === EntryKind.CALL,
    );
    if (cut !== undefined)
      this.ctx.log(`warning: step "${cut.name}": the handler has ended without its result`);
  }

  #stop(end: End): void {
    this.#end ??= end;
    clearTimeout(this.#askTimer);
    clearTimeout(this.#lateTimer);
    this.#checkIdle();
  }

  #checkIdle(): void {
    if (this.#end !== null && !this.#order.has('active', 'loading')) this.#onIdle();
    if (this.#end !== null || this.#isAdvancing) return;
    this.#isAdvancing = true;
    // The handler first gets the chance to begin further steps.
    setImmediate(() => this.#advance());
  }

  /** Continues the handler with a value, a failure or a deferred step, or else suspends the job. */
  #advance(): void {
    const order = this.#order;
    this.#isAdvancing = false;
    if (this.ctx.aborted !== null && order.has('deferred')) this.#stop({ error: this.ctx.aborted });
    if (this.#end !== null || this.#awaitsLateStep()) return;
    const released = order.released();
    for (const step of released) void this.#perform(step);
    if (released.length > 0) {
      this.#checkIdle();
      return;
    }
    const next = order.next(this.journal.hasLevel7, (step) => this.#queueFailure(step));
    if (next !== undefined) {
      this.#deliver(next);
      return;
    }
    const waiting = order.in('waiting');
    if (order.has('active', 'loading')) this.#askLater(waiting);
    else if (waiting.length > 0) this.#stop({ error: new Suspension(waiting.map(({ name }) => name)) });
    else if (this.#isBeforeCleanUp && order.pending.size > 0) this.#cleanUp();
  }

  #deliver(step: Step): void {
    const turn = step.turn!;
    this.#turns++;
    this.#beginTurn();
    this.#hasWinner ||=
      step.kind !== EntryKind.RUN && step.kind !== EntryKind.CALL && this.#order.pending.size > 0;
    if (this.journal.stored.has(step.name)) this.#latest = step.name;
    if ('error' in turn) {
      this.#rejected.push(step);
      step.reject(turn.error);
    } else step.resolve(this.#inbox ? this.#inbox.deliver(step.name, turn.value) : turn.value);
    this.#checkIdle();
  }

  /** Lets a timer of the handler that has won a race win again. */
  #awaitsLateStep(): boolean {
    clearTimeout(this.#lateTimer);
    const late = this.#order.missing();
    if (late === undefined) return false;
    const giveUp = (): void => {
      notify(
        this.ctx,
        late.name,
        'it has not begun as in the first run, so a race may have another winner: use timeoutMs instead of a timer',
      );
      this.#order.forgetMissing();
      this.#checkIdle();
    };
    this.#lateTimer = setTimeout(giveUp, Math.min(1.5 * late.ms, LATE_MS_MAX) + ASK_MS);
    return true;
  }

  #askLater(waiting: readonly Step[]): void {
    clearTimeout(this.#askTimer);
    if (waiting.length === 0 || !this.journal.hasLevel7 || this.ctx.aborted !== null) return;
    const delays = waiting.map(({ kind, entry }) => {
      const leftMs = entry?.dueAt && kind !== EntryKind.CALL ? timestampMs(entry.dueAt) - Date.now() : ASK_MS;
      return leftMs > 0 ? leftMs + 1 : OVERDUE_MS;
    });
    // The record of the action reports a lasting error.
    const ask = () =>
      this.journal
        .recordAndAsk({})
        .catch(() => {})
        .then(() => this.#checkIdle());
    this.#askTimer = setTimeout(ask, Math.min(ASK_MS, ...delays));
  }
}

function invalid(name: string, text: string): StepError {
  return new StepError(cutText(String(name), 2 * NAME_BYTES_MAX), 'INVALID_STEP', text);
}

export function isName(name: unknown): name is string {
  return (
    typeof name === 'string' && /^[^\p{Cc}\p{Cs}]+$/u.test(name) && Buffer.byteLength(name) <= NAME_BYTES_MAX
  );
}
