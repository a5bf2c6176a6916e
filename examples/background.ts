/**
 * Background jobs: submits many jobs, reads their state and results later, and cancels one. Requires examples/worker.ts.
 *
 *     node dist/examples/background.js
 */
import { Client, GearmeshError, JobCancelledError } from 'gearmesh/client';

const client = new Client();

try {
  // Jobs submitted in one turn of the event loop are sent together. Each promise resolves once its job is on disk on a
  // majority of the nodes. The SDK retries with the same job id, so that a retry never creates a second job.
  const jobs = Array.from({ length: 20 }, (_, i) =>
    client.submit(
      'primes',
      { below: 1_000 * (i + 1) },
      { priority: 'low', retry: { maxAttempts: 3, initialBackoffMs: 500 }, resultRetentionMs: 600_000 },
    ),
  );
  const ids = (await Promise.all(jobs)).map((job) => job.jobId);
  console.log(`${ids.length} jobs accepted`);

  // While a job with this key waits or runs, a submission returns that job and creates none.
  const key = { uniqueKey: 'the long one', metadata: { why: 'an example' } };
  const long = await client.submit('primes', { below: 1e9 }, key);
  const again = await client.submit('primes', { below: 1e9 }, key);
  console.log(`the long one: ${long.disposition}, then ${again.disposition}`);

  // This job starts after an hour. Any node can report its state.
  const later = await client.submit('primes', { below: 10 }, { delayMs: 3_600_000 });
  console.log(`in an hour: ${(await client.get(later.jobId)).state}`);
  await client.cancel(later.jobId);

  await client.cancel(long.jobId, { reason: 'no longer needed', graceMs: 5_000 });
  const end = await client.watch(long.jobId).result.catch((error: unknown) => error);
  console.log(end instanceof JobCancelledError ? 'the long one is cancelled' : `unexpected: ${end}`);

  const results = await Promise.all(ids.map((id) => client.watch(id).result));
  const last = await results.at(-1)?.json<{ below: number; count: number }>();
  console.log(`${results.length} jobs done; the last one found ${last?.count} primes below ${last?.below}`);
} catch (error) {
  // NOT_APPLIED: nothing was changed. UNKNOWN: the job may exist; submitting it again with the same id is safe.
  if (error instanceof GearmeshError) console.error(`${error.reason}, ${error.outcome}: ${error.message}`);
  throw error;
} finally {
  await client.close();
}
