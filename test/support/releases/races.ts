/** Calls that use the races, starting messages and `next` of level 8. The resulting state does not change within the next hour. */
import {
  CompleteJobRequest,
  ReleaseJobRequest,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { NonRetryableError, Worker } from '../../../src/sdk/worker/index.js';
import { rawCall } from '../raw.js';
import { type Administrator, CALL_MS, DAY_MS, leaseJobs } from './features.js';
import { waitsIn } from './handlers.js';

export async function useRaces(admin: Administrator): Promise<void> {
  await useDesk(admin);
  await leaveUnread(admin);
  await useNext(admin);
}

/** Leaves a job that the end of another one has started. It has a decided race, an open race, and a message to pass on. */
async function useDesk({ client, endpoint, namespace }: Administrator): Promise<void> {
  const worker = new Worker({ endpoints: endpoint, namespace, name: 'racing', printFailures: false });
  const timeoutMs = DAY_MS;
  worker.durable('desk', async (_job, step) => {
    await step.receive('question', 'asked', { timeoutMs });
    await step.race('decided', {
      child: () => step.call('search', 'losing-child', 'c'),
      message: () => step.receive('objection', 'objected', { timeoutMs }),
      signal: () => step.wait('hurry', { timeoutMs }),
    });
    await step.race('open', {
      stop: () => step.wait('stop', { timeoutMs }),
      rest: () => step.sleep('rest', timeoutMs),
    });
  });
  await worker.start();
  const ask = async (id: string): Promise<string> =>
    (await client.sendOrStart({ function: 'desk', uniqueKey: 'k', payload: id }, 'asked', id, { id })).jobId;
  const decide = async (jobId: string): Promise<void> => {
    await waitsIn(client, jobId, 'search');
    await client.signal(jobId, 'hurry');
    await waitsIn(client, jobId, 'stop');
  };
  const first = await ask('starts');
  await decide(first);
  await ask('is passed on');
  await client.signal(first, 'stop');
  await client.watch(first).result;
  await decide(await ask('stays unread'));
  await worker.stop();
}

/** Leaves a restarted job that has ended with an unread signal and message, and without a step after its child has failed. */
async function leaveUnread({ client, endpoint, namespace }: Administrator): Promise<void> {
  const worker = new Worker({ endpoints: endpoint, namespace, name: 'racing', printFailures: false });
  const { jobId } = await client.submit('careless', 'new');
  await client.signal(jobId, 'unused', 'stays');
  await client.send(jobId, 'unread', 'is logged');
  worker.handle('refusing', () => Promise.reject(new NonRetryableError('refused')));
  worker.durable('careless', async (job, step) => {
    if (job.text() === 'new') await step.restart('again');
    await step.call('child', 'refusing', 'c').catch(() => {});
  });
  await worker.start();
  await client.watch(jobId).result;
  await worker.stop();
}

/** Returns a job to its place, and takes it again with the outcome of another one. */
async function useNext(admin: Administrator): Promise<void> {
  const { client, endpoint, namespace } = admin;
  for (const payload of ['completed', 'returned', 'waits']) await client.submit('short', payload);
  const [completed, returned] = (await leaseJobs(admin, 'short', 2)).map(({ jobId, leaseToken }) => ({
    namespace,
    jobId,
    leaseToken,
  }));
  const release = ReleaseJobRequest.fromPartial({ ...returned, reason: 'KEEP_PLACE' });
  await rawCall(endpoint, WorkerServiceService.releaseJob, release, CALL_MS);
  const leaseDuration = { seconds: DAY_MS / 1_000 };
  const next = { namespace, workerName: 'leasing', functions: ['short'], maxJobs: 1, leaseDuration };
  const request = CompleteJobRequest.fromPartial({ ...completed, next });
  const [response] = await rawCall(endpoint, WorkerServiceService.completeJob, request, CALL_MS);
  if (response!.next?.assignments[0]?.jobId !== returned!.jobId)
    throw new Error('`next` has not leased the job that returned to its place');
}
