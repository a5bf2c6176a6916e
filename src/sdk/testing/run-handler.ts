import type { JobSpec } from '../../../proto/gen/gearmesh/v1/job.js';
import { converted } from '../../shared/model/jobs/convert.js';
import {
  type InputOf,
  isDefinition,
  type JobDefinition,
  type PayloadAnd,
} from '../../shared/model/jobs/definition.js';
import { prepare } from '../../shared/model/jobs/prepare.js';
import { readJson } from '../../shared/model/jobs/schema.js';
import { type Known, rejectUnknown } from '../../shared/model/known-options.js';
import { decodePayload, type PayloadInput } from '../../shared/model/payload.js';
import { checkedResult } from '../client/results/result.js';
import { specOf } from '../client/submission/pipeline.js';
import { JobIdGenerator } from '../client/submission/ulid.js';
import { BatchCall, detached, joinBatch } from '../worker/batch-call.js';
import { handlerOf } from '../worker/defined-handler.js';
import { JobAbortedError } from '../worker/errors.js';
import { withMiddleware } from '../worker/middleware.js';
import type { Running } from '../worker/running.js';
import { Abandoned } from '../worker/steps/abandoned.js';
import { CLEANED_UP } from '../worker/steps/replay.js';
import { withSteps } from '../worker/steps/steps.js';
import type { DurableHandler, DurableOptions } from '../worker/steps/types.js';
import { readThrown } from '../worker/thrown.js';
import type { BatchHandler, Handler } from '../worker/types.js';
import { attempt, type HandlerReport, type RunHandlerOptions } from './attempt.js';
import { MadeUpJournal, type Surroundings } from './made-up-journal.js';

const OPTIONS: Known<RunHandlerOptions> = {
  id: true,
  contentType: true,
  metadata: true,
  priority: true,
  key: true,
  uniqueKey: true,
  groupId: true,
  traceparent: true,
  attempt: true,
  maxAttempts: true,
  snoozes: true,
  nominalAt: true,
  checkpoint: true,
  inputs: true,
  signal: true,
  middleware: true,
};

const ids = new JobIdGenerator();

type ResultOf<Fn> = Fn extends JobDefinition<never, unknown, never, infer Result> ? Result : unknown;

/**
 * Runs a handler once with a made-up job, without a cluster. Input and result are encoded and checked as for a real job, and the
 * defaults of a definition apply. Limits on the size of payloads and on the run time do not.
 *
 * Resolves with a report, also if the handler throws. Rejects with INVALID_FIELD if `client.submit` would reject the input.
 *
 * @example
 * const report = await runHandler(sendMail, send, { to: 'ada@example.com' }, { attempt: 3 });
 * assert.equal(report.outcome, 'succeeded');
 */
export function runHandler<Fn extends string | JobDefinition>(
  fn: Fn,
  handler: NoInfer<Handler<Fn>>,
  ...rest: PayloadAnd<InputOf<Fn>, RunHandlerOptions>
): Promise<HandlerReport<ResultOf<Fn>>>;
export function runHandler(
  fn: string | JobDefinition,
  handler: unknown,
  payload?: unknown,
  options?: RunHandlerOptions,
): Promise<HandlerReport> {
  return runOnce(fn, handler, payload, options);
}

/** What a durable handler did. The fields of `HandlerReport` are those of its last attempt. */
export interface StepsReport<Result = unknown> extends HandlerReport<Result> {
  /** Names of the recorded steps, in order, also those before a restart. */
  readonly steps: readonly string[];
  /** Time that the job has waited, without backoffs, milliseconds. */
  readonly elapsedMs: number;
  /** True if the job has ended by `cancelAfterMs`, after its clean-up. `outcome` is then `failed`, with a JobAbortedError. */
  readonly cancelled?: boolean;
}

/** Ends a test whose handler snoozes for ever. */
const STARTS_MAX = 10_000;

/**
 * As `runHandler`, for a durable handler. Runs attempts until the job ends, and skips the time between them. The option
 * `deploy` replaces the handler from a time on.
 *
 * @example
 * const report = await runSteps(order, fulfil, cart, { signals: { approval: { afterMs: 86_400_000 } } });
 */
export function runSteps<Fn extends string | JobDefinition>(
  fn: Fn,
  handler: NoInfer<DurableHandler<Fn>>,
  ...rest: PayloadAnd<
    InputOf<Fn>,
    RunHandlerOptions &
      Surroundings &
      Pick<DurableOptions, 'unwind'> & {
        readonly deploy?: { readonly afterMs: number; readonly handler: NoInfer<DurableHandler<Fn>> };
      }
  >
): Promise<StepsReport<ResultOf<Fn>>>;
export async function runSteps(
  fn: string | JobDefinition,
  handler: unknown,
  payload?: unknown,
  given: RunHandlerOptions &
    Surroundings &
    Pick<DurableOptions, 'unwind'> & {
      readonly deploy?: { readonly afterMs: number; readonly handler: unknown };
    } = {},
): Promise<StepsReport> {
  const {
    signals,
    messages,
    children,
    childMs,
    cancelAfterMs,
    deploy,
    unwind,
    id = ids.next(),
    checkpoint,
    ...options
  } = given;
  const journal = converted(() => new MadeUpJournal({ signals, messages, children, childMs, cancelAfterMs }));
  const abandoned = converted(() => new Abandoned(unwind));
  journal.attempt = options.attempt ?? 1;
  for (let starts = 1, saved = checkpoint; ; starts++) {
    const { restart } = journal;
    const code = deploy !== undefined && journal.nowMs >= deploy.afterMs ? deploy.handler : handler;
    const report = await runOnce(
      fn,
      code,
      payload,
      { ...options, id, checkpoint: saved, attempt: journal.attempt },
      journal,
      abandoned,
    );
    const end = (): StepsReport => ({ ...report, steps: journal.names, elapsedMs: journal.nowMs });
    if (!report.willRetry || starts === STARTS_MAX) return end();
    if (report.outcome === 'failed') journal.attempt++;
    const awaited = readThrown(report.error).suspension?.steps ?? [];
    journal.wake(awaited, report.retryAfterMs ?? 0);
    if (journal.isCancelled && (!journal.cleansUp || awaited[0] === CLEANED_UP))
      return {
        ...end(),
        outcome: 'failed',
        error: new JobAbortedError('cancelled', 'the job was cancelled'),
        willRetry: false,
        cancelled: true,
      };
    saved = journal.restart === restart ? report.checkpoint : undefined;
  }
}

/**
 * As `runHandler`, for a batch handler. Calls it once, with one job for each input, and resolves with a report for each job. The
 * options apply to all jobs.
 *
 * @example
 * const reports = await runBatch(index, indexAll, [first, second]);
 * assert.deepEqual(reports.map((report) => report.outcome), ['succeeded', 'failed']);
 */
export function runBatch<Fn extends string | JobDefinition>(
  fn: Fn,
  handler: NoInfer<BatchHandler<Fn>>,
  inputs: readonly NoInfer<InputOf<Fn>>[],
  options?: Omit<RunHandlerOptions, 'id'>,
): Promise<HandlerReport<ResultOf<Fn>>[]>;
export async function runBatch(
  fn: string | JobDefinition,
  handler: unknown,
  inputs: readonly unknown[],
  options: RunHandlerOptions = {},
): Promise<HandlerReport[]> {
  converted(() => {
    if (!Array.isArray(inputs)) throw new TypeError('inputs: expected a list');
    if (options.id !== undefined) throw new TypeError('id: the jobs of a batch cannot share an id');
  });
  const specs = await Promise.all(inputs.map((input) => checkedSpec(fn, handler, input, options)));
  const call = new BatchCall(detached(handler), specs.length);
  const wrapped = withMiddleware(options.middleware ?? [], handlerOf(fn, joinBatch));
  const member: Handler = async (job, ctx) => {
    (ctx as Running).batch = call;
    try {
      return await wrapped(job, ctx);
    } finally {
      call.leave();
    }
  };
  return Promise.all(specs.map((spec) => reportOf(fn, spec, member, options)));
}

async function runOnce(
  fn: string | JobDefinition,
  handler: unknown,
  payload?: unknown,
  options: RunHandlerOptions = {},
  journal?: MadeUpJournal,
  abandoned?: Abandoned,
): Promise<HandlerReport> {
  const spec = await checkedSpec(fn, handler, payload, options);
  const wrapped = withMiddleware(
    options.middleware ?? [],
    handlerOf(fn, journal ? withSteps(fn, handler, abandoned) : handler),
  );
  return reportOf(fn, { ...spec, ...journal?.restart }, wrapped, options, journal);
}

async function checkedSpec(
  fn: string | JobDefinition,
  handler: unknown,
  payload: unknown,
  options: RunHandlerOptions,
): Promise<JobSpec> {
  converted(() => {
    if (typeof handler !== 'function') throw new TypeError('handler: expected a function');
    rejectUnknown('options', options, OPTIONS);
  });
  const job = isDefinition(fn)
    ? await prepare(fn, payload, options, 'submit')
    : { function: fn, payload, options };
  return specOf(options.id ?? ids.next(), job.function, job.payload as PayloadInput, job.options);
}

async function reportOf(
  fn: string | JobDefinition,
  spec: JobSpec,
  handler: Handler,
  options: RunHandlerOptions,
  journal?: MadeUpJournal,
): Promise<HandlerReport> {
  const { sent, report } = await attempt(spec, 'default', handler, options, journal);
  const { result: bytes, resultContentType: type } = sent;
  if (report.outcome !== 'succeeded') return { ...report, result: undefined };
  try {
    checkedResult(spec.id, type, bytes);
  } catch (error) {
    return { ...report, result: undefined, error: error as Error };
  }
  if (isDefinition(fn)) return { ...report, result: await readJson(fn.name, 'result', fn.result, bytes) };
  return { ...report, result: bytes.length === 0 && type === '' ? undefined : decodePayload(bytes, type) };
}
