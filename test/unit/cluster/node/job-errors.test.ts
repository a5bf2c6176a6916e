import { expect, it } from 'vitest';
import { SimFixture } from './sim-fixture.js';

it('a rejected change names the job and the reason', async () => {
  const fixture = await SimFixture.started(11);
  const node = fixture.follower.node!;
  const id = await fixture.submit(fixture.follower, { function: 'report' });
  const job = { namespace: 'default', id };
  const cancel = { ...job, reason: '', graceMs: 0 };
  const update = { ...job, ifRevision: 0, priority: undefined, runAtWall: undefined, delayMs: 0 };
  const rejects = (change: Promise<unknown>, text: string, code = 'WRONG_STATE') =>
    expect(fixture.settled(change)).rejects.toMatchObject({
      code,
      outcome: 'NOT_APPLIED',
      message: expect.stringContaining(`${id} ${text}`),
    });
  await rejects(node.change('retryJob', job, {}), 'cannot be retried: its state must be failed');
  await rejects(node.change('deleteJob', job, {}), 'cannot be deleted before it has ended');
  await rejects(node.change('acknowledgeJob', job, {}), 'cannot be acknowledged');
  await rejects(node.change('updateJob', { ...update, ifRevision: 1 }, {}), 'has changed since it was read');
  await fixture.settled(node.change('cancelJob', cancel, {}));
  await rejects(node.change('updateJob', update, {}), 'cannot be changed');
  await fixture.settled(node.change('deleteJob', job, {}));
  await rejects(node.change('deleteJob', job, {}), 'not found', 'NOT_FOUND');
  await rejects(node.change('deleteSchedule', job, {}), 'not found', 'NOT_FOUND');
});

it('after an eviction, NOT_FOUND names the limit in reads and changes', async () => {
  const fixture = await SimFixture.started(12, { settings: { retainedJobsMax: 0 } });
  const node = fixture.follower.node!;
  const id = await fixture.submit(fixture.follower, { function: 'report' });
  const job = { namespace: 'default', id };
  await fixture.settled(node.change('cancelJob', { ...job, reason: '', graceMs: 0 }, {}));
  const message = expect.stringMatching(`^job ${id} not found; .* limits.retained-jobs-max$`);
  const calls = [
    () => node.getJob('default', id, { consistency: 'linearizable', minRevision: 0 }),
    () => node.change('retryJob', job, {}),
  ];
  for (const call of calls)
    await expect(fixture.settled<unknown>(call())).rejects.toMatchObject({ code: 'NOT_FOUND', message });
});

it('a duplicate within the window of a deleted job gets the id of that job', async () => {
  const fixture = await SimFixture.started(13, {
    nodes: 1,
    settings: { retainedJobsMax: 0, dedupeWindowMs: 60_000 },
  });
  const { leader } = fixture;
  const unique = { waiting: false, replace: false, maxDelayMs: 0, windowMs: 3_600_000, fromEnd: false };
  const fields = {
    uniqueKey: 'u',
    relations: { groupId: '', after: [], unique, readable: null, writable: null },
  };
  const { session, got } = await fixture.worker(leader, 1);
  const jobId = await fixture.submit(leader, fields);
  await fixture.until(() => got.length === 1);
  const done = {
    kind: 'complete',
    result: Buffer.alloc(0),
    resultBlob: null,
    resultContentType: '',
    dataCount: 0,
  } as const;
  await fixture.settled(session.settle([{ ...done, jobId, token: got[0]!.token }], 1));
  leader.setClock(1_800_000);
  await fixture.submit(leader, { function: 'other' });
  await fixture.until(() => fixture.core(leader).endedJob(1) === null, 120_000);
  expect(await fixture.submit(leader, fields)).toBe(jobId);
});
