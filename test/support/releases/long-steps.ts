/** Calls that use the messages, large values, restarts and guests of level 7. The resulting state does not change within the next hour. */
import { Worker } from '../../../src/sdk/worker/index.js';
import { type Administrator, DAY_MS } from './features.js';
import { waitsIn } from './handlers.js';

/** Above the part of a journal that is stored with its job. */
const LARGE = 'v'.repeat(300_000);

export async function useLongSteps(admin: Administrator): Promise<void> {
  await useMessages(admin);
  await useGuests(admin);
}

/** Leaves a restarted job with a large value and unread messages, and a cancelled one that waits in its clean-up. */
async function useMessages({ client, endpoint, namespace }: Administrator): Promise<void> {
  const worker = new Worker({ endpoints: endpoint, namespace, name: 'chatting', printFailures: false });
  worker.durable('chat', async (job, step) => {
    step.onCancel(() => step.sleep('farewell', DAY_MS));
    if (job.text() === 'new') {
      const { value } = await step.receive<string>('first', 'said', { timeoutMs: DAY_MS });
      await step.restart(value);
    }
    step.patched('patch');
    await step.run('large', () => LARGE);
    await Promise.all([
      step.receive('next', 'asked', { timeoutMs: DAY_MS }),
      step.call('slow', 'waiting-child', 'c', { timeoutMs: DAY_MS, inherit: true }),
    ]);
  });
  await worker.start();
  for (const uniqueKey of ['waits', 'cleans up']) {
    const { jobId } = await client.submit('chat', 'new', { uniqueKey, key: 'tenant' });
    await client.send(jobId, 'said', 'read', { id: 'before the restart' });
    await waitsIn(client, jobId, 'slow');
    for (const value of ['unread', LARGE]) await client.send(jobId, 'said', value);
    if (uniqueKey === 'waits') continue;
    await client.cancel(jobId);
    await waitsIn(client, jobId, 'farewell');
  }
  await worker.stop();
}

async function useGuests({ client }: Administrator): Promise<void> {
  await client.submit('guest', 'outside', { uniqueKey: 'k' });
  await client.groups.create({ id: 'host', keep: true, idleTimeoutMs: DAY_MS });
  await client.submit('guest', 'member', { uniqueKey: 'k', groupId: 'host' });
  await client.groups.close('host');
}
