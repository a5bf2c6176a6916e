/** Calls that use the steps, shared limits and conditions of level 6. The resulting state does not change within the next hour. */
import {
  CompleteJobRequest,
  ReleaseJobRequest,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { NonRetryableError, Worker } from '../../../src/sdk/worker/index.js';
import { rawCall } from '../raw.js';
import { until } from '../real-cluster.js';
import { type Administrator, CALL_MS, DAY, DAY_MS } from './features.js';
import { attemptAt } from './repairs.js';

export async function useJournals(admin: Administrator): Promise<void> {
  await useSteps(admin);
  await useSharedLimits(admin);
  await useCleanUp(admin);
  await useReleases(admin);
}

async function complete(admin: Administrator, fn: string, how: Partial<CompleteJobRequest>): Promise<void> {
  const { lease } = await attemptAt(admin, fn);
  const request = CompleteJobRequest.fromPartial({ ...lease, ...how });
  await rawCall(admin.endpoint, WorkerServiceService.completeJob, request, CALL_MS);
}

/** Leaves steps of each kind that wait and that have ended. */
async function useSteps({ client, endpoint, namespace }: Administrator): Promise<void> {
  const worker = new Worker({ endpoints: endpoint, namespace, name: 'durable', printFailures: false });
  worker.handle('child', (job) => job.text());
  worker.durable('durable', async (_job, step) => {
    await step.run('value', () => ({ größe: 1.5 }));
    await step.run('error', () => Promise.reject(new NonRetryableError('sold out'))).catch(() => {});
    await step.wait('answered', { signals: ['yes', 'no'], timeoutMs: DAY_MS });
    await step.wait('timed out', { timeoutMs: 1 });
    await step.map('ended', 'child', ['a', 'b']);
    await Promise.all([
      step.sleep('sleep', DAY_MS),
      step.wait('wait', { timeoutMs: DAY_MS }),
      step.call('call', 'waiting-child', 'c'),
    ]);
  });
  await worker.start();
  for (const uniqueKey of ['waits', 'is cancelled']) {
    const { jobId } = await client.submit('durable', 'x', { uniqueKey });
    await client.signal({ function: 'durable', uniqueKey }, 'yes', { by: 'sales' });
    await until(CALL_MS, async () => {
      const { state, journal } = await client.get(jobId);
      return state === 'scheduled' && journal?.filter((step) => step.state === 'waiting').length === 3;
    });
    await client.signal(jobId, 'unused');
    if (uniqueKey !== 'waits') await client.cancel(jobId);
  }
  await worker.stop();
}

async function useSharedLimits(admin: Administrator): Promise<void> {
  const { client } = admin;
  const budget = { running: 2, starts: 9, cost: 100, perMs: DAY_MS, defaultCost: 7 };
  await client.limits.set('budget', { functions: ['costly', 'cheap'], ...budget });
  for (const cost of [40, 50, 60]) await client.submit('costly', 'x', { cost });
  await complete(admin, 'costly', { cost: 25 });
  await attemptAt(admin, 'costly');
  await client.submit('cheap');

  await client.limits.set('paused', { functions: ['overloaded'], running: 5 });
  for (const task of ['pauses', 'is held']) await client.submit('overloaded', task);
  await (await attemptAt(admin, 'overloaded')).fail({ pauseLimit: DAY });

  await client.limits.set('deleted', { functions: ['unlimited'], pauseMs: DAY_MS });
  await client.submit('unlimited');
  await client.limits.delete('deleted');
}

/** Leaves a fan-out before and after its source, and one that was cancelled with its clean-up. */
async function useCleanUp(admin: Administrator): Promise<void> {
  const { client } = admin;
  for (const id of ['fanned-out', 'wound-down', 'template']) {
    const flow = client.workflow('book', { id });
    const pages = flow.map('pages', 'page', flow.job('find', 'find-pages'));
    flow.job('undo', 'undo', 'x', { after: { step: pages, on: 'undo' } });
    await flow.start();
    if (id !== 'template')
      await complete(admin, 'find-pages', {
        result: Buffer.from('["a",{"b":2}]'),
        resultContentType: 'application/json',
      });
  }
  await client.groups.cancel('wound-down', { cleanUp: true });
}

/** Releases an ordinary job and one that must not start twice, and ends a backoff early. */
async function useReleases(admin: Administrator): Promise<void> {
  const { client, endpoint } = admin;
  for (const retry of [{ atMostOnce: true }, { maxAttempts: 3 }]) {
    await client.submit('released', 'x', { retry });
    const { lease } = await attemptAt(admin, 'released');
    await rawCall(endpoint, WorkerServiceService.releaseJob, ReleaseJobRequest.fromPartial(lease), CALL_MS);
  }
  await (await attemptAt(admin, 'released')).fail({ retryable: true, retryAfter: DAY });
  await client.retryMany({ function: 'released', states: ['scheduled'] });
  await client.submit('released', 'waits', { retry: { atMostOnce: true } });
}
