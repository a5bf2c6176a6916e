/** Goal: a caller may reuse its buffers and objects once a call has returned, or the SDK has asked for the next chunk. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Schedule, type UpdateScheduleRequest } from '../../../../proto/gen/gearmesh/v1/schedule.js';
import { Client, encodePayload } from '../../../../src/sdk/client/index.js';
import { accepted, ScriptedNode } from './scripted-node.js';

let node: ScriptedNode;
let client: Client;

beforeEach(async () => {
  node = await ScriptedNode.start();
  client = new Client({ endpoints: node.address });
});

afterEach(async () => {
  await client.close();
  node.kill();
});

test('submit, submitMany and run take payload and metadata at the call', async () => {
  const [payload, metadata] = [Buffer.from('a'), { v: 'a' }];
  client.run('f', payload, { metadata });
  const all = [
    client.submit('f', payload, { metadata }),
    client.submitMany([{ function: 'f', payload, metadata }]),
  ];
  payload.fill('b');
  metadata.v = 'b';
  const stream = await node.submits.next();
  const frame = await stream.frames.next();
  stream.send(accepted(frame));
  expect(frame.jobs.map((job) => `${job.payload}${job.metadata.v}`)).toEqual(['aa', 'aa', 'aa']);
  await Promise.all(all);
});

test.each([1_000, 65_536, 128 << 10, 300_000])(
  'an upload takes chunks of %i bytes before it asks for more',
  async (size) => {
    const buffer = Buffer.alloc(size);
    const chunks = Array.from({ length: Math.ceil(700_000 / size) }, (_, i) => Buffer.alloc(size, i));
    client.run('f', async function* () {
      for (const chunk of chunks) yield buffer.fill(chunk);
    });
    expect((await (await node.uploads.next()).whole).equals(Buffer.concat(chunks))).toBe(true);
  },
);

test('an upload takes its bytes at the call', async () => {
  const payload = Buffer.alloc(300_000, 'a');
  client.run('f', payload);
  payload.fill('b');
  expect((await (await node.uploads.next()).whole).includes('b')).toBe(false);
});

test('schedules.update takes its changes before it reads the schedule', async () => {
  let sent: UpdateScheduleRequest | undefined;
  node.unary.set('getSchedule', () => Schedule.create({ job: { function: 'f' } }));
  node.unary.set('updateSchedule', (request: UpdateScheduleRequest) => {
    sent = request;
    return { revision: 'r', version: 1 };
  });
  const changes = {
    payload: Buffer.from('a'),
    job: { metadata: { v: 'a' } },
    timing: { cron: '@daily', endAt: new Date(1_000) },
  };
  const done = client.schedules.update('s', changes);
  changes.payload.fill('b');
  changes.job.metadata.v = 'b';
  changes.timing.endAt.setTime(2_000);
  await done;
  expect(sent).toMatchObject({
    job: { payload: Buffer.from('a'), metadata: { v: 'a' } },
    timing: { endAt: { seconds: 1 } },
  });
});

test('an ArrayBuffer and a DataView are bytes, not JSON', () => {
  const { buffer } = Uint8Array.of(1, 2, 3);
  expect([...encodePayload(buffer).bytes, ...encodePayload(new DataView(buffer, 1, 1)).bytes]).toEqual([
    1, 2, 3, 2,
  ]);
});
