/** Counts what namespaces use, and checks their quotas. A quota rejects only growth, so a lowered one deletes and stops nothing. */
import type { SubmittedSpec } from '../commands/spec.js';
import { hasContent } from '../encoding/bodies.js';
import { PAYLOAD } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import type { Namespace } from './table.js';
import type { NamespaceView, QuotaLimit } from './types.js';

/** Size of the payload of a job, without its blob. */
export function bodyBytes(state: State, job: JobRecord): number {
  const handle = job.body(PAYLOAD);
  return handle === 0 ? 0 : state.payloads.length(handle);
}

export function payloadBytes(state: State, job: JobRecord): number {
  return bodyBytes(state, job) + (job.extras?.payloadBlob?.size ?? 0);
}

/** What a submission adds to `Namespace.bytes`. */
export function submittedBytes({ body, payloadBlob }: Pick<SubmittedSpec, 'body' | 'payloadBlob'>): number {
  return (hasContent(body) ? body.length : 0) + (payloadBlob?.size ?? 0);
}

/** Adds an unfinished job or an unacknowledged failure to the use of its namespace, or subtracts it. `BlobTable` counts its blobs. */
export function countUse(state: State, job: JobRecord, jobs: 1 | -1): void {
  const { space } = job.fn;
  space.jobs += jobs;
  space.bytes += jobs * bodyBytes(state, job);
}

/** Null if no quota applies. None does after damage, for the reason given at `countedJobs`. */
function limited({ namespaces, lostData }: State, namespace: string): Namespace | null {
  return namespaces.withQuota.size === 0 || lostData !== null ? null : namespaces.find(namespace);
}

function lacksRoom(max: number, used: number, added: number): boolean {
  return max !== 0 && added > 0 && used + added > max;
}

/** Returns the quota that has no room for these further jobs and bytes; null: none. */
export function exceededQuota(
  state: State,
  namespace: string,
  jobs: number,
  bytes: number,
): QuotaLimit | null {
  const space = limited(state, namespace);
  if (space === null) return null;
  if (lacksRoom(space.quota.jobs, space.jobs, jobs)) return `quota/jobs/${namespace}`;
  return lacksRoom(space.quota.bytes, space.bytes, bytes) ? `quota/bytes/${namespace}` : null;
}

/** As `exceededQuota`, for a blob of a worker. Payloads do not count here: a namespace that is full of them must be able to finish its jobs. */
export function exceededByOutput(state: State, namespace: string, bytes: number): QuotaLimit | null {
  const space = limited(state, namespace);
  return space !== null && lacksRoom(space.quota.bytes, space.outputBytes, bytes)
    ? `quota/bytes/${namespace}`
    : null;
}

/** As `exceededQuota`, for new functions. */
export function exceededByFunctions(state: State, namespace: string, added: number): QuotaLimit | null {
  const max = limited(state, namespace)?.quota.functions ?? 0;
  return lacksRoom(max, state.functions.inNamespace(namespace).size, added)
    ? `quota/functions/${namespace}`
    : null;
}

export function namespaceView(state: State, { name, quota, jobs, bytes, running }: Namespace): NamespaceView {
  return { name, quota, used: { jobs, bytes, functions: state.functions.inNamespace(name).size, running } };
}
