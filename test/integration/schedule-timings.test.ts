/** Goal: on real nodes, ScheduleService keeps its promises across the loss of the leader, and names invalid fields. */
import type { MethodDefinition } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { JobView } from '../../proto/gen/gearmesh/v1/common.js';
import { Disposition } from '../../proto/gen/gearmesh/v1/job.js';
import {
  BackfillScheduleRequest,
  CreateScheduleRequest,
  Fold,
  Gap,
  GetScheduleRequest,
  Overlap,
  PauseScheduleRequest,
  PreviewScheduleRequest,
  ScheduleServiceService as service,
  TriggerScheduleRequest,
  UpdateScheduleRequest,
} from '../../proto/gen/gearmesh/v1/schedule.js';
import { Client, type DeclaredSchedule } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { toTimestamp } from '../../src/server/api/common/convert/time.js';
import { systemRandom } from '../../src/shared/common/random.js';
import { UlidSource } from '../../src/shared/common/ulid.js';
import { rawCall } from '../support/raw.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const ids = new UlidSource(systemRandom);
let cluster: RealCluster;

beforeAll(async () => {
  cluster = await RealCluster.start();
});
afterAll(() => cluster.remove());

/** Returns a function that calls the method at a running node. */
function caller<Fields, Request, Response>(
  method: MethodDefinition<Request, Response>,
  build: (fields: Fields) => Request,
): (fields: Fields) => Promise<Response> {
  return async (fields) =>
    (await rawCall(cluster.nodes.find((node) => node.running)!.grpc, method, build(fields), WAIT_MS))[0]!;
}

const create = caller(service.createSchedule, CreateScheduleRequest.create);
const get = caller(service.getSchedule, GetScheduleRequest.create);
const update = caller(service.updateSchedule, UpdateScheduleRequest.create);
const pause = caller(service.pauseSchedule, PauseScheduleRequest.create);
const resume = caller(service.resumeSchedule, PauseScheduleRequest.create);
const trigger = caller(service.triggerSchedule, TriggerScheduleRequest.create);
const backfill = caller(service.backfillSchedule, BackfillScheduleRequest.create);
const preview = caller(service.previewSchedule, PreviewScheduleRequest.create);
const seconds = (count: number): { seconds: number; nanos: number } => ({ seconds: count, nanos: 0 });

it.each([
  [{ cron: '0 25 * * *' }, 'timing.cron: hour, character 3'],
  [{ cron: '' }, 'timing.cron: is required'],
  [{ every: seconds(5) }, 'timing.every: cannot be combined'],
  [{ cron: '', every: seconds(0) }, 'timing.every: must be from 1000'],
  [{ timeZone: 'Europe/Berln' }, 'timing.time_zone: "Europe/Berln" is not a known time zone'],
  [{ timeZone: 'BST' }, 'timing.time_zone: "BST" is not a known time zone'],
  [{ timeZone: '+01:00' }, 'timing.time_zone: must be an IANA name'],
  [{ overlap: 4 as Overlap }, 'timing.overlap: is not a known policy'],
  [{ catchUpMax: 1_001 }, 'timing.catch_up_max: must be from 0 to 1000'],
  [{ startAt: seconds(9), endAt: seconds(8) }, 'timing.end_at: is before start_at'],
  [{ endAt: seconds(8) }, 'timing: has no future time'],
  [{ cron: '30 2 * MAR 0L', timeZone: 'Europe/Berlin', gap: Gap.SKIP }, 'timing: has no future time'],
])('rejects the timing %j', async (timing, message) => {
  await expect(create({ timing: { cron: '@daily', ...timing }, job: { function: 'f' } })).rejects.toThrow(
    message,
  );
});

it('stores every field of a timing, and compares it when the unique key exists', async () => {
  const timing = {
    cron: '0 9 LW * *',
    timeZone: 'Asia/Kathmandu',
    gap: Gap.SKIP,
    fold: Fold.BOTH,
    jitter: seconds(60),
    startAt: seconds(5),
    endAt: seconds(9e9),
    overlap: Overlap.SKIP,
    catchUpMax: 0,
    catchUpWindow: seconds(600),
  };
  const job = { function: 'payroll', uniqueKey: 'u', key: 'acme' };
  const { scheduleId } = await create({ timing, job, paused: true });
  expect(await get({ scheduleId })).toMatchObject({
    timing,
    job,
    paused: true,
    nextAt: undefined,
    calendar: undefined,
  });
  expect(await create({ timing, job })).toMatchObject({ scheduleId, disposition: Disposition.COALESCED });
  await expect(create({ timing: { ...timing, catchUpMax: 2 }, job: { ...job, key: 'b' } })).rejects.toThrow(
    'differs in timing.catch_up_max, job.key',
  );
  await expect(create({ timing, job, calendar: { hour: '5' } })).rejects.toThrow(
    'calendar: cannot be combined',
  );
  await resume({ scheduleId });
  expect((await get({ scheduleId })).nextAt).toBeDefined();
  expect((await preview({ scheduleId })).times[0]!.localTime).toMatch(/T09:00:00\+05:45$/);
});

it('previews local times across a change of the clocks', async () => {
  const { times } = await preview({
    timing: { cron: '30 2 * * *', timeZone: 'America/New_York' },
    count: 370,
  });
  expect(new Set(times.map(({ localTime }) => localTime.slice(11)))).toEqual(
    new Set(['02:30:00-05:00', '03:00:00-04:00', '02:30:00-04:00']),
  );
  for (const { localTime, nominalAt } of times) expect(toTimestamp(Date.parse(localTime))).toEqual(nominalAt);
  await expect(preview({})).rejects.toThrow('exactly one of timing and schedule_id');
});

it('backfills and updates a schedule with a calendar', async () => {
  const { scheduleId } = await create({
    calendar: { minute: '0' },
    job: { function: 'hourly' },
    paused: true,
  });
  const end = Date.now() - 60_000;
  const period = { startAt: toTimestamp(end - 86_400_000 + 1), endAt: toTimestamp(end) };
  expect((await backfill({ scheduleId, ...period })).count).toBe(24);
  await until(WAIT_MS, async () => (await get({ scheduleId })).fired === 24);
  await expect(backfill({ scheduleId, startAt: seconds(1) })).rejects.toThrow(
    'start_at: is more than 3650 days ago',
  );
  await expect(update({ scheduleId, job: { function: 'other' } })).rejects.toThrow(
    'job.function: cannot be changed',
  );
  const job = { function: 'hourly', payload: Buffer.from('new') };
  await update({
    scheduleId,
    job,
    timing: { cron: '@every 90s', timeZone: 'Asia/Tokyo' },
    expectedVersion: 1,
  });
  expect(await get({ scheduleId, view: JobView.FULL })).toMatchObject({
    job,
    timing: { every: seconds(90) },
    version: 2,
  });
  await expect(update({ scheduleId, job, expectedVersion: 1 })).rejects.toThrow(
    'does not have the expected version',
  );
});

function connect(endpoints = cluster.endpoints): Client {
  const client = new Client({ endpoints, order: 'listed', timeoutMs: WAIT_MS });
  onTestFinished(() => client.close());
  return client;
}

const DAILY = { name: 'a', function: 'f', cron: '@daily' };
const many = (count: number, more = {}): DeclaredSchedule[] =>
  Array.from({ length: count }, (_, i) => ({ ...DAILY, name: `n${i}`, ...more }));

it.each<[string, readonly object[]]>([
  ['schedules: is empty', []],
  ['schedule "a": name: occurs twice', [DAILY, DAILY]],
  ['schedules[0].tz: unknown field: did you mean timeZone?', [{ ...DAILY, tz: 'UTC' }]],
  ['schedule "a": timing.time_zone: "Europe/Berln"', [...many(1), { ...DAILY, timeZone: 'Europe/Berln' }]],
  ['schedule "n1": job.unique_key: is also that of an earlier', many(2, { uniqueKey: 'u' })],
  ['has 1001 entries, and the limit is 1000', many(1_001)],
  ['and the limit is 524288', many(3, { payload: 'x'.repeat(200_000) })],
])('rejects a set: %s', async (message, schedules) => {
  await expect(connect().schedules.apply('bad', schedules as DeclaredSchedule[])).rejects.toThrow(message);
});

it('applies and removes a set of the largest size', async () => {
  const { schedules } = connect();
  const largest = many(1_000, { payload: 'x'.repeat(335), timeZone: 'Europe/Berlin', paused: true });
  expect((await schedules.apply('large', largest)).created).toHaveLength(1_000);
  const names: string[] = [];
  for await (const { name } of schedules.list({ set: 'large', pageSize: 300 })) names.push(name);
  expect(names).toEqual(largest.map(({ name }) => name));
  expect((await schedules.apply('large', [], { allowEmpty: true })).removed).toEqual(names);
});

it('the command line and the HTTP API name the place of a mistake that the cluster finds', async () => {
  const body = JSON.stringify({ set: 's', schedules: [{ ...DAILY, zone: 'Europe/Berln' }] }, null, 2);
  const environment = { GEARMESH_ENDPOINT: cluster.endpoints.join() };
  expect(await gearmesh(['schedules', 'apply', '-'], { environment, stdin: body })).toMatchObject({
    code: 2,
    err: expect.stringContaining('stdin:8: schedules[0].zone: "Europe/Berln" is not a known time zone'),
  });
  const post = async (text: string): Promise<unknown> =>
    (
      await fetch(`http://${cluster.nodes[0]!.http}/v1/schedules/apply`, { method: 'POST', body: text })
    ).json();
  expect(await post(body)).toMatchObject({ fields: [{ field: 'schedules[0].zone' }] });
  expect(await post(body.slice(0, -1))).toMatchObject({ fields: [{ field: 'body' }] });
  expect(await post('{"set": "s", "schedules": []}')).toMatchObject({ fields: [{ field: 'schedules' }] });
});

it('ten instances apply a set while the leader is killed, and each second gets one job', async () => {
  const { endpoints } = cluster;
  const clients = Array.from({ length: 10 }, (_, i) =>
    connect([...endpoints.slice(i % 3), ...endpoints.slice(0, i % 3)]),
  );
  const client = clients[0]!;
  const applyAll = (catchUpMax: number) =>
    Promise.all(
      clients.map(({ schedules }) =>
        schedules.apply('app', [
          { name: 'beat', function: 'beat', everyMs: 1_000, jitterMs: 900, catchUpMax },
          DAILY,
        ]),
      ),
    );
  const first = await applyAll(1_000);
  expect(first.flatMap(({ created }) => created)).toEqual(['beat', 'a']);
  const { beat = '', a = '' } = first[0]!.ids;
  const { revision } = await client.schedules.pause(a);
  const fired = async (): Promise<number> => (await get({ scheduleId: beat })).fired;
  await until(WAIT_MS, async () => (await fired()) > 0);
  const leader = await cluster.leader();
  const [second] = await Promise.all([applyAll(999), leader.end('SIGKILL')]);
  for (const { ids, created, removed } of second)
    expect([ids, created, removed]).toEqual([{ beat, a }, [], []]);
  leader.start();
  await cluster.ready();
  const before = await fired();
  await until(WAIT_MS, async () => (await fired()) > before);
  expect(await get({ scheduleId: a })).toMatchObject({ paused: true, revision, version: 1 });
  expect(await get({ scheduleId: beat })).toMatchObject({ set: 'app', name: 'beat', version: 2, missed: 0 });
  await client.schedules.apply('app', [DAILY]);
  const times: number[] = [];
  for await (const job of client.list({ function: 'beat' })) times.push(Number(job.nominalAt));
  expect(times.sort()).toEqual(times.map((_, i) => times[0]! + i * 1_000));
});

it('guarantee 9: gives each second one job while the leader is killed, and the worker receives the nominal times', async () => {
  const nominalOf = new Map<string, number>();
  const worker = new Worker({ endpoints: cluster.endpoints });
  worker.handle('tick', (job) => void nominalOf.set(job.id, Number(job.nominalAt)));
  await worker.start();
  try {
    const timing = { cron: '* * * * * *', timeZone: 'Australia/Lord_Howe', catchUpMax: 1_000 };
    const { scheduleId } = await create({ timing, job: { function: 'tick' } });
    const request = { scheduleId, requestId: ids.next(Date.now()) };
    const { jobId } = await trigger(request);
    await until(WAIT_MS, () => nominalOf.size >= 2);
    const leader = await cluster.leader();
    await leader.end('SIGKILL');
    const killedAt = Date.now();
    await until(WAIT_MS, () => Math.max(...nominalOf.values()) > killedAt + 1_000);
    expect(await trigger(request)).toMatchObject({ jobId, disposition: Disposition.SAME_ID });
    await pause({ scheduleId });
    const { fired, missed } = await get({ scheduleId });
    leader.start();
    await until(WAIT_MS, () => nominalOf.size === fired);
    expect([nominalOf.delete(jobId), missed]).toEqual([true, 0]);
    const times = [...nominalOf.values()].sort((a, b) => a - b);
    expect(times).toEqual(times.map((_, i) => times[0]! + i * 1_000));
  } finally {
    await worker.stop({ timeoutMs: 0 });
  }
  await cluster.ready();
  await cluster.agreedHash();
});
