import type { BulkResult, Change, Client, GearmeshError, ListOptions } from '../../sdk/client/index.js';

/** Largest number of concurrent calls. */
const CONCURRENT_CALLS = 100;
/** Errors for which a job is skipped: it changed after it was listed, or a retry found its unique key in use. */
const SKIP_REASONS = new Set(['WRONG_STATE', 'NOT_FOUND']);

export type Totals = Omit<BulkResult, 'asOf'>;

/**
 * Replaces a bulk change in a cluster below feature level 5. Calls `change` for all listed jobs that were accepted before this call.
 * Skips a job if the error is in `SKIP_REASONS`. Any other error stops the work, and the function rejects with it.
 */
export async function changeOneByOne(
  client: Client,
  list: ListOptions,
  change: (id: string) => Promise<Change>,
): Promise<Totals> {
  const newest = await client.list({ ...list, order: 'newest-first', pageSize: 1 }).next();
  const totals = { changed: 0, skipped: 0, isExact: true, revision: '' };
  if (newest.done) return totals;
  const lastMs = newest.value.createdAt?.getTime() ?? 0;

  const one = async (id: string): Promise<void> => {
    try {
      totals.revision = (await change(id)).revision;
      totals.changed++;
    } catch (error) {
      if (!SKIP_REASONS.has((error as GearmeshError).reason)) throw error;
      totals.skipped++;
    }
  };
  let calls: Promise<void>[] = [];
  for await (const { id, createdAt } of client.list({ ...list, pageSize: 1_000 })) {
    if (list.order === 'oldest-first' && (createdAt?.getTime() ?? 0) > lastMs) break;
    const call = one(id);
    call.catch(() => {}); // Promise.all reports the error
    calls.push(call);
    if (calls.length < CONCURRENT_CALLS) continue;
    await Promise.all(calls);
    calls = [];
  }
  await Promise.all(calls);
  return totals;
}
