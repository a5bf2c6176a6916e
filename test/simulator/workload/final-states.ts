import type { Core } from '../../../src/cluster/state/interface.js';
import type { JobState, JobView } from '../../../src/cluster/state/types.js';
import type { SimCluster } from '../cluster.js';
import { HANDLED } from '../journal/end-scribe.js';
import type { WorkloadContext } from './context.js';
import { MOVING } from './move-user.js';
import { ORDERING } from './order-user.js';
import { LIMITED } from './quota-user.js';
import { RELATED } from './relation-worker.js';
import { wrongReport } from './reporter.js';
import type { ScheduleClient } from './schedule-client.js';
import { NAMESPACE } from './specs.js';
import { DURABLE } from './step-user.js';
import { seenOf } from './text.js';

const LIVE: readonly JobState[] = ['scheduled', 'queued', 'running'];
const NO_LIMIT = 10_000_000;

function jobsOf(
  core: Core,
  states: readonly JobState[],
  pageSize: number,
  namespace = NAMESPACE,
): readonly JobView[] {
  return core.listJobs({
    namespace,
    function: '',
    states,
    uniqueKey: '',
    pageSize,
    after: 0,
    budget: NO_LIMIT,
  }).jobs;
}

/** Describes the first job that has not ended, or the first expected node that lags. Null if all work has ended everywhere. */
export function describeUnfinished(
  cluster: SimCluster,
  context: WorkloadContext,
  scheduler: ScheduleClient,
): string | null {
  if (!scheduler.isDone) return 'some schedules are not deleted yet';
  for (const { name, node } of cluster.expected) {
    const core = node?.booted?.core;
    if (core === undefined) return `${name} is down`;
    if (core.appliedIndex < context.ledger.revision)
      return `${name} has not applied revision ${context.ledger.revision}`;
    const namespaces = [NAMESPACE, RELATED.namespace, DURABLE, MOVING, ORDERING, LIMITED, HANDLED.namespace];
    const [open] = namespaces.flatMap((namespace) => jobsOf(core, LIVE, 1, namespace));
    if (open !== undefined) return `${open.id} is ${open.state} at ${name}`;
    const { groups } = core.counts();
    if (groups.open + groups.closed > 0) return `a group has not ended at ${name}`;
  }
  return null;
}

/** See `Workload.checkReports`. One node is enough, because the state hashes of all nodes are compared. */
export function checkReports(context: WorkloadContext): { withStacks: number; withLogs: number } {
  const core = context.cluster.leader?.node?.booted?.core;
  const jobs = core === undefined || !context.repairs ? [] : jobsOf(core, [], NO_LIMIT);
  context.violations.push(...jobs.flatMap((job) => wrongReport(job) ?? []));
  return {
    withStacks: jobs.filter(({ attempts }) => attempts.some(({ error }) => error?.stack)).length,
    withLogs: jobs.filter(({ attempts }) => attempts.some(({ log }) => log)).length,
  };
}

/**
 * Records an interruption for each gap in the lease tokens that workers received. Tokens are assigned in sequence, so a gap means
 * that an assignment never reached its worker. The interruption gets the latest possible time: when a larger token was first
 * seen.
 */
function recordUnseenTokens(context: WorkloadContext): void {
  const seen = [...context.tokens].sort(([a], [b]) => b - a);
  let at = Number.POSITIVE_INFINITY;
  let next = 0;
  for (const [token, seenAt] of seen) {
    if (next > token + 1) context.record({ type: 'interrupted', at, worker: 'unknown', node: '' });
    at = Math.min(at, seenAt);
    next = token;
  }
}

/** Records the final state of every job on every node, including jobs that no client submitted. `creators`: see `ScheduleScribe`. */
export function recordFinalStates(
  cluster: SimCluster,
  context: WorkloadContext,
  scheduler: ScheduleClient,
  creators: ReadonlyMap<string, string>,
): void {
  const jobs = new Set<string>([...context.ledger.submitted.keys(), ...context.leased]);
  const found = cluster.nodes.map(({ name, node }) => {
    const core = node?.booted?.core;
    const views = core === undefined ? [] : jobsOf(core, [], NO_LIMIT);
    for (const { id } of views) jobs.add(id);
    // Payloads are views that are valid only during this turn.
    return { name, isUp: core !== undefined, seen: new Map(views.map((job) => [job.id, seenOf(job)])) };
  });
  const at = context.world.now;
  for (const job of jobs) {
    const firing = creators.has(job) ? `${creators.get(job)}/${job}` : scheduler.createdBy(job);
    const madeBy = context.ledger.submitted.has(job) ? '' : firing;
    for (const { name, isUp, seen } of found) {
      if (isUp)
        context.record({ type: 'last', node: name, job, at, seen: seen.get(job) ?? 'absent', madeBy });
    }
  }
  recordUnseenTokens(context);
  // The jobs of the load `cron` can fill the queue up to a limit, which then rejects the job of a minute.
  const hasRejected = cluster.nodes.some(
    ({ node }) => (node?.booted?.core.counts().firings.skipped ?? 0) > 0,
  );
  if (creators.size === 0 || !hasRejected) context.violations.push(...scheduler.findMissed(jobs));
}
