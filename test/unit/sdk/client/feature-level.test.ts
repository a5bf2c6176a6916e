/** Goal: a node of an older release, which ignores unknown fields, never receives a key, a rule or a timing. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ListJobsResponse } from '../../../../proto/gen/gearmesh/v1/job.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { accepted, refusal, ScriptedNode } from './scripted-node.js';

const OLDER = {
  reason: 'WRONG_STATE',
  outcome: 'NOT_APPLIED',
  message: expect.stringContaining('older release'),
};
const key = 'acme';
let node: ScriptedNode;
let client: Client;

beforeEach(async () => {
  node = await ScriptedNode.start();
  client = new Client({ endpoints: node.address });
  for (const method of ['listKeys', 'listGroups', 'createGroup', 'setQueueFlow', 'pauseSchedule']) {
    node.unary.set(method, () => {
      throw {
        code: status.UNIMPLEMENTED,
        message: `The server does not implement the method ${method}`,
        details: [],
      };
    });
  }
  node.unary.set('listJobs', () => ListJobsResponse.create({ jobs: [{ id: 'of another key' }] }));
});

afterEach(async () => {
  await client.close();
  node.kill();
});

function upgrade(): void {
  node.unary.set('listKeys', () => {
    throw refusal(status.NOT_FOUND, 'NOT_FOUND');
  });
}

test.each<[string, () => Promise<unknown>]>([
  ['a submission with a key', () => client.submit('f', '', { key })],
  ['a foreground job with a key', () => client.run('f', '', { key }).result],
  [
    'a large job with a key',
    () =>
      Promise.all([
        client.submit('f', new Uint8Array(1 << 20), { key }),
        node.uploads.next().then((upload) => upload.take()),
      ]),
  ],
  [
    'a whole list with one key',
    () => client.submitMany([{ function: 'f' }, { function: 'f', key }], { allOrNothing: true }),
  ],
  ['a debounced job', () => client.submit('f', '', { debounce: { key, ms: 1 } })],
  ['a foreground member', () => client.run('f', '', { groupId: 'g' }).result],
  [
    'a large successor',
    () =>
      Promise.all([
        client.submit('f', new Uint8Array(1 << 20), { after: { groupId: 'g' } }),
        node.uploads.next().then((upload) => upload.take()),
      ]),
  ],
  ['a group', () => client.groups.create()],
  ['a list by group', () => client.list({ groupId: 'g' }).next()],
  ['a timing', () => client.schedules.create({ cron: '@daily' }, 'f')],
  ['a calendar with a key', () => client.schedules.create({ hour: 1 }, 'f', '', { key })],
  ['a paused calendar', () => client.schedules.create({ hour: 1 }, 'f', '', { paused: true })],
  ['a pause', () => client.schedules.pause('id')],
  ['a limit', () => client.queues.limit('f', { all: { running: 1 }, low: 1 })],
  ['a list by key', () => client.list({ key }).next()],
  ['a list by schedule', () => client.list({ scheduleId: 'id' }).next()],
])('%s fails at an older node', async (_, call) => {
  await expect(call()).rejects.toMatchObject(OLDER);
  expect(node.calls).toHaveLength(1);
  expect(node.runs.size).toBe(0);
});

test('jobs without a key pass an older node, and after its upgrade all jobs pass in order with one check', async () => {
  const submitAll = (): Promise<PromiseSettledResult<unknown>[]> =>
    Promise.allSettled([key, undefined, key].map((key, i) => client.submit('f', `${i}`, { key })));
  const before = submitAll();
  const stream = await node.submits.next();
  const received = async (): Promise<string> => {
    const frame = await stream.frames.next();
    stream.send(accepted(frame));
    return frame.jobs.map(({ payload }) => Buffer.from(payload)).join();
  };
  expect(await received()).toBe('1');
  expect(await before).toMatchObject([{ reason: OLDER }, { status: 'fulfilled' }, { reason: OLDER }]);
  upgrade();
  for (let round = 0; round < 2; round++)
    expect((await Promise.all([received(), submitAll()]))[0]).toBe('0,1,2');
  expect(node.calls).toEqual(['listKeys', 'listKeys']);
});

test('deadline and signal end the wait for an unanswered check', async () => {
  node.unary.delete('listKeys');
  for (const [reason, options] of [
    ['TIMED_OUT', () => ({ key, timeoutMs: 50 })],
    ['ABORTED', () => ({ key, signal: AbortSignal.timeout(50) })],
  ] as const) {
    await expect(client.submit('f', '', options())).rejects.toMatchObject({ reason, outcome: 'NOT_APPLIED' });
    await expect(client.run('f', '', options()).result).rejects.toMatchObject({
      reason,
      outcome: 'NOT_APPLIED',
    });
  }
});
