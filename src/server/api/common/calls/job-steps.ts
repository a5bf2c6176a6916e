/** Steps of calls on jobs that gRPC and plain HTTP have in common. */
import type {
  Assignment,
  CallOptions,
  JobReadOptions,
  LeaseRequest,
  NodeApi,
} from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { type JobView, type Outcome, UNSTARTED_REASON } from '../../../../cluster/state/types.js';

/** Reads the job from this node. If it is not found or `check` returns an error, reads it again with linearizable consistency. */
export async function findJob(
  api: NodeApi,
  namespace: string,
  id: string,
  read: JobReadOptions,
  check: (job: JobView) => GearmeshError | null,
): Promise<JobView> {
  try {
    const job = await api.getJob(namespace, id, read);
    if (check(job) === null) return job;
  } catch (error) {
    if (!(error instanceof GearmeshError && error.code === 'NOT_FOUND')) throw error;
  }
  const job = await api.getJob(namespace, id, { ...read, consistency: 'linearizable' });
  const error = check(job);
  if (error !== null) throw error;
  return job;
}

/** Returns jobs that did not reach their worker to their queues. If that fails, their leases expire. */
export async function releaseAll(
  api: NodeApi,
  assignments: readonly Assignment[],
  reason = UNSTARTED_REASON,
): Promise<void> {
  const releases = assignments.map(({ token, job }) => {
    const outcome: Outcome = { kind: 'release', seq: 0, token, reason };
    return api.settle(job.namespace, job.id, outcome, {});
  });
  await Promise.allSettled(releases);
}

/**
 * Applies an outcome, and leases the jobs for `next` that are waiting. Throws if the outcome is rejected. A rejection of `next`
 * returns no jobs, because the outcome is applied: the worker gets that error from its following request for jobs.
 */
export async function settleAndLease(
  api: NodeApi,
  job: { readonly namespace: string; readonly id: string },
  outcome: Outcome,
  next: LeaseRequest | null,
  call: CallOptions,
): Promise<{ revision: number; jobs: readonly Assignment[] }> {
  const lease = async (): Promise<readonly Assignment[]> =>
    next === null ? [] : api.leaseJobs({ ...next, waitMs: 0, isNext: true }, call).catch(() => []);
  const isLikely =
    next !== null &&
    api.leaseStatus(outcome.token) !== null &&
    (outcome.kind !== 'complete' || outcome.resultBlob === null);
  const settled = api.settle(job.namespace, job.id, outcome, call);
  // Proposals of one turn share an entry. If the outcome may well be rejected, the request waits for its answer instead.
  const early = isLikely ? lease() : null;
  try {
    const { revision, error } = await settled;
    if (error !== null) throw error;
    return { revision, jobs: await (early ?? lease()) };
  } catch (error) {
    // With a request id, the worker can still get the jobs, or already has them from another node.
    if (next?.requestId === '') void early?.then((jobs) => releaseAll(api, jobs));
    throw error;
  }
}
