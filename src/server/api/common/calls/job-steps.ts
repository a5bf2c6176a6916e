/** Steps of calls on jobs that gRPC and plain HTTP have in common. */
import type {
  Assignment,
  CallOptions,
  JobReadOptions,
  LeaseRequest,
  NodeApi,
  OutcomeResult,
  SessionOutcome,
} from '../../../../cluster/node/contract/interface.js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { type JobView, type Outcome, UNSTARTED_REASON } from '../../../../cluster/state/types.js';
import { shareListener } from '../../../../shared/base/abort-listeners.js';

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
 * Leases the jobs for `next` that are waiting. A rejection returns no jobs, because the outcomes beside it are applied: the worker
 * gets that error from its following request for jobs.
 */
async function leaseNext(
  api: NodeApi,
  next: LeaseRequest | null,
  call: CallOptions,
): Promise<readonly Assignment[]> {
  return next === null ? [] : api.leaseJobs({ ...next, waitMs: 0, isNext: true }, call).catch(() => []);
}

/** For a call that fails or is rejected. With a request id, the worker can still get the jobs, or already has them from another node. */
function releaseNext(api: NodeApi, next: LeaseRequest | null, jobs: Promise<readonly Assignment[]>): void {
  if (next?.requestId === '') void jobs.then((leased) => releaseAll(api, leased));
}

/**
 * True if the outcome is proposed in this turn, and likely accepted. A request for jobs then shares its entry. Otherwise that request
 * must wait for the answer, because the payloads of leased jobs are valid only for one turn.
 */
function isPrompt(api: NodeApi, outcome: SessionOutcome): boolean {
  return (
    api.leaseStatus(outcome.token) !== null && (outcome.kind !== 'complete' || outcome.resultBlob === null)
  );
}

/**
 * Applies outcomes, and leases the jobs for `next`, in one entry. Each answer is a revision, or the error for which that outcome
 * was rejected; an error in `outcomes` is its own answer. Throws if the node itself fails, so that clients repeat the call.
 * `leasesIf` is `accepted` for a call whose response has no jobs after a rejection.
 */
export async function settleAll(
  api: NodeApi,
  namespace: string,
  outcomes: readonly (SessionOutcome | GearmeshError)[],
  next: LeaseRequest | null,
  call: CallOptions,
  leasesIf: 'accepted' | 'answered',
): Promise<{ answers: readonly (number | GearmeshError)[]; jobs: readonly Assignment[] }> {
  if (call.signal !== undefined && outcomes.length > 1) shareListener(call.signal);
  const failures: unknown[] = [];
  const answerOf = ({ revision, error }: OutcomeResult): number | GearmeshError => error ?? revision;
  const failed = (error: unknown): number => {
    failures.push(error);
    return 0;
  };
  const settled = outcomes.map((one) => {
    if (one instanceof GearmeshError) return one;
    const { jobId, ...outcome } = one;
    return api.settle(namespace, jobId, { ...outcome, seq: 0 } as Outcome, call).then(answerOf, failed);
  });
  const allowsErrors = leasesIf === 'answered';
  const isLikely =
    next !== null &&
    outcomes.every((one) => (one instanceof GearmeshError ? allowsErrors : isPrompt(api, one)));
  const early = isLikely ? leaseNext(api, next, call) : null;
  const answers = await Promise.all(settled);
  if (failures.length === 0 && (allowsErrors || answers.every((answer) => typeof answer === 'number')))
    return { answers, jobs: await (early ?? leaseNext(api, next, call)) };
  if (early !== null) releaseNext(api, next, early);
  if (failures.length === 0) return { answers, jobs: [] };
  const mayBeApplied =
    answers.some((answer) => typeof answer === 'number' && answer > 0) ||
    failures.some((error) => error instanceof GearmeshError && error.outcome === 'UNKNOWN');
  throw mayBeApplied ? inDoubt(failures[0]) : failures[0];
}
