import type { JobInfo } from '../../src/sdk/client/index.js';
import { FUNCTIONS, jobOf, type Observations, seenOf } from './load/observations.js';
import type { Stage } from './stage.js';

const PAGE = 500;
const CALL_MS = 30_000;

/** Records the final state of the jobs on each node. A submitted job that a node does not have is recorded as absent. */
export async function observe(stage: Pick<Stage, 'cluster'>, observations: Observations): Promise<void> {
  for (const node of stage.cluster.nodes) {
    const client = stage.cluster.client({ only: node.name, timeoutMs: CALL_MS });
    const left = new Set(observations.submitted.keys());
    try {
      for (const fn of FUNCTIONS) {
        const options = { function: fn, view: 'full', consistency: 'eventual', pageSize: PAGE } as const;
        for await (const job of client.list(options)) {
          const name = nameOf(job);
          left.delete(name);
          const at = observations.now();
          observations.recorder.note({
            type: 'last',
            node: node.name,
            job: name,
            at,
            seen: seenOf(job),
            madeBy: '',
          });
        }
      }
    } finally {
      await client.close();
    }
    for (const name of left) {
      observations.recorder.note({
        type: 'last',
        node: node.name,
        job: name,
        at: observations.now(),
        seen: 'absent',
        madeBy: '',
      });
    }
  }
}

/** Returns the name of a job in the history. The payload of a Gearman job contains its name. */
function nameOf(job: JobInfo): string {
  const named = jobOf(Buffer.from(job.payload).toString());
  return named.startsWith('g-') ? named : job.id;
}
