import type { JobUpdate } from '../../../src/cluster/node/operations/jobs.js';
import type { PriorityRank } from '../../../src/cluster/state/types.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import type { WorkloadContext } from './context.js';
import { NAMESPACE } from './specs.js';

/** The longest one exceeds the checker's tolerance for clock errors. */
const DELAYS_MS = [0, 0, 40, 600, 5_000];

/** Changes the time, the priority or the payload of a job, or several of them. Returns true if the job was changed. */
export async function updateJob(
  context: WorkloadContext,
  random: SeededRandom,
  by: string,
  target: SimNode,
  job: string,
): Promise<boolean> {
  const parts = 1 + random.below(7);
  const priority = parts & 1 ? (random.below(3) as PriorityRank) : undefined;
  const delayMs = parts & 2 ? random.pick(DELAYS_MS) : undefined;
  const payload = parts & 4 ? `${by} update ${random.u32()}` : undefined;
  const isRelative = delayMs === undefined || random.chance(500);
  const request: JobUpdate = {
    namespace: NAMESPACE,
    id: job,
    ifRevision: random.chance(100) ? (context.ledger.submitted.get(job)?.revision ?? 0) : 0,
    priority,
    delayMs: isRelative ? delayMs : undefined,
    runAtWall: isRelative ? undefined : context.wall + delayMs,
    payload: payload === undefined ? undefined : { value: Buffer.from(payload), contentType: undefined },
  };
  const { fate } = await context.call(
    by,
    target,
    (node, call) => node.change(payload === undefined ? 'updateJob' : 'updatePayload', request, call),
    ({ value: _, ...call }) => {
      const due = delayMs === undefined ? undefined : call.begin + delayMs;
      context.record({ type: 'update', by, ...call, job, priority, due, payload });
    },
  );
  return fate === 'done';
}
