/**
 * A foreground job: submits it, follows its progress and data, and prints its result. Requires examples/worker.ts.
 *
 *     node dist/examples/foreground.js
 */
import { Client, JobFailedError } from 'gearmesh/client';

const client = new Client();

try {
  // If the node of this client fails, the client continues at another node of GEARMESH_ENDPOINT.
  const run = client.run('primes', { below: 1_000_000 });
  let primes = 0;
  for await (const event of run) {
    switch (event.type) {
      case 'accepted':
        console.log(`accepted as ${event.jobId}: on disk on a majority of the nodes`);
        break;
      case 'started':
        console.log(`attempt ${event.attempt} runs on ${event.worker}`);
        break;
      case 'progress':
        console.log(`${Math.round((100 * event.numerator) / event.denominator)} %, ${event.message}`);
        break;
      case 'data':
        primes += Buffer.from(event.chunk).toString().trim().split(' ').length;
        break;
      case 'gap':
        // Data is not stored. Chunks that were lost in transit are reported as a gap.
        console.log(`chunks ${event.from} to ${event.to} were lost in transit`);
        break;
    }
  }
  const result = await (await run.result).json<{ below: number; count: number }>();
  console.log(`${result.count} primes below ${result.below}, ${primes} of them received as data`);

  // A job that fails: the promise rejects with the error of the worker.
  await client.run('primes', { below: -1 }).result.catch((error: unknown) => {
    if (!(error instanceof JobFailedError)) throw error;
    console.log(`failed as expected: ${error.message}`);
  });
} finally {
  await client.close();
}
