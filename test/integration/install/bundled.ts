/** A user program for bundlers and other runtimes. install.test.ts runs it like program.ts. */
import { Client, type JobEndedError } from 'gearmesh/client';
import { NonRetryableError, Worker } from 'gearmesh/worker';

async function main(): Promise<void> {
  const client = new Client();
  const worker = new Worker({ printFailures: false }).handle('echo', (job) => {
    if (job.payloadSize === 0) throw new NonRetryableError('empty');
    return job.payload;
  });
  await worker.start();
  const large = await client.run('echo', new Blob(['x'.repeat(1e6)])).result;
  const code = await client.run('echo', '').result.catch((error: JobEndedError) => error.errorCode);
  console.log(`${(await large.text()).length} ${code}`);
  await client.close();
  await worker.stop();
}

void main();
