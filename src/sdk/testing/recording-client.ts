import type { JobSpec } from '../../../proto/gen/gearmesh/v1/job.js';
import type { Exhaustive } from '../../shared/common/fields.js';
import { fromAfter, fromDuration, fromTemplate, fromTimestamp } from '../../shared/model/jobs/convert.js';
import { functionName, isDefinition, type JobDefinition } from '../../shared/model/jobs/definition.js';
import type { Json } from '../../shared/model/jobs/schema.js';
import { rejectUnknown } from '../../shared/model/known-options.js';
import { decodeJson, decodePayload } from '../../shared/model/payload.js';
import type { AfterInfo } from '../../shared/model/rule-types.js';
import type { RetryPolicy, SubmittedFields } from '../../shared/model/types.js';
import { Client, STAND_IN } from '../client/client.js';
import { handlerOf } from '../worker/defined-handler.js';
import type { Handler } from '../worker/types.js';
import { Recorder, unsupported } from './recorder.js';

/** A job as the client would have sent it, after the defaults of its definition and after middleware. */
export interface RecordedJob<Input = unknown> extends Omit<SubmittedFields, 'payloadSize'> {
  readonly id: string;
  /** Decoded payload: a JSON value, a string or bytes. A schema has checked it, but not transformed it. Undefined if there is none. */
  readonly input: Input;
  /** Encoded payload. */
  readonly payload: Uint8Array;
  /** Also the key of `debounce`, `throttle` or `idempotencyKey`; '' if there is none. */
  readonly uniqueKey: string;
  /** The option `delayMs`, or `ms` of `debounce`. */
  readonly delayMs: number | undefined;
  readonly runAt: Date | undefined;
  readonly startDeadline: Date | undefined;
  /** Undefined if neither the call nor a definition has set a policy. */
  readonly retry: RetryPolicy | undefined;
  /** '' if the job is in no group. */
  readonly groupId: string;
  readonly after: readonly Omit<AfterInfo, 'state'>[];
}

/**
 * A `Client` that records jobs instead of sending them. It opens no connection, and need not be closed. Schemas, defaults and
 * middleware work as usual. The rules of the cluster do not: each submission creates a job, even with the same unique key.
 *
 * It supports `submit`, `submitMany`, `run`, workflows, `groups.create` and `groups.close`. `submitInTransaction` inserts its
 * row and records the job with the id '', whether or not the transaction commits. Other calls fail.
 *
 * @example
 * const client = new RecordingClient();
 * await signUp(client, 'ada@example.com');
 * assert.equal(client.submitted(sendMail)[0]?.input.to, 'ada@example.com');
 */
export class RecordingClient extends Client {
  readonly #recorder: Recorder;

  constructor(options: { readonly namespace?: string } = {}) {
    rejectUnknown('options', options, { namespace: true });
    const recorder = new Recorder(options.namespace || 'default');
    const all = {
      ...options,
      namespace: options.namespace ?? '',
      endpoints: 'recording.invalid:7730',
      [STAND_IN]: recorder,
    };
    super(all);
    this.#recorder = recorder;
  }

  /** Returns the recorded jobs in their order: those of one function or definition, or all. */
  submitted<Input = unknown>(fn?: string | JobDefinition<Input>): RecordedJob<Json<NoInfer<Input>>>[] {
    const jobs = this.#recorder.jobs.filter((job) => fn === undefined || job.function === functionName(fn));
    return jobs.map((job) => recordedJob(job, isDefinition(fn)) as RecordedJob<Json<Input>>);
  }

  /**
   * Sets the handler that answers `run` for a function. It gets one attempt in this process; its progress and data arrive at its end.
   * Without a handler, the result of `run` rejects with WRONG_STATE. Background jobs are never run.
   *
   * @example
   * client.handle(countWords, () => 42);
   */
  handle<Fn extends string | JobDefinition>(fn: Fn, handler: NoInfer<Handler<Fn>>): this {
    this.#recorder.handlers.set(functionName(fn), handlerOf(fn, handler));
    return this;
  }

  /** Forgets the recorded jobs and groups. Handlers and middleware stay. */
  clear(): void {
    this.#recorder.clear();
  }

  /** Throws WRONG_STATE. */
  override watch(..._args: Parameters<Client['watch']>): ReturnType<Client['watch']> {
    throw unsupported('WatchJob');
  }

  /** Throws WRONG_STATE. */
  override download(..._args: Parameters<Client['download']>): ReturnType<Client['download']> {
    throw unsupported('DownloadPayload');
  }
}

function recordedJob(
  job: Exhaustive<JobSpec, keyof RecordedJob, 'payloadBlob' | 'unique'>,
  isJson: boolean,
): RecordedJob {
  const { id, payload, contentType, groupId } = job;
  const hasInput = payload.length > 0 || (contentType !== '' && !isJson);
  const decode = (): unknown => (isJson ? decodeJson(payload) : decodePayload(payload, contentType));
  return {
    id,
    input: hasInput ? decode() : undefined,
    ...fromTemplate(job),
    delayMs: fromDuration(job.delay),
    runAt: fromTimestamp(job.runAt),
    startDeadline: fromTimestamp(job.startDeadline),
    groupId,
    after: job.after.map(fromAfter).map(({ state: _, ...condition }) => condition),
  };
}
