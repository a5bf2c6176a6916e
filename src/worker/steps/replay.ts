import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { EntryKind, EntryState, type JournalEntry } from '../../../proto/gen/gearmesh/v1/common.js';
import type { StepRecord } from '../../../proto/gen/gearmesh/v1/worker.js';
import { cutText } from '../../base/cut-text.js';
import { GearmeshError } from '../../client/common/errors.js';
import { rejectUnknown } from '../../client/common/known-options.js';
import { decodeText } from '../../client/common/payload.js';
import { timestampMs, toDuration } from '../../client/jobs/convert.js';
import type { JobDefinition } from '../../client/jobs/definition.js';
import { milliseconds } from '../../client/jobs/job-rules.js';
import { readJson, writeJson } from '../../client/jobs/schema.js';
import { Suspension, throwIfOutcome } from '../errors.js';
import type { Running } from '../running.js';
import { asError, readThrown } from '../thrown.js';
import { type Children, hashesOf, jobsOf, resultsOf } from './children.js';
import { FailureOrder } from './failure-order.js';
import {
  type ChildOptions,
  type DurableHandler,
  StepError,
  type StepStore,
  type Steps,
  type WaitResult,
} from './types.js';

const NO_BYTES = new Uint8Array(0);
const NAME_BYTES_MAX = 200;
const VALUE_BYTES_MAX = 256 << 10;
const MESSAGE_BYTES_MAX = 1_024;
/** Errors of the cluster that every attempt would get. */
const FINAL = new Set(['INVALID_FIELD', 'PAYLOAD_TOO_LARGE', 'ID_REUSED', 'NOT_FOUND', 'LIMIT_REACHED']);

type Named = Pick<StepRecord, 'kind' | 'name'>;
interface Failure {
  readonly error: StepError;
  /** Absent if the failure is stored. */
  readonly record?: Named & Partial<StepRecord>;
}
type Rejection = Failure & { readonly promise: StepPromise<unknown>; reject(error: StepError): void };
/** How a step continues the handler. Null: it waits. */
type Turn = { readonly value: unknown } | Failure | null;

/** The step whose action is running. */
const inside = new AsyncLocalStorage<{
  readonly replay: Replay;
  readonly name: string;
  mistake: StepError | null;
}>();

/** `await` calls `then` of a subclass, which shows whether the handler has seen a failure. */
class StepPromise<T> extends Promise<T> {
  isAwaited = false;

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  override then<A = T, B = never>(
    fulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    rejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    return super.then(fulfilled, rejected);
  }
}

/** Returns a plain handler that runs a durable one. */
export function withSteps(handler: unknown): unknown {
  return (_: unknown, ctx: Running) => new Replay(ctx).through(handler as DurableHandler);
}

/** One attempt of a durable handler. A promise that never settles stops the handler, so that no `catch` or `finally` sees a wait. */
class Replay implements Steps {
  readonly #ctx: Running;
  readonly #store: StepStore;
  readonly #stored = new Map<string, JournalEntry>();
  readonly #signals = new Map<string, Uint8Array>();
  readonly #called = new Set<string>();
  /** Steps that run or are being stored, and steps that wait. */
  readonly #active = new Set<string>();
  readonly #waiting = new Map<string, EntryKind>();
  /** Steps whose value the handler has not got. It gets them one by one, so that a race has the same winner in each replay. */
  readonly #ready: { readonly name: string; readonly isRun: boolean; deliver(): void }[] = [];
  /** For each recorded step, its position in the journal, and the time of its end unless it is an action. */
  readonly #ranks = new Map<string, { readonly index: number; readonly endMs: number }>();
  #isAdvancing = false;
  readonly #order: FailureOrder<Rejection>;
  /** Failures that the handler has got. They are stored only if it continues, so a retry by hand repeats an uncaught one. */
  readonly #failures: (Named & Partial<StepRecord>)[] = [];
  #failuresStored: Promise<unknown> = Promise.resolve();
  readonly #rejected: Rejection[] = [];
  /** Once set, no step starts, and no step continues the handler. */
  #end: { readonly result: unknown } | { readonly error: unknown } | null = null;
  #onIdle = (): void => {};

  constructor(ctx: Running) {
    this.#ctx = ctx;
    this.#store = ctx.stepStore();
    for (const entry of this.#store.entries) {
      if (entry.kind === EntryKind.SIGNAL) this.#signals.set(entry.name, entry.value);
      else this.#stored.set(entry.name, entry);
    }
    for (const entry of this.#stored.values()) this.#rank(entry);
    this.#order = new FailureOrder(this.#stored);
  }

  /** Settles when the handler has ended or only waits, and no step is active. */
  async through(handler: DurableHandler): Promise<unknown> {
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      (async () => handler(this.#ctx.job, this, this.#ctx))().then(
        (result) => this.#returned(result),
        (error: unknown) => this.#stop({ error }),
      );
    });
    const end = this.#end!;
    const isOver = 'error' in end && !(end.error instanceof Suspension || end.error instanceof AttemptError);
    // The next attempt must not repeat an action that has failed for good.
    for (const { record } of this.#order.held.values())
      if (record?.kind === EntryKind.RUN) this.#failures.push(record);
    if (!isOver) await this.#storeFailures();
    if ('error' in end) throw end.error;
    return end.result;
  }

  run<T>(name: string, action: (step: { readonly id: string }) => unknown, options?: unknown): Promise<T> {
    return this.#step(EntryKind.RUN, name, async (stored) => {
      if (stored !== undefined) return { value: this.#decoded(stored.value) };
      if (typeof action !== 'function') throw new TypeError('expected a function, not its result');
      if (options !== undefined)
        throw new TypeError('expected no options: set them for the job, or use step.call');
      const started = performance.now();
      const timed = () => ({
        kind: EntryKind.RUN,
        name,
        duration: toDuration(Math.round(performance.now() - started)),
      });
      const scope = { replay: this, name, mistake: null };
      let result: unknown;
      try {
        result = await inside.run(scope, action, { id: `${this.#ctx.job.id}/${name}` });
        throwIfOutcome(result);
        // Without its inner step, the result is incomplete.
        if (scope.mistake !== null) throw scope.mistake;
        // The action may have given up, and a recorded step never runs again.
        if (this.#ctx.hasUsedSignal && this.#ctx.aborted !== null) throw this.#ctx.aborted;
      } catch (cause) {
        const { type, retryable, code, message, error } = readThrown(cause);
        const isLast = !retryable || this.#ctx.attempt >= this.#ctx.maxAttempts;
        if (type !== 'failed' || !isLast || this.#ctx.aborted !== null)
          throw new AttemptError(name, code, error);
        return this.#failed(timed(), code, message, error.stack);
      }
      const value = Buffer.from(
        writeJson(this.#ctx.job.function, 'result', result, this.#ctx.strictValues, name) ?? '',
      );
      if (value.length > VALUE_BYTES_MAX)
        throw new RangeError(
          `the result has ${value.length} bytes, and all steps of a job may have ${VALUE_BYTES_MAX}: use step.call`,
        );
      await this.#record({ ...timed(), value });
      return { value: this.#decoded(value) };
    });
  }

  sleep(name: string, ms: number): Promise<void> {
    const kind = EntryKind.SLEEP;
    return this.#step(kind, name, async (stored) => {
      // A time in the past means now.
      const duration = () => toDuration(milliseconds('ms', typeof ms === 'number' ? Math.max(ms, 0) : ms, 0));
      const step = stored ?? (await this.#record({ kind, name, duration: duration() }));
      return step!.state === EntryState.ENDED ? { value: undefined } : null;
    });
  }

  wait<Value>(name: string, options: Parameters<Steps['wait']>[1]): Promise<WaitResult<Value>> {
    const kind = EntryKind.WAIT;
    return this.#step(kind, name, async (stored) => {
      let step = stored;
      if (step === undefined) {
        const duration = toDuration(milliseconds('timeoutMs', options?.timeoutMs, 0));
        rejectUnknown('options', options, { timeoutMs: true, signals: true });
        const { signals = [name] } = options;
        if (!Array.isArray(signals) || signals.length === 0 || !signals.every(isName))
          throw new TypeError('signals: expected a list of names');
        step = (await this.#record({ kind, name, duration, signals: options.signals ? signals : [] }))!;
      }
      const { state, signal, value } = step;
      if (state !== EntryState.ENDED) return null;
      if (signal === '') return { value: { timedOut: true } };
      return { value: { timedOut: false, signal, value: this.#decoded(this.#signals.get(signal) ?? value) } };
    });
  }

  call<T>(name: string, fn: string | JobDefinition, payload?: unknown, options?: ChildOptions): Promise<T> {
    return this.#call(name, { fn, payloads: [payload], options: options ?? {} }, ([result]) => result);
  }

  map<T>(
    name: string,
    fn: string | JobDefinition,
    payloads: readonly unknown[],
    options: ChildOptions = {},
  ): Promise<T> {
    return this.#call(name, { fn, payloads, options }, (results) => results);
  }

  #call<T>(name: string, children: Children, select: (results: unknown[]) => unknown): Promise<T> {
    const kind = EntryKind.CALL;
    return this.#step(kind, name, async (stored) => {
      if (!Array.isArray(children.payloads)) throw new TypeError('payloads: expected a list');
      const { length } = children.payloads;
      const hashes =
        stored === undefined || stored.state === EntryState.OPEN
          ? await hashesOf(children, this.#ctx.strictValues)
          : [];
      const step = stored ?? (await this.#record({ kind, name, value: Buffer.from(`${length}`) }))!;
      if (this.#decoded(step.value) !== length)
        throw new StepError(
          name,
          'STEP_CHANGED',
          `it began with ${this.#decoded(step.value)} payloads, and now has ${length}`,
        );
      if (step.state === EntryState.OPEN) {
        const options = { traceparent: this.#ctx.job.traceparent, ...children.options };
        await this.#store.fill(step.groupId, jobsOf(step, { ...children, options }, hashes));
      }
      const results =
        step.state === EntryState.ENDED
          ? await resultsOf(step, children, this.#store.children(name), this.#ctx.strictValues)
          : null;
      if (Array.isArray(results)) return { value: select(results) };
      return results && this.#failed({ kind, name }, results.code, results.message);
    });
  }

  #step<T>(
    kind: EntryKind,
    name: string,
    act: (stored: JournalEntry | undefined) => Promise<Turn>,
  ): Promise<T> {
    const outer = inside.getStore();
    const mistake = this.#mistake(kind, name, outer?.replay === this ? outer.name : null);
    if (mistake !== null) this.#stop({ error: mistake });
    else if (this.#ctx.aborted !== null) this.#stop({ error: this.#ctx.aborted });
    const promise: StepPromise<T> = new StepPromise<T>((resolve, reject) => {
      // The enclosing action must end, because the attempt waits for it.
      if (outer?.replay === this) {
        outer.mistake = mistake;
        reject(mistake);
      }
      if (this.#end !== null) return;
      const stored = this.#stored.get(name);
      this.#called.add(name);
      const take = async (): Promise<Turn> => {
        this.#active.add(name);
        if (stored?.errorCode) return { error: new StepError(name, stored.errorCode, stored.errorMessage) };
        if (this.#rejected.length > 0) await this.#storeFailures();
        return act(stored);
      };
      const start = () =>
        void take().then(
          (turn) => {
            this.#active.delete(name);
            if (turn === null) this.#waiting.set(name, kind);
            else if ('error' in turn) this.#order.held.set(name, { ...turn, promise, reject });
            else
              this.#ready.push({
                name,
                isRun: kind === EntryKind.RUN,
                deliver: () => resolve(turn.value as T),
              });
            this.#checkIdle();
          },
          (error: unknown) => {
            this.#active.delete(name);
            this.#stop({ error: endingOf(name, error) });
          },
        );
      if (this.#order.mustDefer(name)) this.#order.deferred.set(name, AsyncResource.bind(start));
      else start();
      this.#checkIdle();
    });
    // A handler can await a step after others. An early failure must not end the process as an unhandled rejection.
    promise.catch(() => {});
    promise.isAwaited = false;
    return promise;
  }

  #decoded(value: Uint8Array): unknown {
    return readJson(this.#ctx.job.function, 'result', undefined, decodeText(value), this.#ctx.strictValues);
  }

  #mistake(kind: EntryKind, name: string, outer: string | null): StepError | null {
    const invalid = (text: string) =>
      new StepError(cutText(String(name), 2 * NAME_BYTES_MAX), 'INVALID_STEP', text);
    if (!isName(name))
      return invalid(`expected a name of 1 to ${NAME_BYTES_MAX} bytes without control characters`);
    if (outer !== null) return invalid(`it is inside the step "${outer}": call it from the handler`);
    if (this.#called.has(name))
      return invalid('the name occurs twice: in a loop, put the index into the name');
    const before = this.#stored.get(name)?.kind ?? kind;
    if (before === kind) return null;
    return new StepError(
      name,
      'STEP_CHANGED',
      `it is stored as a ${EntryKind[before]?.toLowerCase()}: give it a new name`,
    );
  }

  #failed(step: Named, code: string, message: string, stack?: string): Turn {
    const errorCode = isName(code) ? code : 'ERROR';
    const errorMessage = cutText(message, MESSAGE_BYTES_MAX);
    return {
      record: { ...step, errorCode, errorMessage },
      error: Object.assign(new StepError(step.name, errorCode, errorMessage), stack && { stack }),
    };
  }

  #storeFailures(): Promise<unknown> {
    this.#failuresStored = Promise.all([
      this.#failuresStored,
      ...this.#failures.splice(0).map((one) => this.#record(one)),
    ]);
    return this.#failuresStored;
  }

  async #record(step: Named & Partial<StepRecord>): Promise<JournalEntry | undefined> {
    const { kind, name, duration, value = NO_BYTES, signals = [], errorCode = '', errorMessage = '' } = step;
    const entry = await this.#store.record({ kind, name, duration, value, signals, errorCode, errorMessage });
    this.#ctx.attempt = 1;
    this.#rank(entry ?? step);
    return entry;
  }

  #rank({ kind, name, endedAt }: Named & Pick<Partial<JournalEntry>, 'endedAt'>): void {
    const endMs = kind === EntryKind.RUN ? -1 : endedAt ? timestampMs(endedAt) : 0;
    this.#ranks.set(name, { index: this.#ranks.size, endMs });
  }

  /** An attempt does not learn that a wait has ended while an action runs, so actions come first in every attempt. */
  #deliverNext(): boolean {
    const [next] = this.#ready.sort((one, other) => {
      const [a, b] = [this.#ranks.get(one.name)!, this.#ranks.get(other.name)!];
      return a.endMs - b.endMs || a.index - b.index;
    });
    if (next === undefined || (!next.isRun && this.#active.size > 0)) return false;
    this.#ready.shift()!.deliver();
    this.#checkIdle();
    return true;
  }

  /** After a failure within `Promise.all`, the other steps are rightly left behind. */
  #returned(result: unknown): void {
    const held = [...this.#order.held.values()];
    const unseen =
      [...this.#rejected, ...held].find(({ promise }) => !promise.isAwaited) ??
      held.find(({ record }) => record);
    if (unseen !== undefined) this.#stop({ error: unseen.error });
    const [left] = [
      ...this.#active,
      ...this.#waiting.keys(),
      ...this.#order.deferred.keys(),
      ...this.#ready.map(({ name }) => name),
    ];
    const text =
      'the handler returned before its end: await each step, and replace Promise.race by one wait for several signals';
    this.#stop(
      left === undefined || this.#rejected.length > 0
        ? { result }
        : { error: new StepError(left, 'INVALID_STEP', text) },
    );
  }

  #stop(end: { readonly result: unknown } | { readonly error: unknown }): void {
    this.#end ??= end;
    this.#checkIdle();
  }

  #checkIdle(): void {
    if (this.#end !== null && this.#active.size === 0) this.#onIdle();
    if (this.#end !== null || this.#isAdvancing) return;
    this.#isAdvancing = true;
    // The handler first gets the chance to begin further steps.
    setImmediate(() => this.#advance());
  }

  /** Continues the handler with a value, a failure or a deferred step, or else suspends the job. */
  #advance(): void {
    this.#isAdvancing = false;
    if (this.#ctx.aborted !== null && this.#order.deferred.size > 0) this.#stop({ error: this.#ctx.aborted });
    if (this.#end !== null || this.#deliverNext() || this.#active.size > 0) return;
    const hasAdvanced = this.#order.advance([...this.#waiting.values()], (failure) => {
      if (failure.record) this.#failures.push(failure.record);
      this.#rejected.push(failure);
      failure.reject(failure.error);
    });
    if (hasAdvanced) this.#checkIdle();
    else if (this.#waiting.size > 0) this.#stop({ error: new Suspension([...this.#waiting.keys()]) });
  }
}

/** Ends the attempt as its cause would, with the name of the step. */
class AttemptError extends Error {
  constructor(
    step: string,
    readonly code: string,
    cause: Error,
  ) {
    super(`step "${step}": ${cause.message}`, { cause });
  }
}

/** The error with which the attempt ends if a step throws. The handler does not see it. */
function endingOf(step: string, thrown: unknown): Error {
  if (thrown instanceof AttemptError || thrown instanceof StepError) return thrown;
  const error = asError(thrown);
  error.message = error.message.replace(`step "${step}": `, '');
  if (!(error instanceof GearmeshError))
    return error instanceof TypeError || error instanceof RangeError
      ? new StepError(step, 'INVALID_STEP', error.message)
      : new AttemptError(step, error.name, error);
  const isFinal = FINAL.has(error.reason) && error.retryAfterMs === undefined;
  return isFinal
    ? new StepError(step, 'INVALID_STEP', error.message)
    : new AttemptError(step, error.reason, error);
}

function isName(name: unknown): name is string {
  return (
    typeof name === 'string' && /^[^\p{Cc}\p{Cs}]+$/u.test(name) && Buffer.byteLength(name) <= NAME_BYTES_MAX
  );
}
