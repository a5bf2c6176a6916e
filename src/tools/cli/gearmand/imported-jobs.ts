import type { Client } from '../../../sdk/client/index.js';
import { jobPartOfId } from './assigned-job.js';

/**
 * Finds jobs that an earlier import may have submitted to the cluster without completing them in the gearmand. Returns the ids of
 * all jobs of `functions` in the cluster, keyed by `jobPartOfId`.
 *
 * `lost` contains the handles of the jobs whose worker the gearmand has lost. An interrupted import counts as such a worker. So
 * if `lost` is empty, there is nothing to find, and the call only checks that the cluster answers.
 */
export async function findImportedJobs(
  client: Client,
  functions: readonly string[],
  lost: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  if (lost.size === 0) {
    await client.queues.list({ signal });
    return found;
  }
  for (const name of functions) {
    for await (const { id } of client.list({ function: name, pageSize: 1_000, signal })) {
      found.set(jobPartOfId(id), id);
    }
  }
  return found;
}
