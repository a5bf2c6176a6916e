/** A user program with durable steps, for other runtimes. install.test.ts runs it like program.ts. */
import { Client } from 'gearmesh/client';
import { runSteps } from 'gearmesh/testing';
import { Worker } from 'gearmesh/worker';

let [tries, locks] = [0, 0];
const flaky = () => (++tries % 2 === 1 ? Promise.reject(new Error('503')) : 2);

const client = new Client();
const worker = new Worker({ printFailures: false })
  .handle('double', (job) => 2 * Number(job.text()))
  .durable(
    'order',
    async (_, step) => {
      locks++;
      const amount = await step.run('charge', flaky).finally(() => locks--);
      const doubled = await step.call('double', 'double', String(amount));
      const { winner } = await step.race('end', {
        signal: () => step.wait('packed', { timeoutMs: 600_000 }),
        time: () => step.sleep('late', 600_000),
      });
      return `${amount} ${doubled} ${winner}`;
    },
    { unwind: true },
  );
await worker.start();
const { jobId } = await client.submit('order', '', { retry: { initialBackoffMs: 10 } });
await client.signal(jobId, 'packed');
console.log(`${await (await client.watch(jobId).result).text()} ${locks}`);
await client.close();
await worker.stop();

const report = await runSteps('order', (_, step) => step.run('charge', flaky), '', { unwind: false });
console.log(`${report.result} ${report.outcome}`);
