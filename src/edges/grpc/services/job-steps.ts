/** Steps of calls on jobs that gRPC and plain HTTP have in common. */
import type { Assignment, JobReadOptions, NodeApi } from '../../../node/contract/interface.js';
import { GearmeshError } from '../../../state/errors.js';
import { type JobView, type Outcome, UNSTARTED_REASON } from '../../../state/types.js';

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
