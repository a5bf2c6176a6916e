import type { JobView } from '../../../src/cluster/state/types.js';
import type { Read } from '../../checker/history.js';
import type { SimNode } from '../cluster.js';
import type { Reply, WorkloadContext } from './context.js';
import type { LedgerEntry } from './ledger.js';
import { NAMESPACE } from './specs.js';
import { seenOf } from './text.js';

const PAGE_SIZE = 20;
/** Largest number of jobs that a node examines for one page of a job list. */
const BUDGET = 2_000;

/** True if the reply was that the job does not exist. */
export function isNotFound(reply: Reply<unknown>): boolean {
  return reply.error === 'NOT_FOUND';
}

/** Records a read. `view`: the job in the reply; null without one. */
export function recordRead(
  context: WorkloadContext,
  by: string,
  job: string,
  consistency: Read['consistency'],
  reply: Reply<unknown>,
  view: JobView | null = null,
): void {
  const absent = isNotFound(reply);
  context.record({
    type: 'read',
    by,
    node: reply.node,
    begin: reply.begin,
    end: reply.end,
    fate: absent ? 'done' : reply.fate,
    error: reply.error,
    job,
    consistency,
    answer: absent ? 'absent' : view === null ? null : seenOf(view),
  });
}

export async function read(
  context: WorkloadContext,
  by: string,
  target: SimNode,
  job: string,
): Promise<Reply<JobView>> {
  return context.call(
    by,
    target,
    (node, { signal }) =>
      node.getJob(NAMESPACE, job, { consistency: 'linearizable', minRevision: 0, signal: signal! }),
    (reply) => recordRead(context, by, job, 'linearizable', reply, reply.value),
  );
}

/** Reads the local state of a node. `minRevision`: the node must have applied this revision first; 0: no minimum. */
export async function readLocal(
  context: WorkloadContext,
  by: string,
  target: SimNode,
  entry: LedgerEntry,
  minRevision: number,
): Promise<void> {
  const { id } = entry.spec;
  const reply = await context.call(
    by,
    target,
    (node, { signal }) =>
      node.getJob(NAMESPACE, id, { consistency: 'eventual', minRevision, signal: signal! }),
    (localReply) => recordRead(context, by, id, 'local', localReply, localReply.value),
  );
  if (minRevision < entry.revision || !isNotFound(reply)) return;
  // The local read did not find the job, which is correct only if the job was deleted. If a linearizable read still finds the
  // job, the node answered the local read before it had applied the requested revision.
  const { value } = await read(context, by, target, id);
  if (value !== null) {
    context.violations.push(
      `${target.name} did not find ${id} at revision ${minRevision} or later, although it was created at revision ${entry.revision}`,
    );
  }
}

/** Lists one page of jobs. Each job is recorded as a read. Returns the start of the next page, 0 after the last page. */
export async function list(
  context: WorkloadContext,
  by: string,
  target: SimNode,
  fn: string,
  after: number,
): Promise<number> {
  const query = {
    namespace: NAMESPACE,
    function: fn,
    states: [],
    uniqueKey: '',
    pageSize: PAGE_SIZE,
    after,
    budget: BUDGET,
  };
  const { value } = await context.call(
    by,
    target,
    (node, { signal }) =>
      node.listJobs(query, { consistency: 'linearizable', minRevision: 0, signal: signal! }),
    (reply) => {
      for (const job of reply.value?.jobs ?? []) recordRead(context, by, job.id, 'linearizable', reply, job);
    },
  );
  return value?.next ?? 0;
}
