import type { Journal, JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import type { StepRecord, StepResult } from '../../../../proto/gen/gearmesh/v1/worker.js';
import type { InputOf, JobDefinition, PayloadAnd } from '../../../shared/model/jobs/definition.js';
import type { Json } from '../../../shared/model/jobs/schema.js';
import type { JobRules } from '../../../shared/model/rule-types.js';
import type { JobOptions } from '../../../shared/model/types.js';
import type { JobInput } from '../../client/submission/pipeline.js';
import { NonRetryableError } from '../errors.js';
import type { Input } from '../inputs.js';
import type { JobContext } from '../job.js';
import type { HandleOptions, Handler, JobOf } from '../types.js';

/** Handler for `worker.durable`. It starts again after each wait or failure, so I/O, time and randomness belong inside steps. */
export type DurableHandler<Fn extends string | JobDefinition = string> = (
  job: JobOf<Fn>,
  step: Steps<InputOf<Fn>>,
  ctx: JobContext,
) => ReturnType<Handler<Fn>>;

/** Options of `worker.durable`. */
export interface DurableOptions extends HandleOptions {
  /**
   * True: after a failed attempt, the open steps reject with an error that is no StepError, so that `finally` releases locks. `catch` must
   * rethrow it. Default false: they never settle.
   */
  readonly unwind?: boolean;
}

/** Options of the jobs that a step submits. */
export type ChildOptions = Omit<JobOptions, 'id' | 'uniqueKey' | keyof JobRules> & {
  /** Time after which unfinished children are cancelled. Unless they still succeed, the step then rejects with the code TIMEOUT. */
  readonly timeoutMs?: number;
  /** True: the children get the key and the priority of this job, unless the call sets them. Default false. */
  readonly inherit?: boolean;
};

/** End of a wait: the earliest of its signals, or its timeout. */
export type WaitResult<Value = unknown> =
  | { readonly timedOut: false; readonly signal: string; readonly value: Value }
  | { readonly timedOut: true; readonly signal?: undefined; readonly value?: undefined };

type ResultOf<Fn> = Fn extends JobDefinition<never, unknown, never, infer Result> ? Result : unknown;

/**
 * The steps of a job. Each needs a name of its own, of up to 200 bytes, by which later attempts find its result. Steps can run in
 * parallel. While a step waits, its promise does not settle, and the job holds no worker.
 */
export interface Steps<Next = unknown> {
  /**
   * Runs `action`, and stores its result as JSON. Until then the action can run again; `id` stays the same, as an idempotency key.
   * If it throws, the attempt fails. Rejects with StepError after the last attempt, or after a NonRetryableError.
   *
   * `timeoutMs` fails each run of the action that takes longer, with the code TIMEOUT. `signal` is aborted then, with `ctx.signal`,
   * if the step loses a race, and if the handler returns without it.
   */
  run<T>(
    name: string,
    action: (step: { readonly id: string; readonly signal: AbortSignal }) => T,
    options?: { readonly timeoutMs?: number },
  ): Promise<Json<Awaited<T>>>;
  /** Waits for up to 365 days, counted from the first call. */
  sleep(name: string, ms: number): Promise<void>;
  /** Waits for the signal with the name of the step, or for the first of `signals`. A signal that came earlier counts. */
  wait<Value = unknown>(
    name: string,
    options: { readonly timeoutMs: number; readonly signals?: readonly string[] },
  ): Promise<WaitResult<Value>>;
  /** Takes the oldest unread message of `client.send` with one of these names, or waits for it. `signal` of the result is its name. */
  receive<Value = unknown>(
    name: string,
    messages: string | readonly string[],
    options: { readonly timeoutMs: number },
  ): Promise<WaitResult<Value>>;
  /**
   * Submits a job, and waits for its result. Rejects with StepError if it does not succeed. If the child could not send
   * its result, any use of the returned value fails this job with INVALID_RESULT.
   */
  call<Fn extends string | JobDefinition>(
    name: string,
    fn: Fn,
    ...rest: PayloadAnd<InputOf<Fn>, ChildOptions>
  ): Promise<ResultOf<Fn>>;
  /** As `call`, with one job for each payload. Waits for the end of all of them. The results are in the order of the payloads. */
  map<Fn extends string | JobDefinition>(
    name: string,
    fn: Fn,
    payloads: readonly NoInfer<InputOf<Fn>>[],
    options?: ChildOptions,
  ): Promise<ResultOf<Fn>[]>;
  /**
   * Runs all functions, and records the one that finishes first. Returns its key and its value, or rejects with its error. The others stop
   * at their current steps: actions are aborted and not retried, children are cancelled, and a message of such a step is unread again.
   * The race ends when those actions have returned.
   *
   * While the job waits for a retry, no function finishes. A stop that is sent before a race wins it, although the other actions may
   * begin. To stop only one turn of a chat, put the number of that turn into the name of the signal.
   */
  race<Functions extends Readonly<Record<string, () => unknown>>>(
    name: string,
    functions: Functions,
  ): Promise<
    {
      [Key in keyof Functions]: { readonly winner: Key; readonly value: Awaited<ReturnType<Functions[Key]>> };
    }[keyof Functions]
  >;
  /** Starts the handler afresh with this input and no steps. The job keeps its id, its options, and its unread messages and signals. */
  restart(input: Next): Promise<never>;
  /**
   * Registers a clean-up, which can have steps. After a cancellation, and the end of all children, the handler is replayed up to its
   * first unfinished step. The clean-ups then run, the latest first.
   */
  onCancel(cleanUp: () => unknown): void;
  /**
   * Guards new code: false if the job has recorded a later step before the call was deployed. The answer is recorded as a step, so
   * `name` must differ from the names of all other steps.
   *
   * - An old action that has only failed so far is not recorded, so its job takes the new code. If that repeats the same effect, pass it
   *   the same idempotency key.
   * - A job that has taken the new code waits for a worker with this call, and notes that in its log. After a rollback, keep one such
   *   worker until these jobs have ended.
   * - Remove the call and the old code only when all jobs that were submitted before the deploy have ended.
   * - Put the call directly before the new step. Code without the call counts as new code if it takes that step next. Do not remove
   *   that step, or add one directly before it, until the jobs that have called `patched` have ended.
   */
  patched(name: string): boolean;
}

/**
 * A step has failed for good. If the handler catches this and continues, every later attempt gets the same code and message.
 * Otherwise the job fails, and a retry by hand repeats the step.
 */
export class StepError extends NonRetryableError {
  override name = 'StepError';
  /** Name of the step. */
  readonly step: string;

  constructor(step: string, code: string, message: string) {
    super(`step "${step}": ${message}`, { code });
    this.step = step;
  }
}

/** What the steps of one attempt need of the cluster. The methods reject with GearmeshError. */
export interface StepStore {
  /** The journal at the start of the attempt. */
  readonly journal: Journal;
  /** Reads the values that are stored outside the journal into their entries. */
  load(entries: readonly JournalEntry[]): Promise<void>;
  record(step: Omit<StepRecord, 'leaseToken'>): Promise<StepResult>;
  /** Submits the members of a group, and closes it. */
  fill(groupId: string, jobs: readonly JobInput[], fn: string | JobDefinition): Promise<void>;
  children(step: JournalEntry): AsyncIterable<Input>;
  /** True if the worker could start a child beside this job. */
  hasFreeSlot(): boolean;
}
