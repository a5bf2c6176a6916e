import type {
  Assignment,
  CallOptions,
  ExtendResult,
  LeaseRequest,
  OutcomeResult,
} from '../../cluster/node/contract/interface.js';
import type { Outcome } from '../../cluster/state/types.js';
import type { Guard } from './guard.js';
import { type Check, errorOf, firstRefusal, type Refusal, sendPermitted } from './refusals.js';

const FOREIGN_REQUEST: Refusal = {
  code: 'PERMISSION_DENIED',
  message: 'the request id belongs to a request for other functions: use a new request id',
};

export function leaseJobs(guard: Guard, o: LeaseRequest, call: CallOptions): Promise<readonly Assignment[]> {
  const { judge, node, activities } = guard;
  const check: Check = () => judge.checkOffer(o.namespace, o.functions);
  const mayWork = (fn: string): boolean => judge.effective.allows('work', o.namespace, fn);
  const lease = (options: CallOptions): Promise<readonly Assignment[]> =>
    node.leaseJobs(o, { ...options, mayWork });
  return guard.change(check, call, async () => {
    const jobs = await (o.waitMs === 0 ? lease(call) : activities.during(check, call, lease));
    const refusal = check();
    if (refusal !== null && judge.rejects(refusal) && jobs.length > 0) {
      release(guard, o, jobs);
      judge.record(refusal);
      // The leases were granted, and their release can fail.
      throw errorOf(refusal, 'UNKNOWN');
    }
    judge.enforceAgain(refusal);
    // A repeated request id gets the leases of the first request, which may have named other functions.
    const rights = judge.effective;
    for (const { job } of jobs) {
      if (!rights.allows('work', job.namespace, job.function)) judge.enforce(check() ?? FOREIGN_REQUEST);
      guard.offerBlob(job.payloadBlob, 'readPayload', job);
    }
    return jobs;
  });
}

/** Returns the jobs of the requested functions to their queues. If that fails, their leases expire. */
function release({ node }: Guard, o: LeaseRequest, jobs: readonly Assignment[]): void {
  const requested = new Set(o.functions.map(({ name }) => name));
  for (const { token, job } of jobs) {
    if (!requested.has(job.function)) continue;
    const outcome: Outcome = { kind: 'release', seq: 0, token, reason: 'the worker lost its permission' };
    node.settle(job.namespace, job.id, outcome, {}).catch(() => {});
  }
}

export function extendLeases(
  guard: Guard,
  tokens: readonly number[],
  durationMs: number,
  call: CallOptions,
): Promise<ExtendResult> {
  const { judge, node } = guard;
  const refusalOf = (token: number): Refusal | null => judge.checkLease(token);
  const extendPermitted = async (refusal: Refusal): Promise<ExtendResult> => {
    if (!judge.checked.somewhere('work')) throw errorOf(refusal);
    let revision = 0;
    const send = async (permitted: number[]): Promise<ExtendResult['ends']> => {
      if (permitted.length === 0) return [];
      const result = await node.extendLeases(permitted, durationMs, call);
      revision = result.revision;
      return result.ends;
    };
    const ends = await sendPermitted(tokens, refusalOf, send, (_, error) => error);
    return { ends, revision };
  };
  return guard.change(
    () => judge.check('work') ?? firstRefusal(tokens, refusalOf),
    call,
    () => node.extendLeases(tokens, durationMs, call),
    extendPermitted,
  );
}

export function settle(
  guard: Guard,
  namespace: string,
  jobId: string,
  outcome: Outcome,
  call: CallOptions,
): Promise<OutcomeResult> {
  const { judge, node } = guard;
  return guard.change(
    () => judge.checkLease(outcome.token, namespace, jobId),
    call,
    () => node.settle(namespace, jobId, outcome, call),
    async (refusal) => {
      if (!judge.checked.somewhere('work')) throw errorOf(refusal);
      return { token: outcome.token, revision: 0, error: errorOf(refusal) };
    },
  );
}
