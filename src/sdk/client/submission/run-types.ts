import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import type { PayloadStream } from '../../../shared/model/payload.js';
import type { Change } from '../../../shared/model/types.js';
import type { Cursor } from '../connection/endpoints.js';
import type { toRead } from '../connection/reads.js';
import type { JobResult } from '../results/result.js';
import type { LargePayloads } from './large.js';
import type { CallLimits } from './order.js';
import type { ForegroundJob } from './pending-jobs.js';
import type { JobIdGenerator } from './ulid.js';

/** Functions and state of the client that a run uses. */
export interface RunHost {
  readonly cursor: Cursor;
  readonly ids: JobIdGenerator;
  readonly namespace: string;
  readonly large: LargePayloads;
  /** Submits a job behind the earlier ones of the client. `stream` is its payload. */
  submit(job: ForegroundJob, stream: PayloadStream | null): void;
  cancel(jobId: string, reason: string): Promise<Change>;
  /** Called once, when the run has ended. */
  ended(run: object): void;
}

/** Parameters of a new run. */
export interface RunStart {
  /** Job to submit, or a function that will pass it to `send`. Null: follow an existing job. */
  readonly spec:
    | JobSpec
    | ((send: (spec: JobSpec) => Promise<{ readonly jobId: string }>) => Promise<unknown>)
    | null;
  /** Converts the result for a definition. */
  readonly decode?: ((result: JobResult) => Promise<unknown>) | undefined;
  /** Payload, if it is a stream. */
  readonly stream: PayloadStream | null;
  readonly jobId: string;
  /** True if the SDK generated the job id. */
  readonly ownId: boolean;
  readonly read: ReturnType<typeof toRead>;
  /** `timeoutMs` is the longest time without an answer from any node. */
  readonly call: CallLimits;
}
