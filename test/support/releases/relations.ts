/** Calls that use the groups, conditions, unique keys and sets of level 5. The resulting state does not change within the next hour. */
import { CompleteJobRequest, WorkerServiceService } from '../../../proto/gen/gearmesh/v1/worker.js';
import type { JobOptions } from '../../../src/sdk/client/index.js';
import { rawCall } from '../raw.js';
import { type Administrator, CALL_MS, DAY_MS } from './features.js';
import { attemptAt } from './repairs.js';

export async function useRelations(admin: Administrator): Promise<void> {
  await useUniqueKeys(admin);
  await useGroups(admin);
  await useSets(admin);
}

async function complete(admin: Administrator, fn: string): Promise<void> {
  const { lease } = await attemptAt(admin, fn);
  const request = CompleteJobRequest.fromPartial({ ...lease, result: Buffer.from('done') });
  await rawCall(admin.endpoint, WorkerServiceService.completeJob, request, CALL_MS);
}

async function useUniqueKeys(admin: Administrator): Promise<void> {
  const twice = async (fn: string, options: JobOptions, between?: () => Promise<unknown>): Promise<void> => {
    await admin.client.submit(fn, 'first', options);
    await between?.();
    await admin.client.submit(fn, 'second', options);
  };
  await twice('debounced', { debounce: { key: 'k', ms: DAY_MS, maxMs: 2 * DAY_MS } });
  await twice('throttle', { throttle: { key: 'k', ms: DAY_MS } });
  await twice('once', { idempotencyKey: 'k' }, () => complete(admin, 'once'));
  await twice('from-end', { uniqueKey: 'k', unique: { windowMs: DAY_MS, fromEnd: true } }, () =>
    complete(admin, 'from-end'),
  );
  await twice('one-more', { uniqueKey: 'k', unique: { scope: 'waiting' } }, () =>
    attemptAt(admin, 'one-more'),
  );
}

/** Leaves groups in each state, and jobs whose conditions are open, met and unmet. */
async function useGroups(admin: Administrator): Promise<void> {
  const { client } = admin;
  const { groups } = client;
  const lasting = { idleTimeoutMs: DAY_MS, retentionMs: 2 * DAY_MS };
  await groups.create({ id: 'open', name: 'größe', keep: true, ...lasting });
  await groups.create({ id: 'nested', parentId: 'open', keep: true, ...lasting });
  await client.submit('kept', 'in a nested group', { groupId: 'nested' });
  await complete(admin, 'kept');
  await groups.close('nested');

  await groups.create({ id: 'failed', failFast: true, ...lasting });
  for (const task of ['fails', 'is cancelled']) await client.submit('fail-fast', task, { groupId: 'failed' });
  for (const on of ['succeeded', 'ended', 'failed'] as const)
    await client.submit('callback', on, { after: { groupId: 'failed', on } });
  await groups.close('failed');
  await (await attemptAt(admin, 'fail-fast')).fail();

  for (const id of ['cancelled', 'deleted']) {
    await groups.create({ id });
    await client.submit('member', id, { groupId: id });
    await groups.cancel(id, { cleanUp: false });
  }
  await groups.delete('deleted');

  const { jobId } = await client.submit('member', 'a predecessor');
  await client.submit('blocked', 'x', { key: 'k', after: [jobId, { groupId: 'open', on: 'ended' }] });
  const flow = client.workflow('flow', { id: 'closed' });
  const parts = flow.map('parts', 'part', ['a', 'b'], { after: flow.job('split', 'split') });
  flow.job('join', 'join', 'x', { after: parts });
  await flow.start();
  await complete(admin, 'split');
}

async function useSets({ client }: Administrator): Promise<void> {
  const timing = {
    cron: '*/5 0-6 * * *',
    timeZone: 'Europe/Berlin',
    startAt: new Date(Date.now() + 30 * DAY_MS),
  };
  const declared = (name: string, payload: string) => ({ name, function: 'declared', payload, ...timing });
  await client.schedules.apply('set', [
    declared('same', 'x'),
    declared('changed', 'x'),
    declared('removed', 'x'),
  ]);
  await client.schedules.apply('set', [declared('same', 'x'), { ...declared('changed', 'y'), paused: true }]);
}
