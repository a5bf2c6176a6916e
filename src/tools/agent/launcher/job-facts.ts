import type { Job, JobContext } from '../../../sdk/worker/job.js';
import type { Exhaustive } from '../../../shared/common/fields.js';

/** What a command learns about its job. It contains no payload. */
export interface JobFacts {
  readonly id: string;
  readonly function: string;
  readonly namespace: string;
  readonly attempt: number;
  /** Lease token. */
  readonly token: number;
  /** '' if the job has no key. */
  readonly key: string;
  /** Nominal time of a job of a schedule, ISO 8601 in UTC; '' for other jobs. */
  readonly nominal_at: string;
  readonly metadata: Readonly<Record<string, string>>;
  /** Latest checkpoint as text. Absent if the job has none, or if it consists of bytes. */
  readonly checkpoint?: string | undefined;
  /** Absent unless the job is a member of a group. */
  readonly group_id?: string | undefined;
  /** Absent before the first snooze. */
  readonly snoozes?: number | undefined;
}

/** Linux starts no program with a variable of 128 KiB. Decoding can enlarge a checkpoint that is not valid UTF-8. */
const VARIABLE_BYTES_MAX = 100 << 10;

/** Members of a job that give access to its payload, and fields that a command does not get. */
type Payload =
  | 'payload'
  | 'view'
  | 'payloadSize'
  | 'stream'
  | 'needsFetch'
  | 'fetch'
  | 'text'
  | 'json'
  | 'value';
type LeftOut = 'contentType' | 'priority' | 'uniqueKey' | 'scheduleId' | 'traceparent' | 'createdAt';

export function jobFacts(
  job: Exhaustive<Job, keyof JobFacts, Payload | LeftOut>,
  lease: JobContext,
): JobFacts {
  return {
    id: job.id,
    function: job.function,
    namespace: job.namespace,
    attempt: lease.attempt,
    token: lease.leaseToken,
    key: job.key,
    nominal_at: job.nominalAt?.toISOString() ?? '',
    metadata: job.metadata,
    checkpoint: checkpointText(job),
    group_id: job.groupId || undefined,
    snoozes: job.snoozes || undefined,
  };
}

/** A worker of another kind may have stored the checkpoint. */
function checkpointText(job: Pick<Job, 'checkpoint'>): string | undefined {
  try {
    const { checkpoint } = job;
    if (checkpoint instanceof Uint8Array) return undefined;
    const text = typeof checkpoint === 'string' ? checkpoint : JSON.stringify(checkpoint);
    return text?.includes('\0') || Buffer.byteLength(text ?? '') > VARIABLE_BYTES_MAX ? undefined : text;
  } catch {
    return undefined; // invalid JSON
  }
}

/** Returns the environment variables of a command, for `gearmesh agent` and `gearmesh work`. */
export function jobVariables(job: JobFacts): Record<string, string> {
  return {
    GEARMESH_JOB_ID: job.id,
    GEARMESH_FUNCTION: job.function,
    GEARMESH_NAMESPACE: job.namespace,
    GEARMESH_ATTEMPT: String(job.attempt),
    GEARMESH_LEASE_TOKEN: String(job.token),
    GEARMESH_KEY: job.key,
    GEARMESH_GROUP_ID: job.group_id ?? '',
    GEARMESH_NOMINAL_AT: job.nominal_at,
    GEARMESH_CHECKPOINT: job.checkpoint ?? '',
    GEARMESH_SNOOZES: String(job.snoozes ?? 0),
  };
}
