/** What each kind of step does. */
import { EntryKind, EntryState } from '../../../../proto/gen/gearmesh/v1/common.js';
import type { StepRecord } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { cutText } from '../../../shared/common/cut-text.js';
import { toDuration } from '../../../shared/model/jobs/convert.js';
import type { JobDefinition } from '../../../shared/model/jobs/definition.js';
import { milliseconds } from '../../../shared/model/jobs/job-rules.js';
import { readJson, writeJson } from '../../../shared/model/jobs/schema.js';
import { rejectUnknown } from '../../../shared/model/known-options.js';
import { decodeOwn } from '../../../shared/model/payload.js';
import { timerMs } from '../../client/connection/timers.js';
import { throwIfOutcome } from '../errors.js';
import type { Running } from '../running.js';
import { readThrown } from '../thrown.js';
import { Abandoned } from './abandoned.js';
import { encodeChildren, encodeJob, jobsOf, resultsOf } from './children.js';
import { AttemptError, isName } from './endings.js';
import { runRace } from './race.js';
import { Replay } from './replay.js';
import { scope } from './scope.js';
import type { Resumption, Step } from './step.js';
import { type ChildOptions, type DurableHandler, StepError, type Steps, type WaitResult } from './types.js';

const VALUE_BYTES_MAX = 1 << 20;
const MESSAGE_BYTES_MAX = 1_024;

type Action = Parameters<Steps['run']>[1];

/** Returns a plain handler that runs a durable one. */
export function withSteps(
  fn: string | JobDefinition,
  handler: unknown,
  abandoned = new Abandoned(),
): unknown {
  return (_: unknown, ctx: Running) => {
    const replay = new Replay(ctx, abandoned);
    return replay.through(() => (handler as DurableHandler)(ctx.job, new ReplayedSteps(fn, replay), ctx));
  };
}

/** The argument of an action. `signal` is created on demand, and is no own property, so the argument can be stored or spread. */
class ActionContext {
  readonly #signal: () => AbortSignal;

  constructor(
    readonly id: string,
    signal: () => AbortSignal,
  ) {
    this.#signal = signal;
  }

  get signal(): AbortSignal {
    return this.#signal();
  }
}

class ReplayedSteps implements Steps {
  readonly #fn: string | JobDefinition;
  readonly #replay: Replay;

  constructor(fn: string | JobDefinition, replay: Replay) {
    this.#fn = fn;
    this.#replay = replay;
  }

  run<T>(name: string, action: Action, options?: { readonly timeoutMs?: number }): Promise<T> {
    const { ctx, journal } = this.#replay;
    return this.#replay.step(EntryKind.RUN, name, async (step) => {
      if (step.entry !== undefined) return { value: decodeOwn(step.entry.value) };
      if (typeof action !== 'function') throw new TypeError('expected a function, not its result');
      if (options !== undefined) rejectUnknown('options', options, { timeoutMs: true });
      const timeoutMs =
        options?.timeoutMs === undefined ? undefined : fromNow('timeoutMs', options.timeoutMs);
      const started = performance.now();
      const timed = (value?: Uint8Array) => ({
        kind: EntryKind.RUN,
        name,
        value,
        duration: toDuration(Math.round(performance.now() - started)),
      });
      let result: unknown;
      try {
        result = await this.#act(step, action, timeoutMs);
      } catch (cause) {
        const { type, retryable, code, message, error } = readThrown(cause);
        const isLast = !retryable || ctx.attempt >= ctx.maxAttempts;
        if (type !== 'failed' || !isLast || ctx.aborted !== null) throw new AttemptError(name, code, error);
        return failed(timed(), code, message, error.stack);
      }
      const value = Buffer.from(writeJson('cannot be stored', 'result', result, true) ?? '');
      if (value.length > VALUE_BYTES_MAX)
        throw new RangeError(
          `the result has ${value.length} bytes, and a step may have ${VALUE_BYTES_MAX}: use step.call`,
        );
      await journal.recordAndAsk(timed(value));
      return { value: decodeOwn(value) };
    });
  }

  sleep(name: string, ms: number): Promise<void> {
    return this.#replay.step(EntryKind.SLEEP, name, async (step) => {
      const { state } = await this.#entryOf(step, () => ({ duration: toDuration(fromNow('ms', ms)) }));
      return state === EntryState.ENDED ? { value: undefined } : null;
    });
  }

  wait<Value>(name: string, options: Parameters<Steps['wait']>[1]): Promise<WaitResult<Value>> {
    const own = { ...options };
    const signals = Array.isArray(own.signals) ? [...own.signals] : own.signals;
    return this.#wait(EntryKind.WAIT, name, own.timeoutMs, () => {
      rejectUnknown('options', own, { timeoutMs: true, signals: true });
      return signals === undefined ? [] : namesOf('signals', signals);
    });
  }

  receive<Value>(
    name: string,
    messages: string | readonly string[],
    options: { readonly timeoutMs: number },
  ): Promise<WaitResult<Value>> {
    const [own, names] = [{ ...options }, [messages].flat()];
    return this.#wait(
      EntryKind.RECEIVE,
      name,
      own.timeoutMs,
      () => {
        rejectUnknown('options', own, { timeoutMs: true });
        return namesOf('messages', names);
      },
      names,
    );
  }

  call<T>(name: string, fn: string | JobDefinition, payload?: unknown, options?: ChildOptions): Promise<T> {
    return this.#call(name, fn, [payload], options ?? {}, ([result]) => result);
  }

  map<T>(
    name: string,
    fn: string | JobDefinition,
    payloads: readonly unknown[],
    options: ChildOptions = {},
  ): Promise<T> {
    return this.#call(name, fn, payloads, options, (results) => results);
  }

  race<T>(name: string, functions: Readonly<Record<string, () => unknown>>): Promise<T> {
    return runRace(this.#replay, name, functions);
  }

  restart(input: unknown): Promise<never> {
    const encode = async () => {
      const { payload, contentType = '' } = await encodeJob(this.#fn, input, {}, 'submit');
      if (payload.length > VALUE_BYTES_MAX)
        throw new RangeError(`the input has ${payload.length} bytes, and may have ${VALUE_BYTES_MAX}`);
      return { payload, contentType };
    };
    return this.#replay.restart(encode());
  }

  onCancel(cleanUp: () => unknown): void {
    this.#replay.onCancel(cleanUp);
  }

  patched(name: string): boolean {
    return this.#replay.patched(name);
  }

  /** Resolves with the result of the action if it may be recorded. */
  async #act(step: Step, action: Action, timeoutMs: number | undefined): Promise<unknown> {
    const replay = this.#replay;
    const { ctx, journal } = replay;
    const own = new AbortController();
    let signal = null as AbortSignal | null;
    const id = `${ctx.job.id}${journal.round === 0 ? '' : `.${journal.round}`}/${step.name}`;
    const inside = { name: step.name, mistake: null };
    step.abort = (reason) => own.abort(reason);
    replay.hasWorked = true;
    const context = new ActionContext(
      id,
      () => (signal ??= AbortSignal.any([ctx.innerSignal(), own.signal])),
    );
    const running = scope.run({ ...replay.scope, action: inside }, action, context);
    const result = await (timeoutMs === undefined ? running : within(timeoutMs, running, own));
    throwIfOutcome(result);
    // Without its inner step, or after `ctx.later`, the result is incomplete.
    if (inside.mistake !== null) throw inside.mistake;
    // The action may have given up, and a recorded step never runs again.
    if (ctx.hasUsedSignal && ctx.aborted !== null) throw ctx.aborted;
    signal?.throwIfAborted();
    return result;
  }

  #wait<T>(
    kind: EntryKind,
    name: string,
    timeoutMs: number,
    names: () => string[],
    messages?: string[],
  ): Promise<T> {
    const act: Step['act'] = async (step) => {
      const { state, signal, value } = await this.#entryOf(step, () => ({
        signals: names(),
        duration: toDuration(fromNow('timeoutMs', timeoutMs)),
      }));
      if (state !== EntryState.ENDED) return null;
      if (signal === '') return { value: { timedOut: true } };
      const sent = kind === EntryKind.WAIT ? this.#replay.journal.signals.get(signal) : undefined;
      return {
        value: {
          timedOut: false,
          signal,
          value: readJson(`signal "${signal}"`, 'input', undefined, sent ?? value),
        },
      };
    };
    return this.#replay.step(kind, name, act, messages);
  }

  #call<T>(
    name: string,
    fn: string | JobDefinition,
    payloads: readonly unknown[],
    options: ChildOptions,
    select: (results: unknown[]) => unknown,
  ): Promise<T> {
    const { ctx, journal } = this.#replay;
    const [kind, length, timeoutMs] = [EntryKind.CALL, payloads?.length, options?.timeoutMs];
    const encoded = encodeChildren(ctx, fn, payloads, options);
    encoded.catch(() => {});
    return this.#replay.step(kind, name, async (step) => {
      if (!Array.isArray(payloads)) throw new TypeError('payloads: expected a list');
      if (step.entry === undefined) await encoded;
      const entry = await this.#entryOf(step, () => ({
        value: Buffer.from(`${length}`),
        timeout: timeoutMs === undefined ? undefined : toDuration(fromNow('timeoutMs', timeoutMs)),
      }));
      if (decodeOwn(entry.value) !== length)
        throw new StepError(
          name,
          'STEP_CHANGED',
          `it began with ${decodeOwn(entry.value)} payloads, and now has ${length}`,
        );
      if (entry.state === EntryState.OPEN) {
        this.#replay.hasWorked = true;
        await journal.store.fill(entry.groupId, jobsOf(entry, await encoded), fn);
      }
      if (entry.state !== EntryState.ENDED) return null;
      const results = await resultsOf(this.#replay, entry, fn, await encoded, journal.store.children(entry));
      if (Array.isArray(results)) return { value: select(results) };
      return results && failed({ kind, name }, results.code, results.message);
    });
  }

  /** Records the step, unless it has an entry. */
  async #entryOf(step: Step, fields: () => Partial<StepRecord>) {
    step.entry ??= (await this.#replay.journal.record({ kind: step.kind, name: step.name, ...fields() }))
      .entry!;
    return step.entry;
  }
}

/** Rejects after the timeout, also if the action ignores its signal. */
function within(timeoutMs: number, running: unknown, controller: AbortController): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      const error = Object.assign(new Error(`it has not ended within ${timeoutMs} ms`), { code: 'TIMEOUT' });
      reject(error);
      controller.abort(error);
    }, timerMs(timeoutMs));
    void Promise.resolve(running)
      .then(resolve, reject)
      .then(() => clearTimeout(timer));
  });
}

/** A time in the past means now. */
function fromNow(field: string, ms: unknown): number {
  return milliseconds(field, typeof ms === 'number' ? Math.max(ms, 0) : ms, 0);
}

function namesOf(field: string, names: unknown): string[] {
  if (Array.isArray(names) && names.length > 0 && names.every(isName)) return names;
  throw new TypeError(`${field}: expected a list of names`);
}

function failed(
  step: Pick<StepRecord, 'kind' | 'name'>,
  code: string,
  message: string,
  stack?: string,
): Resumption {
  const errorCode = isName(code) ? code : 'ERROR';
  const errorMessage = cutText(message, MESSAGE_BYTES_MAX);
  return {
    record: { ...step, errorCode, errorMessage },
    error: Object.assign(new StepError(step.name, errorCode, errorMessage), stack && { stack }),
  };
}
