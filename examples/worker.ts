/**
 * A worker that searches for primes. It reports progress, sends the primes as data, and stops early if the job is
 * cancelled or its lease is lost. After SIGTERM or Ctrl-C, running jobs may finish; those that take longer than 30 s return
 * to their queue.
 *
 *     node dist/examples/worker.js
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { NonRetryableError, Worker } from 'gearmesh/worker';

/** Count of numbers that are tested between two progress reports. */
const SLICE = 50_000;

// List all nodes in GEARMESH_ENDPOINT, so that the worker can continue its jobs if a node fails.
const worker = new Worker({ concurrency: 4 });

worker.handle('primes', async (job, ctx) => {
  const { below } = job.json<{ below: number }>();
  if (!(below >= 2 && below <= 1e9)) {
    // A retry would fail too. After any other error, the job is retried according to its retry policy.
    throw new NonRetryableError(`below: ${below} is not a number from 2 to 1,000,000,000`, {
      code: 'BAD_INPUT',
    });
  }
  let count = 0;
  for (let from = 2; from < below; from += SLICE) {
    // Throws if the result is no longer needed. `ctx.signal.reason.kind` is the reason.
    ctx.signal.throwIfAborted();
    const to = Math.min(from + SLICE, below);
    const found = primes(from, to);
    count += found.length;
    ctx.progress(to, below, `${count} found`);
    await ctx.data(`${found.join(' ')}\n`);
    await nextTurn();
  }
  // The result of the job. It is stored, and sent to the clients that follow the job.
  return { below, count };
});

function primes(from: number, to: number): number[] {
  const found: number[] = [];
  for (let n = from; n < to; n++) {
    let d = 2;
    while (d * d <= n && n % d !== 0) d++;
    if (d * d > n) found.push(n);
  }
  return found;
}

worker.on('session', ({ type, node }) => console.log(`session ${type}${node === '' ? '' : ` at ${node}`}`));
worker.on('job', ({ type, jobId, error }) =>
  console.log(`${jobId} ${type}${error ? `: ${error.message}` : ''}`),
);
worker.on('error', (error) => console.error(error.message));

await worker.start();
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => worker.stop());
