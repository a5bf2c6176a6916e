import { AsyncResource } from 'node:async_hooks';
import { EntryKind, EntryState, type JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import type { Restart } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { timestampMs } from '../../../shared/model/jobs/convert.js';
import { Suspension } from '../errors.js';
import type { Running } from '../running.js';
import type { Abandoned } from './abandoned.js';
import {
  AttemptEnded,
  AttemptError,
  endingOf,
  invalid,
  isName,
  leaveJob,
  NAME_RULE,
  notify,
} from './endings.js';
import { Inbox } from './inbox.js';
import { AttemptJournal } from './journal.js';
import { Order } from './order.js';
import { hasLost, mustStop, type Race, type Racer } from './racers.js';
import { type Scope, StepPromise, scope } from './scope.js';
import { Stay } from './stay.js';
import { ASK_MS, askMs, newStep, type Resumption, type Step } from './step.js';
import { StepError } from './types.js';

/** Longest wait for a late step, which a deploy may have removed. */
const LATE_MS_MAX = 60_000;
/** Stops a handler that catches `AttemptEnded` in a loop. */
const UNWOUND_MAX = 5_000;
/** See `StepRecord.cleans_up`. */
export const CLEANED_UP = 'gearmesh:cleaned-up';

type End =
  | { readonly result: unknown }
  | { readonly error: unknown }
  | { readonly restart: Promise<Restart> };

/** One attempt of a durable handler. The promise of a step that waits never settles, so that no `catch` or `finally` sees a wait. */
export class Replay {
  readonly journal: AttemptJournal;
  /** True once an action has run, or a child was submitted. */
  hasWorked = false;
  /** The steps and races that have continued the handler with a failure. */
  readonly rejected: { readonly isAwaited: boolean; readonly resumption: unknown }[] = [];
  readonly #root: Scope = { attempt: { isUnwound: false }, racers: [] };
  readonly #abandoned: Abandoned;
  readonly #order: Order<Step>;
  readonly #stay = new Stay();
  /** Undefined until the first `receive`. */
  #inbox: Inbox | undefined;
  /** Names that no further step may have, and all names so far. They differ in a clean-up. */
  readonly #called = new Set<string>();
  readonly #seen = new Set<string>();
  /** The steps at which the losers of races have stopped. */
  readonly #lost = new Set<string>();
  readonly #startMs = performance.now();
  /** Number of steps that have continued the handler, and the latest stored one. */
  #turns = 0;
  #latest = '';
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

  constructor(
    readonly ctx: Running,
    abandoned: Abandoned,
  ) {
    this.#abandoned = abandoned;
    const store = ctx.stepStore();
    this.#order = new Order(store.journal.entries, store.journal.replay?.order ?? []);
    this.journal = new AttemptJournal(ctx, store, this.#order, (entry) => this.#ended(entry));
  }

  get scope(): Scope {
    const current = scope.getStore();
    return current?.attempt === this.#root.attempt ? current : this.#root;
  }

  get hasEnded(): boolean {
    return this.#end !== null;
  }

  /** Settles when the handler has ended or only waits, and no step is active. */
  async through(handler: () => unknown): Promise<unknown> {
    const { journal, ctx } = this;
    if (journal.stored.size > 0) await journal.store.load(journal.store.journal.entries);
    const watch = this.#abandoned.watch(ctx, () =>
      this.#order.pending.size === 0 ? ([...this.#seen].at(-1) ?? '') : null,
    );
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      void scope
        .run(this.#root, async () => handler())
        .then(
          (result) => (journal.cancelledAt === null ? this.#returned({ result }) : this.#cleanUp()),
          (error: unknown) =>
            journal.cancelledAt !== null && this.#cleanUps.length > 0
              ? this.#cleanUp()
              : this.stop({ error }),
        );
    });
    clearInterval(watch);
    const end = this.#end!;
    const error = 'error' in end ? end.error : undefined;
    const continues = error instanceof Suspension || error instanceof AttemptError;
    // Code after the last wait may call a metered service outside of any step.
    if (!this.hasWorked && error instanceof Suspension && error.steps[0] !== CLEANED_UP) ctx.cost ??= 0;
    // The next attempt must not repeat an action that has failed for good.
    for (const step of this.#order.in('held')) if (step.kind === EntryKind.RUN) this.#queueFailure(step);
    this.#abandon([...(this.#halted ?? []), ...this.#order.pending.values()]);
    if (continues || (!('error' in end) && journal.queued.length > 0)) await journal.flush();
    // The cancellation may have come just before the first clean-up.
    else if (journal.queued.some(({ cleansUp }) => cleansUp))
      await journal.record({ cleansUp: true }).catch(() => {});
    if ('error' in end) throw end.error;
    if ('result' in end) return end.result;
    const unread = new Set([...this.#order.pending.keys(), ...this.#lost, ...(this.#inbox?.unread ?? [])]);
    try {
      await journal.record({ restart: await end.restart, awaited: { steps: [...unread] } });
    } catch (cause) {
      throw endingOf('restart', cause);
    }
    throw new Suspension(['restart']);
  }

  /** `act` runs again with the new entry if the step ends during the attempt. */
  step<T>(kind: EntryKind, name: string, act: Step['act'], messages?: readonly string[]): Promise<T> {
    const [entry, { racers }] = [this.journal.stored.get(name), this.scope];
    let step!: Step;
    const promise = new StepPromise<T>((resolve, reject) => {
      step = newStep({ kind, name, racers, entry, since: this.#turns, act, resolve, reject });
    });
    // A handler can await a step after others. An early failure must not end the process as an unhandled rejection.
    promise.catch(() => {});
    promise.onAwait = () => {
      step.isAwaited = true;
      this.#order.awaited(step);
      this.#inbox?.awaited(name, this.#turns, this.#order.pending.has(name));
    };
    const nested = this.claim(kind, name);
    if (nested === null && mustStop(racers, name, entry)) {
      this.#order.begin(step, false, null);
      this.#drop(step);
      this.#checkIdle();
      return promise;
    }
    if (messages !== undefined) this.#inbox ??= new Inbox();
    const skipping = this.#inbox?.begin(name, messages, this.#turns, racers.length > 0);
    if (skipping) this.stop({ error: skipping });
    // The enclosing action must end, because the attempt waits for it.
    if (nested !== null) step.reject(nested);
    else if (this.#end !== null) setImmediate(() => this.#abandon([step]));
    else this.#begin(step);
    return promise;
  }

  patched(name: string): boolean {
    this.claim(EntryKind.RUN, name);
    if (this.#root.attempt.isUnwound) throw this.#abandoned.rejectionOf(this.#root.attempt);
    const count = this.journal.queued.length;
    const isNew = this.journal.patched(name, this.#latest, this.#called);
    if (this.#end !== null) this.journal.queued.length = count;
    return isNew;
  }

  /** Stops the losers. No step continues the handler until they have returned. Resolves with true if the race may continue it. */
  async close(race: Race, outer: readonly Racer[]): Promise<boolean> {
    race.isClosed = true;
    const losers = [...this.#order.pending.values()].filter(({ racers }) => hasLost(racers));
    for (const step of losers) {
      race.lost.add(step.name);
      if (step.phase === 'active' || step.phase === 'loading') step.phase = 'loading';
      else this.#drop(step);
      step.abort?.(new Error('another function has won the race'));
    }
    await Promise.all(losers.map(({ performed }) => performed));
    for (const name of race.lost) for (const names of [this.#seen, this.#lost]) names.add(name);
    this.#beginTurn();
    this.#checkIdle();
    return this.#end === null && !hasLost(outer);
  }

  onCancel(cleanUp: () => unknown): void {
    const nested = this.#refuseNested('onCancel');
    if (nested !== null) throw nested;
    if (typeof cleanUp !== 'function')
      this.stop({ error: invalid('onCancel', 'expected a function, not its result') });
    else if (
      this.#cleanUps.push(AsyncResource.bind(() => scope.run(this.#root, cleanUp))) === 1 &&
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
    if (this.scope.racers.length > 0)
      this.stop({ error: invalid('restart', 'it is inside a race: call it after that') });
    else if (this.#isBeforeCleanUp) this.#cleanUp();
    else if (this.ctx.aborted !== null) this.stop({ error: this.ctx.aborted });
    else this.#returned({ restart });
    return new Promise(() => {});
  }

  get #isBeforeCleanUp(): boolean {
    return this.journal.cancelledAt !== null && this.#halted === null;
  }

  #refuseNested(name: string): StepError | null {
    const outer = this.scope.action;
    if (outer === undefined) return null;
    const error = invalid(name, `it is inside the step "${outer.name}": call it from the handler`);
    outer.mistake = error;
    this.stop({ error });
    return error;
  }

  /** Ends the attempt if the step must not begin. Returns the error for a step inside an action. */
  claim(kind: EntryKind, name: string): StepError | null {
    const nested = this.#refuseNested(name);
    const before = this.journal.stored.get(name)?.kind ?? kind;
    let error: Error | null = this.ctx.aborted;
    if (!isName(name)) error = invalid(name, NAME_RULE);
    else if (this.#called.has(name))
      error = invalid(name, 'the name occurs twice: in a loop, put the index into the name');
    else if (before !== kind)
      error = new StepError(
        name,
        'STEP_CHANGED',
        `it is stored as a ${EntryKind[before]?.toLowerCase()}: give it a new name`,
      );
    if (error !== null) this.stop({ error });
    this.#called.add(name);
    this.#seen.add(name);
    return nested;
  }

  #begin(step: Step): void {
    const lateMs = this.#isInTurn ? null : Math.ceil(performance.now() - this.#startMs);
    this.#beginTurn();
    const isNew = step.entry === undefined;
    const isDoubtful = isNew && this.journal.patches.unknown(this.#seen) !== undefined;
    const isDeferred = this.#order.begin(step, isNew, lateMs, isDoubtful);
    if (this.#isBeforeCleanUp && !this.journal.hasEndedBeforeCancel(step.name)) step.phase = 'halted';
    else if (isDeferred) step.act = AsyncResource.bind(step.act);
    else step.performed = this.#perform(step);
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
      const flushed = isNew && this.journal.prepare(step);
      if (flushed) await flushed;
      const resumption: Resumption = entry?.errorCode
        ? { error: new StepError(name, entry.errorCode, entry.errorMessage) }
        : hasLost(step.racers)
          ? null
          : await step.act(step);
      const endedAt = step.entry?.endedAt;
      if (kind !== EntryKind.RUN)
        step.endMs = (endedAt ? timestampMs(endedAt) : 0) - (overtakes ? Number.MAX_SAFE_INTEGER : 0);
      step.position = this.journal.positions.get(name) ?? Number.MAX_SAFE_INTEGER;
      step.resumption = resumption;
      step.phase = resumption === null ? 'waiting' : 'error' in resumption ? 'held' : 'ready';
      if (this.#isBeforeCleanUp && resumption !== null && 'record' in resumption) step.phase = 'halted';
    } catch (error) {
      step.phase = 'halted';
      if (!hasLost(step.racers)) this.stop({ error: endingOf(name, error) });
    }
    if (hasLost(step.racers)) this.#drop(step);
    this.#checkIdle();
  }

  #ended(entry: JournalEntry): void {
    const step = this.#order.pending.get(entry.name);
    if (step?.phase !== 'waiting' || this.#end !== null) return;
    step.entry = entry;
    step.performed = this.#perform(step, true);
  }

  #queueFailure({ resumption }: Step): void {
    if (resumption === null || !('error' in resumption) || resumption.record === undefined) return;
    this.journal.queued.push(resumption.record);
    resumption.record = undefined;
  }

  /** An action may hold a lock of the process. The other steps are unwound only if the attempt has failed. */
  #abandon(all: readonly Step[]): void {
    const hasFailed = 'error' in this.#end! && !(this.#end.error instanceof Suspension);
    if (!hasFailed && all.length > 0) this.#abandoned.addWaiting();
    const steps = all.filter(
      ({ kind }) => (hasFailed || kind === EntryKind.RUN) && this.#unwound++ < UNWOUND_MAX,
    );
    if (steps.length > 0) this.#abandoned.add(this.#root.attempt, steps);
  }

  #drop(step: Step): void {
    this.#order.drop(step);
    this.#lost.add(step.name);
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
      (error: unknown) => this.stop({ error }),
    );
  }

  /** The losers of a race, and the other steps after a failure within `Promise.all`, are rightly left behind. */
  #returned(end: End): void {
    if (this.#end !== null) return;
    const patch = this.journal.patches.unknown(this.#seen);
    if (patch?.isPassed) this.stop({ error: leaveJob(this.ctx, patch.name) });
    const isLoser = ({ isAwaited, since }: Step): boolean =>
      isAwaited && (since < this.#turns || this.#hasWinner);
    const left = [...this.#order.pending.values()].filter((step) => !isLoser(step));
    const unseen =
      this.rejected.find(({ isAwaited }) => !isAwaited) ?? left.find(({ phase }) => phase === 'held');
    if (unseen !== undefined) this.stop(unseen.resumption as End);
    const text =
      'the handler returned before its end: await each step, and use timeoutMs or step.sleep instead of a timer';
    this.stop(
      left[0] === undefined || this.rejected.length > 0 ? end : { error: invalid(left[0].name, text) },
    );
    if (this.#end !== end) return;
    for (const step of this.#order.in('active')) step.abort?.(new AttemptEnded());
    // An unawaited branch, as in `forEach(async …)`, looks like the loser of a race.
    const cut = [...this.#order.pending.values()].find(
      ({ kind }) => kind === EntryKind.RUN || kind === EntryKind.CALL,
    );
    if (cut !== undefined)
      this.ctx.log(`warning: step "${cut.name}": the handler has ended without its result`);
  }

  stop(end: End): void {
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
    if (this.ctx.aborted !== null && order.has('deferred')) this.stop({ error: this.ctx.aborted });
    if (this.#end !== null || this.#awaitsLateStep()) return;
    // A parallel branch may still ask for the marker, or reach the steps after it.
    const patch = order.has('deferred') ? this.journal.patches.unknown(this.#seen) : undefined;
    const isReplaying = patch && order.in('active', 'loading', 'ready', 'held').length > 0;
    const released = patch?.isPassed || isReplaying ? [] : order.released();
    for (const step of released) step.performed = this.#perform(step);
    if (released.length > 0) {
      this.#checkIdle();
      return;
    }
    const next = order.next((step) => this.#queueFailure(step));
    if (next !== undefined) {
      this.#deliver(next);
      return;
    }
    const waiting = order.in('waiting');
    if (order.has('active', 'loading')) this.#askLater(Math.min(...waiting.map(askMs)));
    else if (patch?.isPassed) this.stop({ error: leaveJob(this.ctx, patch.name) });
    else if (waiting.length > 0) this.#wait(waiting);
    else if (this.#isBeforeCleanUp && order.pending.size > 0) this.#cleanUp();
  }

  #wait(waiting: readonly Step[]): void {
    const { journal } = this;
    const ms =
      journal.mayWait && this.ctx.aborted === null ? this.#stay.askMs(journal.positions.size, waiting) : null;
    if (ms === null) this.stop({ error: new Suspension(waiting.map(({ name }) => name)) });
    else this.#askLater(ms);
  }

  #deliver(step: Step): void {
    const resumption = step.resumption!;
    this.#stay.continued();
    this.#turns++;
    this.#beginTurn();
    this.#hasWinner ||=
      step.kind !== EntryKind.RUN && step.kind !== EntryKind.CALL && this.#order.pending.size > 0;
    if (this.journal.stored.has(step.name)) this.#latest = step.name;
    if (!this.#order.has('deferred')) this.journal.patches.passed(step.name);
    if ('error' in resumption) {
      this.rejected.push(step);
      step.reject(resumption.error);
    } else step.resolve(this.#inbox ? this.#inbox.deliver(step.name, resumption.value) : resumption.value);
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

  #askLater(ms: number): void {
    clearTimeout(this.#askTimer);
    if (ms === Infinity || this.ctx.aborted !== null) return;
    // The record of the action reports a lasting error.
    const ask = () =>
      this.journal
        .recordAndAsk({})
        .catch(() => {})
        .then(() => this.#checkIdle());
    this.#askTimer = setTimeout(ask, ms);
  }
}
