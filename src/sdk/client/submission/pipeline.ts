import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { BatchError, closedError, GearmeshError } from '../../../shared/model/errors.js';
import { converted, invalidValue, toSpec } from '../../../shared/model/jobs/convert.js';
import {
  functionName,
  type InputOf,
  isDefinition,
  type JobDefinition,
} from '../../../shared/model/jobs/definition.js';
import { withRules } from '../../../shared/model/jobs/job-rules.js';
import { prepare } from '../../../shared/model/jobs/prepare.js';
import { andThen, type Eventual, located, mapAll, readJson } from '../../../shared/model/jobs/schema.js';
import {
  CALL_OPTIONS,
  checkOptions,
  JOB_OPTIONS,
  type Known,
  rejectUnknown,
} from '../../../shared/model/known-options.js';
import {
  bytesOf,
  type PayloadInput,
  type PayloadStream,
  streamType,
  toStream,
} from '../../../shared/model/payload.js';
import type { CallOptions, JobOptions, SubmitOptions, SubmitResult } from '../../../shared/model/types.js';
import type { JobResult } from '../results/result.js';
import type { Members } from './members.js';
import { type Answer, type SubmitMiddleware, throughChain } from './middleware.js';
import {
  checkConnection,
  insertRow,
  OUTBOX_OPTIONS,
  OUTBOX_TABLE,
  type OutboxOptions,
  type RowDraft,
  type SqlConnection,
  tableName,
} from './outbox.js';
import { Places } from './places.js';
import type { Run } from './run.js';
import type { RunStart } from './run-types.js';
import { firstRefusal, type Submissions, type SubmitManyOptions } from './submissions.js';
import type { JobIdGenerator } from './ulid.js';

/** A job for `submitMany`. */
export interface JobInput<Fn extends string | JobDefinition = string> extends JobOptions {
  /** Name of the function, or its definition. */
  readonly function: Fn;
  /** For a definition: its input. */
  readonly payload?: InputOf<Fn>;
}

type AnyJob = JobOptions & { readonly function: string | JobDefinition; readonly payload?: unknown };

/** Receiver of the converted jobs. */
export type Outlet = Pick<Submissions, 'submit' | 'submitSpecs' | 'run' | 'close'> & {
  /** Called for each job whose row was inserted into an outbox. */
  inserted?(spec: JobSpec): void;
};

interface PipelineHost {
  readonly outlet: Outlet;
  readonly ids: JobIdGenerator;
  readonly members: Members;
  readonly namespace: string;
  readonly timeoutMs: number;
}

/** What is known of a job before its schema has answered. */
interface Outline {
  readonly function: string;
  readonly groupId: string | undefined;
  readonly hasAfter: boolean;
}

const SUBMIT_OPTIONS: Known<SubmitOptions> = { ...JOB_OPTIONS, ...CALL_OPTIONS };
const SUBMIT_MANY_OPTIONS: Known<SubmitManyOptions> = { ...CALL_OPTIONS, allOrNothing: true };
const JOB_INPUT: Known<AnyJob> = { ...JOB_OPTIONS, function: true, payload: true };
const NO_BYTES = new Uint8Array(0);

/**
 * Converts the arguments of submissions, and passes the jobs through the middleware to the outlet. `Client` documents the methods.
 *
 * A call is *staged* if it needs middleware or an asynchronous schema, or must stay behind a staged call. Other calls reach the outlet
 * at once.
 */
export class SubmitPipeline {
  readonly #host: PipelineHost;
  readonly #places = new Places();
  /** Replaced, never changed, because staged calls use it. */
  #chain: readonly SubmitMiddleware[] = [];
  #closed = false;

  constructor(host: PipelineHost) {
    this.#host = host;
  }

  use(middleware: SubmitMiddleware): void {
    if (typeof middleware !== 'function') throw new TypeError('middleware: expected a function (job, next)');
    this.#chain = [...this.#chain, middleware];
  }

  submit(fn: string | JobDefinition, payload: unknown, options: SubmitOptions): Promise<SubmitResult> {
    const { outlet } = this.#host;
    let spec: Eventual<JobSpec>;
    try {
      checkOptions(options, SUBMIT_OPTIONS);
      spec = this.#spec(options.id ?? this.#host.ids.next(), fn, payload, options, 'submit');
    } catch (error) {
      return Promise.reject(this.#rejected(error, options));
    }
    const stream = streamOf(fn, payload);
    if (this.#isDirect(spec)) return outlet.submit(spec, stream, options);
    const own = { ...options };
    const send = async (ready: JobSpec) => outlet.submit(ready, stream, own);
    return this.#stageOne(outlineOf(fn, own), spec, stream, own, send);
  }

  async submitMany(jobs: readonly AnyJob[], options: SubmitManyOptions): Promise<SubmitResult[]> {
    let specs: Eventual<JobSpec[]>;
    try {
      checkOptions(options, SUBMIT_MANY_OPTIONS);
      if (jobs.length === 0) return [];
      specs = mapAll(jobs, (job, index) => this.#listedSpec(job, index));
    } catch (error) {
      throw this.#rejected(error, ...jobs.filter((job) => job?.groupId));
    }
    const hasOwnId = jobs.map((job) => job.id === undefined);
    const outlines = () => jobs.map((job) => outlineOf(job.function, job));
    const results = await this.#submitList(outlines, specs, options, (index) => hasOwnId[index]!);
    const refused = firstRefusal(results);
    if (refused !== null) throw new BatchError(refused, results);
    return results as SubmitResult[];
  }

  /** Submits at least one converted job, whose id is final. Resolves with the result or error of each job. */
  submitSpecs(specs: readonly JobSpec[], options: CallOptions): Promise<(SubmitResult | GearmeshError)[]> {
    const outlines = () => specs.map((spec) => ({ ...spec, hasAfter: spec.after.length > 0 }));
    return this.#submitList(outlines, specs, options, () => false);
  }

  run(fn: string | JobDefinition, payload: unknown, options: SubmitOptions): Run<unknown> {
    const { outlet, ids } = this.#host;
    let jobId: string;
    let spec: Eventual<JobSpec>;
    try {
      if (this.#closed) throw closedError('NOT_APPLIED');
      checkOptions(options, SUBMIT_OPTIONS);
      jobId = options.id ?? ids.next();
      spec = this.#spec(jobId, fn, payload, options, 'run');
    } catch (error) {
      throw this.#rejected(error, options);
    }
    const stream = streamOf(fn, payload);
    const decode = isDefinition(fn)
      ? async (result: JobResult) => readJson(fn.name, 'result', fn.result, await result.bytes())
      : undefined;
    const job = { stream, jobId, ownId: options.id === undefined, decode };
    if (this.#isDirect(spec)) return outlet.run({ ...job, spec }, options);
    const staged: RunStart['spec'] = (send) =>
      this.#stageOne(outlineOf(fn, options), spec, stream, options, send);
    return outlet.run({ ...job, spec: staged }, options);
  }

  /** The row is inserted in the order of the calls, after the middleware. */
  async submitInTransaction(
    connection: SqlConnection,
    fn: string | JobDefinition,
    payload: unknown,
    given: OutboxOptions,
  ): Promise<void> {
    let draft!: RowDraft;
    const spec = converted(() => {
      checkConnection(connection);
      rejectUnknown('options', given, OUTBOX_OPTIONS);
      if (streamOf(fn, payload) !== null) throw new TypeError('payload: a stream needs submit or run');
      const { table: name = OUTBOX_TABLE, ...own } = given;
      const table = tableName(name);
      if (!isDefinition(fn)) {
        draft = { table, isJson: typeof payload !== 'string' && bytesOf(payload) === null, options: own };
        return specOf('', fn, payload as PayloadInput, own);
      }
      return andThen(prepare(fn, payload, own, 'submit'), (job) => {
        draft = { table, isJson: true, options: { ...job.options, longRetry: true } };
        return specOf('', job.function, job.payload, job.options);
      });
    });
    await this.#stageOne(outlineOf(fn, { groupId: given.groupId }), spec, null, {}, async (ready) => {
      await insertRow(connection, ready, draft);
      if (this.#host.outlet.inserted) this.#host.outlet.inserted(ready);
      else if (ready.groupId !== '') this.#host.members.count(ready.groupId, 'rows');
      return { jobId: '' };
    });
  }

  /** Converts a job without an id, and calls `send` after the middleware, in the order of the calls. */
  async stageTemplate<A extends Answer>(
    job: AnyJob,
    call: CallOptions,
    send: (spec: JobSpec) => Promise<A>,
  ): Promise<A> {
    const spec = converted(() => {
      rejectUnknown('job', job, JOB_INPUT);
      if (toStream(job.payload) !== null) throw new TypeError('job.payload: a stream needs submit or run');
      return this.#spec(job.id ?? '', job.function, job.payload, job, 'submit');
    });
    return this.#stageOne(outlineOf(job.function, job), spec, null, call, send);
  }

  /** Waits for the staged calls, then closes the outlet. */
  async close(): Promise<void> {
    this.#closed = true;
    if (!this.#places.isEmpty) await this.#places.drained();
    await this.#host.outlet.close();
  }

  #spec(
    id: string,
    fn: string | JobDefinition,
    payload: unknown,
    options: JobOptions,
    use: 'submit' | 'run',
  ): Eventual<JobSpec> {
    if (!isDefinition(fn)) return specOf(id, fn, payload as PayloadInput, options);
    return andThen(prepare(fn, payload, options, use), (job) =>
      specOf(id, job.function, job.payload, job.options),
    );
  }

  #listedSpec(job: AnyJob, index: number): Eventual<JobSpec> {
    rejectUnknown(`jobs[${index}]`, job, JOB_INPUT);
    const id = job.id ?? this.#host.ids.next();
    if (!isDefinition(job.function)) {
      if (toStream(job.payload) !== null)
        throw new TypeError(`jobs[${index}].payload: a stream needs submit or run`);
      return specOf(id, job.function, job.payload as PayloadInput, job);
    }
    return located(`jobs[${index}]`, () => this.#spec(id, job.function, job.payload, job, 'submit'));
  }

  /** Records the failure of a call for the groups of its jobs. Returns it as GearmeshError. */
  #rejected(cause: unknown, ...jobs: readonly Pick<JobOptions, 'groupId'>[]): GearmeshError {
    const error = cause instanceof GearmeshError ? cause : invalidValue(cause);
    for (const job of jobs) this.#host.members.reject(job?.groupId, error);
    return error;
  }

  #isDirect(spec: Eventual<JobSpec>): spec is JobSpec {
    if (this.#chain.length > 0 || spec instanceof Promise) return false;
    return this.#places.isFree(spec.function, spec.after.length > 0);
  }

  #submitList(
    outlines: () => Outline[],
    specs: Eventual<readonly JobSpec[]>,
    options: SubmitManyOptions,
    isOwnId: (index: number) => boolean,
  ): Promise<(SubmitResult | GearmeshError)[]> {
    const own = { ...options };
    const send = (ready: readonly JobSpec[]) => this.#host.outlet.submitSpecs(ready, own, isOwnId);
    if (!(specs instanceof Promise) && specs.every((spec) => this.#isDirect(spec))) return send(specs);
    return this.#stage(outlines(), specs, own, send);
  }

  async #stageOne<A extends Answer>(
    outline: Outline,
    spec: Eventual<JobSpec>,
    stream: PayloadStream | null,
    call: CallOptions,
    send: (spec: JobSpec) => Promise<A>,
  ): Promise<A> {
    let unsent = stream as { destroy?: () => void } | null;
    const specs = andThen(spec, (one) => [one]);
    try {
      const [answer] = await this.#stage([outline], specs, call, async ([ready]) => {
        unsent = null;
        return [await send(ready!)];
      });
      return answer!;
    } finally {
      unsent?.destroy?.();
    }
  }

  async #stage<A extends Answer>(
    jobs: readonly Outline[],
    specs: Eventual<readonly JobSpec[]>,
    { timeoutMs = this.#host.timeoutMs, signal }: CallOptions,
    send: (specs: readonly JobSpec[]) => Promise<A[]>,
  ): Promise<A[]> {
    const { members, namespace } = this.#host;
    const chain = this.#chain;
    const groups = [...new Set(jobs.flatMap((job) => job.groupId || []))];
    const releases = groups.map((groupId) => members.hold(groupId));
    const place = this.#places.take(
      new Set(jobs.map((job) => job.function)),
      jobs.some((job) => job.hasAfter),
    );
    try {
      if (specs instanceof Promise) specs.catch(() => {});
      if (this.#closed) throw closedError('NOT_APPLIED');
      const work = andThen(specs, (all) =>
        throughChain(chain, namespace || 'default', all, (ready) => place.send(() => send(ready))),
      );
      return await place.limit(Promise.resolve(work), { timeoutMs, signal });
    } catch (error) {
      if (!place.wasSent) this.#rejected(error, ...groups.map((groupId) => ({ groupId })));
      place.abandon(error);
      throw error;
    } finally {
      for (const release of releases) release();
    }
  }
}

/** Throws INVALID_FIELD. */
export function specOf(
  id: string,
  fn: string,
  payload: PayloadInput | PayloadStream | undefined,
  options: JobOptions,
): JobSpec {
  try {
    if (toStream(payload) === null)
      return withRules(toSpec(id, fn, payload as PayloadInput, options), options);
    const contentType = options.contentType ?? streamType(payload);
    return withRules(toSpec(id, fn, NO_BYTES, { ...options, contentType }), options);
  } catch (cause) {
    throw invalidValue(cause);
  }
}

function streamOf(fn: string | JobDefinition, payload: unknown): PayloadStream | null {
  return isDefinition(fn) ? null : toStream(payload);
}

function outlineOf(fn: string | JobDefinition, { groupId, after }: JobOptions): Outline {
  return { function: functionName(fn), groupId, hasAfter: after !== undefined };
}
