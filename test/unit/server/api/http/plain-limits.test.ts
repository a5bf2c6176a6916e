/** Goal: slow clients, many clients and a silent cluster occupy the plain HTTP API only up to its limits. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { BulkRequest, BulkStep } from '../../../../../src/cluster/node/contract/bulk.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { Caller } from '../../../../../src/server/access/types.js';
import { PlainApi } from '../../../../../src/server/api/http/v1/index.js';
import type { PlainLimits } from '../../../../../src/server/api/http/v1/limits.js';
import { defaultIntake, Intake } from '../../../../../src/shared/base/intake/intake.js';
import { SILENT_LOG } from '../../../../../src/shared/base/log.js';
import { systemClock } from '../../../../../src/shared/base/time/system-clock.js';
import { DEFAULT_TRANSIT_PLAN } from '../../../../../src/shared/base/transit/plan.js';
import { Transit } from '../../../../../src/shared/base/transit/transit.js';
import { systemRandom } from '../../../../../src/shared/common/random.js';
import { BlockedIntake } from '../../../../support/blocked-intake.js';
import { answerOf, PlainHttp } from '../../../../support/plain-http.js';
import { assignment, FakeNode, JOB_ID } from '../grpc/fake-node.js';

async function start(
  { receiving = 1 << 24, ...limits }: Partial<PlainLimits> & { receiving?: number },
  idleMs = 0,
  intake = defaultIntake(),
) {
  const transit = new Transit(systemClock, { ...DEFAULT_TRANSIT_PLAN, receiving });
  const node = new FakeNode();
  const caller = { api: node, may: () => true, describe: () => ({ principal: 'p' }) } as unknown as Caller;
  const access = { caller: () => caller, isExhausted: () => false };
  const api = new PlainApi({
    intake,
    access,
    clock: systemClock,
    log: SILENT_LOG,
    limits,
    transit,
  });
  const server = createServer((request, response) => void api.handle(request, response)).setTimeout(idleMs);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { node, api, port, http: new PlainHttp(`http://127.0.0.1:${port}`) };
}

it('too many waiting calls get 429 before their job is submitted, and other calls are served', async () => {
  const { node, http } = await start({ waitingCallsMax: 1 });
  const first = http.open('POST run/f').end();
  await node.until(() => node.watchers.length === 1);
  expect(await http.call('POST run/f')).toMatchObject({ status: 429, headers: { 'retry-after': '1' } });
  expect(node.submitted).toHaveLength(1);
  expect((await http.call('POST submit/f')).status).toBe(201);
  first.destroy();
  await expect.poll(() => node.watchesClosed, { timeout: 30_000 }).toBe(1);
  expect((await http.call('POST run/f?wait=1ms')).status).toBe(409);
});

it('the waiting calls of a namespace leave a reserve for its workers and for other namespaces', async () => {
  const { node, http } = await start({ waitingCallsMax: 16 });
  const waiting = Array.from({ length: 16 }, () => http.open('POST run/f').end());
  await node.until(() => node.watchers.length === 16);
  expect((await http.call('POST run/f')).status).toBe(429);
  expect((await http.call('POST run/f?namespace=shop&wait=1ms')).status).toBe(409);
  expect((await http.call('POST lease?function=f&wait=1ms')).status).toBeLessThan(300);
  for (const call of waiting) call.destroy();
});

it('bodies share a limited amount of memory until they are submitted, and wait for it', async () => {
  const { node, http } = await start({ receiving: 400_000 });
  const { submitAnswer } = node;
  let [pending, peak] = [0, 0];
  node.submitAnswer = async (specs) => {
    peak = Math.max(peak, ++pending);
    await new Promise((resolve) => setTimeout(resolve, 20));
    pending--;
    return submitAnswer(specs);
  };
  const calls = Array.from({ length: 20 }, () => http.call('POST submit/f', 'x'.repeat(200_000)));
  expect((await Promise.all(calls)).map(({ status }) => status)).toEqual(Array(20).fill(201));
  // On a busy machine, some bodies are slow and leave their room to others.
  expect(peak).toBeLessThanOrEqual(6);
});

it('a body waits for its room at a fit node, and gets 429 at another', async () => {
  const { node, http } = await start({ receiving: 100_000, clusterMs: 200 });
  const body = 'x'.repeat(200_000);
  // The first call keeps its room until it is in doubt.
  const { submitAnswer } = node;
  node.submitAnswer = () => new Promise(() => {});
  const first = http.call('POST submit/f', body);
  await node.until(() => node.submitted.length === 1);
  node.submitAnswer = submitAnswer;
  node.isFit = false;
  expect((await http.call('POST submit/f', body)).status).toBe(429);
  node.isFit = true;
  expect((await http.call('POST submit/f', body)).status).toBe(201);
  expect((await first).status).toBe(409);
});

it('a slow body keeps only the memory that it has filled', async () => {
  const { node, http } = await start({ receiving: 100_000 });
  const slow = Array.from({ length: 5 }, () => http.open('POST submit/f', { 'Content-Length': '90000' }));
  for (const request of slow) request.write('x');
  for (let i = 0; i < 5; i++) expect((await http.call('POST submit/f', 'y'.repeat(90_000))).status).toBe(201);
  const answers = await Promise.all(slow.map((request) => answerOf(request.end('x'.repeat(89_999)))));
  expect(answers.map(({ status }) => status)).toEqual(Array(5).fill(201));
  expect(node.submitted).toHaveLength(10);
});

it('a body that trickles ends with 499', async () => {
  const { node, http } = await start({ clientMs: 100 });
  const request = http.open('POST submit/f');
  const timer = setInterval(() => request.write('x'), 20);
  onTestFinished(() => clearInterval(timer));
  expect(await answerOf(request)).toMatchObject({ status: 499, headers: { connection: 'close' } });
  expect(node.submitted).toEqual([]);
});

it('a submission that may have been applied gets 409 with its id, never 503', async () => {
  const { node, http } = await start({ clusterMs: 20 });
  const unknown = { status: 409, json: { reason: 'OUTCOME_UNKNOWN', id: node.newJobId() } };
  node.submitAnswer = () => new Promise(() => {});
  expect(await http.call('POST submit/f')).toMatchObject(unknown);
  node.submitAnswer = () => Promise.reject(new GearmeshError('NO_LEADER', { outcome: 'UNKNOWN' }));
  expect(await http.call('POST submit/f')).toMatchObject(unknown);
  node.submitAnswer = () => Promise.reject(new GearmeshError('NO_LEADER'));
  expect(await http.call('POST submit/f')).toMatchObject({ status: 503, headers: { 'retry-after': '1' } });
});

it('a bulk change that fails after its first step gets 409 with its count, never 503', async () => {
  const { node, http } = await start({});
  const first = { asOf: { lastJob: 9, index: 9 }, after: 3, deferred: [], skipped: 0, revision: 10 };
  Object.assign(node, {
    async changeJobs({ position }: BulkRequest): Promise<BulkStep> {
      if (position !== null) throw new GearmeshError('NO_LEADER');
      return { ...first, changed: 3, isDone: false };
    },
  });
  expect(await http.call('POST bulk/retry?key=k')).toMatchObject({
    status: 409,
    json: { outcome: 'UNKNOWN', message: expect.stringContaining('at least 3 jobs were changed') },
  });
  expect((await http.call('POST bulk/retry?key=k&dry-run=true')).status).toBe(503);
});

it('a granted lease whose payload cannot be read gets 409, never 503', async () => {
  const { node, http } = await start({});
  const leased = assignment(11);
  const payloadBlob = { id: 'a'.repeat(32), size: 9, digest: new Uint8Array(32) };
  node.leaseJobs = async () => [{ ...leased, job: { ...leased.job, payloadBlob } }];
  node.readBlob = () => {
    throw new GearmeshError('SHUTTING_DOWN');
  };
  expect(await http.call('POST lease?function=f&once=r')).toMatchObject({
    status: 409,
    json: { outcome: 'UNKNOWN' },
  });
});

it('a wait may be longer than the idle timeout of the server', async () => {
  const { http } = await start({}, 1_000);
  expect((await http.call('POST run/f?wait=1200ms')).status).toBe(409);
});

it('a connection with too many pipelined calls is closed', async () => {
  const { port, node } = await start({ callsPerConnectionMax: 2 });
  const socket = connect(port, '127.0.0.1').resume();
  socket.write('POST /v1/run/f?wait=5m HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(5));
  await once(socket, 'close');
  expect(node.submitted.length).toBeLessThanOrEqual(2);
});

it('close answers waiting and new calls with 503', async () => {
  const { node, api, http } = await start({});
  const waiting = http.call(`GET jobs/${node.newJobId()}?wait=5m`);
  await node.until(() => node.watchers.length === 1);
  api.close();
  for (const answer of [await waiting, await http.call('POST submit/f')]) {
    expect(answer).toMatchObject({ status: 503, json: { reason: 'SHUTTING_DOWN' } });
  }
});

it('rule: caller has left - a request that waits for a turn does no work after its client has left or the node has stopped', async () => {
  const intake = new BlockedIntake();
  const { node, api, port } = await start({}, 0, intake);
  const submit = (signal?: AbortSignal) =>
    fetch(`http://127.0.0.1:${port}/v1/submit/f`, { method: 'POST', body: 'x', signal }).then(
      ({ status }) => status,
      () => 0,
    );
  const leaving = new AbortController();
  const statuses = [submit(leaving.signal), submit()];
  await expect.poll(() => intake.lane.size).toBe(2);
  leaving.abort();
  await expect.poll(() => intake.lane.size).toBe(1);
  intake.begin();
  expect(await Promise.all(statuses)).toEqual([0, 201]);
  const last = submit();
  await expect.poll(() => intake.lane.size).toBe(1);
  api.close();
  expect([await last, node.submitted.length, [...intake.clients]]).toEqual([503, 1, ['127.0.0.1 p']]);
});

it('a request that the intake rejects gets 503, and does no work', async () => {
  const { node, http } = await start({}, 0, Object.assign(new BlockedIntake(), { isDiverting: true }));
  expect(await http.call('POST submit/f', 'x')).toMatchObject({
    status: 503,
    json: { outcome: 'NOT_APPLIED' },
  });
  expect(node.submitted).toEqual([]);
});

it.each([
  ['without a body', 21, `GET jobs/${JOB_ID}`, undefined],
  ['with a long head', 9, `GET jobs/${JOB_ID}?${'x'.repeat(12_000)}`, undefined],
  ['with a body', 8, 'POST submit/f', 'x'],
])('the room for waiting requests %s holds %i of them', async (_, count, line, body) => {
  const neverEndsTurn = Object.create(systemClock, { defer: { value: () => {} } });
  const intake = new Intake(neverEndsTurn, systemRandom, 190 << 10);
  intake.node = { ...intake.node, lacksCpu: true };
  const { api, http } = await start({}, 0, intake);
  let rejected = 0;
  const calls = Array.from({ length: 25 }, () => http.call(line, body).then(() => rejected++));
  await expect.poll(() => intake.waiting + rejected, { timeout: 30_000 }).toBe(25);
  expect(intake.waiting).toBe(count);
  api.close();
  await Promise.all(calls);
});

it('many outcomes finish work like a single one, and do not wait behind submissions', async () => {
  const intake = new BlockedIntake();
  const admits = vi.spyOn(intake, 'admits');
  const { http } = await start({}, 0, intake);
  http.open('POST submit/f').end();
  await expect.poll(() => intake.lane.size).toBe(1);
  expect((await http.call(`POST jobs/${JOB_ID}/done?lease=7`)).status).toBe(204);
  expect(
    (await http.call('POST outcomes', JSON.stringify([{ id: JOB_ID, lease: 7, kind: 'done' }]))).status,
  ).toBe(200);
  expect(admits.mock.calls.flat()).toEqual(['starting', 'finishing', 'finishing']);
});

it('many outcomes get one error if the node fails, which is in doubt once one of them is applied', async () => {
  const { node, http } = await start({});
  const settle = vi.spyOn(node, 'settle');
  const report = () =>
    http.call('POST outcomes', JSON.stringify([7, 8].map((lease) => ({ id: JOB_ID, lease, kind: 'done' }))));
  settle.mockRejectedValue(new GearmeshError('NO_LEADER'));
  expect(await report()).toMatchObject({ status: 503, json: { outcome: 'NOT_APPLIED' } });
  settle.mockResolvedValueOnce({ token: 7, revision: 1, error: null });
  expect(await report()).toMatchObject({ status: 409, json: { outcome: 'UNKNOWN' } });
});
