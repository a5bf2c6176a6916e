/** Goal: a busy node slows Gearman clients down. It holds few of their bodies, rejects none, and a slow sender delays no other. */

import { afterEach, beforeEach, expect, it } from 'vitest';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import { PACKET_TYPE, packet, REQUEST_MAGIC } from '../../../../../src/server/api/gearman/packets.js';
import { jobView } from '../grpc/fake-node.js';
import { created, GatewayFixture } from './gateway-fixture.js';

const BODY = Buffer.alloc(100_000);
/** Room for three such bodies. */
const PLAN = { receiving: 300_000 };

let fixture: GatewayFixture;
/** Answers the pending calls of the node. */
let held: (() => void)[];

beforeEach(async () => {
  fixture = new GatewayFixture({ plan: PLAN });
  held = [];
  fixture.node.submitAnswer = (specs) =>
    new Promise((resolve) => held.push(() => resolve(specs.map(() => created(42)))));
  await fixture.server.listen();
});
afterEach(() => fixture.close());

const jobs = () => fixture.node.submitted.flat();
const open = (length: number) => Promise.all(Array.from({ length }, () => fixture.open()));

/** Answers the submissions a few at a time. */
async function answerAll(total: number, step = 3): Promise<void> {
  for (let answered = 0; answered < total; answered += step) {
    await expect.poll(() => jobs().length).toBe(answered + step);
    for (const answer of held.splice(0)) answer();
  }
}

it('many clients take turns, and a small job passes them', async () => {
  const [small, ...clients] = await open(13);
  for (const client of clients) client.send('SUBMIT_JOB_BG', 'f', '', BODY);
  await expect.poll(() => jobs().length).toBe(3);
  small!.send('SUBMIT_JOB_BG', 'f', '', 'x');
  await expect.poll(() => jobs().map(({ payload }) => payload.length)).toEqual([1e5, 1e5, 1e5, 1]);
  fixture.node.submitted.pop();
  await answerAll(12);
  for (const client of [small!, ...clients]) await client.expect('JOB_CREATED');
});

it('the jobs of one client keep their order', async () => {
  const [client] = await open(1);
  const names = Array.from({ length: 12 }, (_, i) => `f${i}`);
  for (const name of names) client!.send('SUBMIT_JOB_BG', name, '', BODY);
  await answerAll(12);
  expect(jobs().map((job) => job.function)).toEqual(names);
});

it.each(['stalls', 'leaves'])('a client that %s within a body gives its room back', async (how) => {
  const [other, ...slow] = await open(4);
  const start = packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB_BG, ['f', '', BODY]).subarray(0, 100);
  const echo = packet(REQUEST_MAGIC, PACKET_TYPE.ECHO_REQ, ['']);
  for (const client of slow) await client.bytes(Buffer.concat([echo, start])).expect('ECHO_RES');
  other!.send('SUBMIT_JOB_BG', 'f', '', BODY);
  if (how === 'stalls') await fixture.clock.walk(1_000, 100);
  else slow[0]!.end();
  await expect.poll(() => jobs().length).toBe(1);
});

it('rule: transit - failed attempts, for which Gearman has no packet, keep no room from the result', async () => {
  const { node, transit } = fixture;
  const [client] = await open(1);
  client!.send('SUBMIT_JOB', 'f', '', 'x');
  await answerAll(1, 1);
  await client!.expect('JOB_CREATED');
  await node.until(() => node.watchers.length === 1);
  const error = { code: 'E', message: '', details: Buffer.alloc(0), stack: Buffer.alloc(16_000) };
  const attempts = [{ number: 1, worker: '', node: '', startedWall: 0, endedWall: 0, error }];
  for (let i = 0; i < 30; i++) node.watchers[0]!.state('attempt-failed', jobView({ attempts }));
  expect(transit.sending.used).toBe(0);
  node.watchers[0]!.state('ended', jobView({ state: 'succeeded', result: BODY }));
  await client!.expect('WORK_COMPLETE');
});

it('a connection that closes sends a result that waits for room first', async () => {
  const { node, transit } = fixture;
  const [client] = await open(1);
  for (const _ of [1, 2]) client!.send('SUBMIT_JOB', 'f', '', 'x');
  await answerAll(2, 2);
  for (const _ of [1, 2]) await client!.expect('JOB_CREATED');
  await node.until(() => node.watchers.length === 2);
  transit.sending.add('Gearman clients', transit.sending.max);
  node.watchers[0]!.state('ended', jobView({ state: 'succeeded', result: BODY }));
  node.watchers[1]!.failed(new GearmeshError('NO_LEADER'));
  transit.sending.add('Gearman clients', -transit.sending.max);
  transit.sending.grant();
  await client!.expect('WORK_COMPLETE');
  await client!.closed();
});

it('a connection closes if a result that has waited cannot be read again', async () => {
  const { node, transit } = fixture;
  const [client] = await open(1);
  client!.send('SUBMIT_JOB', 'f', '', 'x');
  await answerAll(1, 1);
  await client!.expect('JOB_CREATED');
  await node.until(() => node.watchers.length === 1);
  for (const share of [transit.sending, transit.slow]) share.add('Gearman clients', share.max);
  node.watchers[0]!.state('ended', jobView({ state: 'succeeded', result: BODY }));
  node.getJob = () => Promise.reject(new GearmeshError('NOT_FOUND'));
  transit.sending.add('Gearman clients', -transit.sending.max);
  transit.sending.grant();
  await client!.closed();
  expect(transit.slow.used).toBe(transit.slow.max);
});
