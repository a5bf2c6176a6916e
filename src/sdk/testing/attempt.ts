/** Runs one attempt in this process, with the code that a worker uses for its context and its outcome. */

import { JobState } from '../../../proto/gen/gearmesh/v1/common.js';
import type { JobSpec } from '../../../proto/gen/gearmesh/v1/job.js';
import { Assignment, type JobOutcome, Input as WireInput } from '../../../proto/gen/gearmesh/v1/worker.js';
import { fromRetry, toTimestamp } from '../../shared/model/jobs/convert.js';
import { functionName, type JobDefinition } from '../../shared/model/jobs/definition.js';
import { ownPayload, type PayloadInput } from '../../shared/model/payload.js';
import type { JobOptions, JobProgress } from '../../shared/model/types.js';
import type { ResultHost } from '../client/results/result.js';
import { encodeCheckpoint } from '../worker/checkpoints.js';
import { checkStep, Input, Inputs } from '../worker/inputs.js';
import { checkpointOf, type JobContext } from '../worker/job.js';
import { lineOf } from '../worker/job-log.js';
import type { HandlerMiddleware } from '../worker/middleware.js';
import { wholeProgress } from '../worker/progress.js';
import { Running, type RunningHost, refused } from '../worker/running.js';
import type { StepStore } from '../worker/steps/types.js';
import { readThrown, type Thrown } from '../worker/thrown.js';
import type { Handler } from '../worker/types.js';

/** Properties of the job and the attempt that `runHandler` makes up. */
export interface RunHandlerOptions
  extends Pick<
    JobOptions,
    'id' | 'contentType' | 'metadata' | 'priority' | 'key' | 'uniqueKey' | 'groupId' | 'traceparent'
  > {
  /** Number of the attempt, from 1. Default 1. */
  readonly attempt?: number;
  /** Default: that of a background job of the definition, or 5 for a name. */
  readonly maxAttempts?: number;
  /** Value of `job.snoozes`. Default 0. */
  readonly snoozes?: number;
  /** Value of `job.nominalAt`, as for the job of a schedule. */
  readonly nominalAt?: Date;
  /** Value of `job.checkpoint`, e.g. `checkpoint` of the previous report. */
  readonly checkpoint?: unknown;
  /** Results of the predecessors for `ctx.inputs`, by step or by the name of a definition, e.g. `{ load: [rows], part: [1, 2] }`. */
  readonly inputs?: Readonly<Record<string, readonly PayloadInput[]>>;
  /** Cancels the job: aborts `ctx.signal` with a JobAbortedError of the kind `cancelled`. */
  readonly signal?: AbortSignal;
  /** Middleware around the handler, as for `worker.use`. */
  readonly middleware?: readonly HandlerMiddleware[];
}

/** What a handler did in one attempt. */
export interface HandlerReport<Result = unknown> {
  /** End of the attempt. `snoozed`: the handler threw Snooze. `released`: it threw ReleaseJob. */
  readonly outcome: 'succeeded' | 'failed' | 'snoozed' | 'released';
  /** The result as a caller would decode it. Undefined if there is none. */
  readonly result: Result | undefined;
  /** What the handler threw. After a success: undefined, or INVALID_RESULT if the result cannot be sent. */
  readonly error: Error | undefined;
  /** True if the job would run again: it was snoozed or released, or its failure allows a retry and an attempt is left. */
  readonly willRetry: boolean;
  /** Delay that the handler asked for with `ctx.later`, RetryAfter or Snooze, milliseconds. */
  readonly retryAfterMs: number | undefined;
  /** What the handler has reported as `ctx.cost`. */
  readonly cost: number | undefined;
  /** One entry for each call of `ctx.progress`. */
  readonly progress: readonly JobProgress[];
  /** One line for each call of `ctx.log`, without its line end. */
  readonly logs: readonly string[];
  /** Chunks of `ctx.data`. */
  readonly data: readonly Uint8Array[];
  /** What the next attempt would read as `job.checkpoint`. Undefined if there is none. */
  readonly checkpoint: unknown;
}

/** Default of the cluster. */
const MAX_ATTEMPTS = 5;

/** Resolves with the outcome that a worker would send, and a report without the result. */
export async function attempt(
  spec: JobSpec,
  namespace: string,
  handler: Handler,
  options: RunHandlerOptions,
  steps?: StepStore,
): Promise<{ readonly sent: JobOutcome; readonly report: Omit<HandlerReport, 'result'> }> {
  const ctx = new RecordingContext(assignmentOf(spec, namespace, options), options);
  if (steps !== undefined) ctx.stepStore = () => steps;
  const cancel = (): void => ctx.abort('cancelled', 'the job was cancelled');
  options.signal?.addEventListener('abort', cancel);
  if (options.signal?.aborted) cancel();
  let thrown: Thrown | null = null;
  let sent: JobOutcome;
  try {
    sent = (await ctx.complete((await handler(ctx.job, ctx)) as PayloadInput | undefined))!;
  } catch (error) {
    thrown = readThrown(error);
    sent = ctx.outcomeOf(thrown);
  }
  ctx.finish();
  options.signal?.removeEventListener('abort', cancel);
  const outcome = thrown?.type ?? 'succeeded';
  const mayRetry =
    outcome === 'failed' ? sent.retryable && ctx.attempt < ctx.maxAttempts : outcome !== 'succeeded';
  const isInterrupted = outcome === 'released' && fromRetry(spec.retry).atMostOnce;
  const willRetry = mayRetry && !isInterrupted && ctx.aborted === null;
  return {
    sent,
    report: {
      outcome,
      error: thrown?.error,
      willRetry,
      retryAfterMs: thrown?.retryAfterMs,
      cost: sent.cost,
      ...ctx.recorded,
    },
  };
}

function assignmentOf(spec: JobSpec, namespace: string, options: RunHandlerOptions): Assignment {
  const { checkpoint } = options;
  return {
    ...Assignment.fromPartial(spec),
    jobId: spec.id,
    namespace,
    leaseToken: 1,
    attempt: options.attempt ?? 1,
    maxAttempts: options.maxAttempts ?? (fromRetry(spec.retry).maxAttempts || MAX_ATTEMPTS),
    snoozes: options.snoozes ?? 0,
    createdAt: toTimestamp('createdAt', new Date()),
    nominalAt: toTimestamp('nominalAt', options.nominalAt),
    checkpoint: checkpoint === undefined ? undefined : encodeCheckpoint(checkpoint as PayloadInput),
  };
}

class RecordingContext extends Running {
  readonly recorded: { progress: JobProgress[]; logs: string[]; data: Uint8Array[]; checkpoint: unknown };
  readonly #inputs: NonNullable<RunHandlerOptions['inputs']>;

  constructor(assignment: Assignment, { inputs }: RunHandlerOptions) {
    const data: Uint8Array[] = [];
    const sendQueue = {
      data: (_token: number, _number: number, chunk: Uint8Array) => data.push(chunk),
      untilRoom: async () => {},
    };
    // Without limits, nothing is uploaded or downloaded. The methods that use the other parts of the host are overridden.
    const limits = { payloadBytesMax: Infinity, blobBytesMax: Infinity, fetchBytesMax: Infinity };
    const host: { [Part in keyof RunningHost]?: unknown } = {
      ...limits,
      sendQueue,
      produced: () => {},
    };
    super(host as RunningHost, assignment, undefined, 0);
    this.recorded = { progress: [], logs: [], data, checkpoint: this.job.checkpoint };
    this.#inputs = inputs ?? {};
  }

  override progress(done: number, total: number, message = ''): void {
    const [numerator, denominator] = wholeProgress(done, total);
    if (this.live) this.recorded.progress.push({ numerator, denominator, message });
  }

  override get log(): JobContext['log'] {
    return (...values) => {
      if (this.live) this.recorded.logs.push(lineOf(values).slice(0, -1));
    };
  }

  override checkpoint(value: PayloadInput): Promise<void> {
    try {
      const encoded = encodeCheckpoint(value);
      this.recorded.checkpoint = checkpointOf(encoded);
      return Promise.resolve();
    } catch (error) {
      return refused(error as Error);
    }
  }

  override inputs<Result>(step?: string | JobDefinition<never, unknown, never, Result>): Inputs<Result> {
    checkStep(step, Object.keys(this.#inputs).join(', '));
    return new GivenInputs(this.#inputs, step);
  }
}

class GivenInputs<Result> extends Inputs<Result> {
  readonly #steps: [string, readonly PayloadInput[]][];

  constructor(inputs: NonNullable<RunHandlerOptions['inputs']>, step: string | JobDefinition | undefined) {
    // Only the iteration uses the host.
    super(undefined as never, step);
    this.#steps = Object.entries(inputs).filter(
      ([name]) => step === undefined || name === functionName(step),
    );
  }

  override async *[Symbol.asyncIterator](): AsyncGenerator<Input, void, undefined> {
    for (const [step, results] of this.#steps) {
      for (const [index, value] of results.entries()) {
        const { bytes: result, contentType: resultContentType } = ownPayload(value, undefined, 'result');
        const job = { jobId: `${step}-${index}`, function: step, metadata: { step, index: `${index}` } };
        yield new Input(
          WireInput.create({ ...job, state: JobState.SUCCEEDED, result, resultContentType }),
          {} as ResultHost,
        );
      }
    }
  }
}
