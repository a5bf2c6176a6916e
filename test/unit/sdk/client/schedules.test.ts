/** `client.schedules`: requests, answers, and the effect of a wrong clock. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { JobView, Priority } from '../../../../proto/gen/gearmesh/v1/common.js';
import { Disposition } from '../../../../proto/gen/gearmesh/v1/job.js';
import {
  type CreateScheduleRequest,
  type CreateScheduleResponse,
  type DeleteScheduleRequest,
  type GetScheduleRequest,
  type ListSchedulesRequest,
  Schedule,
} from '../../../../proto/gen/gearmesh/v1/schedule.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { noLeader, refusal, ScriptedNode } from './scripted-node.js';

useSteadyTime();

let a: ScriptedNode;
let b: ScriptedNode;
let client: Client;
let requests: CreateScheduleRequest[];

beforeEach(async () => {
  [a, b] = await Promise.all([ScriptedNode.start(), ScriptedNode.start()]);
  client = new Client({ endpoints: `${a.address}, ${b.address}`, order: 'listed', namespace: 'team' });
  requests = [];
});

afterEach(async () => {
  a.kill();
  b.kill();
  await client.close();
});

const ULID = /^[0-9A-HJKMNP-TV-Z]{26}$/;
const created = (request: CreateScheduleRequest): CreateScheduleResponse => {
  requests.push(request);
  return {
    scheduleId: request.scheduleId || 'of the server',
    disposition: Disposition.CREATED,
    gearmanHandle: 'H:test:1',
    revision: 'r',
  };
};

test('create accepts numbers and strings in the calendar', async () => {
  a.unary.set('createSchedule', created);
  const options = { uniqueKey: 'daily', priority: 'low', runTimeoutMs: 1_500 } as const;
  const result = await client.schedules.create({ minute: 30, hour: '6' }, 'report', { of: 'today' }, options);
  expect(requests[0]).toMatchObject({
    namespace: 'team',
    scheduleId: expect.stringMatching(ULID),
    calendar: { minute: '30', hour: '6', dayOfMonth: '', month: '', dayOfWeek: '' },
    job: {
      id: '',
      function: 'report',
      contentType: 'application/json',
      uniqueKey: 'daily',
      priority: Priority.LOW,
      runTimeout: { seconds: 1, nanos: 500e6 },
    },
  });
  expect(String(requests[0]!.job!.payload)).toBe('{"of":"today"}');
  expect(result).toEqual({
    scheduleId: requests[0]!.scheduleId,
    disposition: 'created',
    gearmanHandle: 'H:test:1',
    revision: 'r',
  });
});

test('create is retried at another node with the same id', async () => {
  a.unary.set('createSchedule', (request: CreateScheduleRequest) => {
    requests.push(request);
    throw noLeader();
  });
  b.unary.set('createSchedule', created);
  await client.schedules.create({}, 'f');
  expect(requests).toHaveLength(2);
  expect(requests[1]).toEqual(requests[0]);
});

test.each(['ID_IN_FUTURE', 'ID_TOO_OLD'])(
  'create lets the server choose the id if the clock is wrong (%s)',
  async (why) => {
    a.unary.set('createSchedule', (request: CreateScheduleRequest) => {
      if (request.scheduleId === '') return created(request);
      throw refusal(status.FAILED_PRECONDITION, why, { metadata: { outcome: 'UNKNOWN' } });
    });
    expect((await client.schedules.create({}, 'f')).scheduleId).toBe('of the server');
    const id = '01ARZ3NDEKTSV4RRFFQ69G5FAV';
    await expect(client.schedules.create({}, 'f', '', { id })).rejects.toMatchObject({ reason: why });
  },
);

test('create reports the id of the schedule that may exist after a timeout', async () => {
  const late = client.schedules.create({}, 'f', 'x', { timeoutMs: 100 });
  await expect(late).rejects.toMatchObject({
    outcome: 'UNKNOWN',
    metadata: { scheduleId: expect.stringMatching(ULID) },
  });
});

test('create accepts only names as days of the week, because numbers differ from cron', async () => {
  a.unary.set('createSchedule', created);
  for (const day of ['mon', 'Sunday', ' * ', '']) await client.schedules.create({ dayOfWeek: day }, 'f');
  expect(requests.map((request) => request.calendar!.dayOfWeek)).toEqual(['0', '6', '*', '']);
  for (const [day, advice] of [
    [1, "1 is 'mon' in cron and 'tue' in Gearmesh: write the name of the day"],
    ['0', "0 is 'sun' in cron and 'mon' in Gearmesh: write the name of the day"],
    [7, "write 'sun'"],
    ['monday-ish', 'must be mon, tue, wed, thu, fri, sat, sun'],
  ] as const) {
    await expect(client.schedules.create({ dayOfWeek: day }, 'f')).rejects.toMatchObject({
      reason: 'INVALID_FIELD',
      message: expect.stringContaining(advice),
      violations: [{ field: 'calendar.day_of_week' }],
    });
  }
  expect(requests).toHaveLength(4);
});

test('create reports invalid fields', async () => {
  a.unary.set('createSchedule', () => {
    throw refusal(status.INVALID_ARGUMENT, 'INVALID_FIELD', {
      fields: { 'calendar.hour': 'must be from 0 to 23' },
    });
  });
  await expect(client.schedules.create({ hour: 24 }, 'f')).rejects.toMatchObject({
    reason: 'INVALID_FIELD',
    violations: [{ field: 'calendar.hour' }],
  });
  const priority = 'highest' as 'high';
  await expect(client.schedules.create({}, 'f', 'x', { priority })).rejects.toMatchObject({
    reason: 'INVALID_FIELD',
  });
});

const schedule = (more: Partial<Schedule> = {}): Schedule =>
  Schedule.fromPartial({
    id: 's',
    namespace: 'team',
    calendar: { minute: '1', hour: '*', dayOfMonth: '*', month: '*', dayOfWeek: '0' },
    job: { function: 'f', priority: Priority.HIGH, payload: Buffer.from('p'), retry: { maxAttempts: 2 } },
    payloadSize: 1,
    nextAt: { seconds: 60, nanos: 0 },
    fired: 3,
    skipped: 1,
    skippedBy: 'limits.jobs-max',
    ...more,
  });

test('get returns enum fields as strings', async () => {
  const requests: GetScheduleRequest[] = [];
  a.unary.set('getSchedule', (request: GetScheduleRequest) => {
    requests.push(request);
    return schedule();
  });
  const found = await client.schedules.get('s', { view: 'full', consistency: 'eventual' });
  expect(requests[0]).toMatchObject({
    namespace: 'team',
    scheduleId: 's',
    view: JobView.FULL,
    consistency: 2,
  });
  expect(found).toMatchObject({
    id: 's',
    function: 'f',
    calendar: { minute: '1', dayOfWeek: '0' },
    priority: 'high',
    retry: { maxAttempts: 2 },
    nextAt: new Date(60_000),
    lastAt: undefined,
    runTimeoutMs: undefined,
    fired: 3,
    skipped: 1,
    skippedBy: 'limits.jobs-max',
  });
  // A later version of the server may omit any field.
  a.unary.set('getSchedule', () => Schedule.create());
  expect(await client.schedules.get('s')).toMatchObject({
    function: '',
    calendar: { minute: '' },
    retry: undefined,
  });
});

test('list fetches pages during the iteration', async () => {
  a.unary.set('listSchedules', ({ pageToken, allNamespaces, namespace, pageSize }: ListSchedulesRequest) => {
    expect([allNamespaces, namespace, pageSize]).toEqual([true, '', 7]);
    if (pageToken === '') return { schedules: [schedule({ id: '1' })], nextPageToken: 't' };
    return { schedules: [schedule({ id: '2' })], nextPageToken: '' };
  });
  const ids: string[] = [];
  for await (const one of client.schedules.list({ allNamespaces: true, pageSize: 7 })) ids.push(one.id);
  expect(ids).toEqual(['1', '2']);
  const first = client.schedules.list({ allNamespaces: true, pageSize: 7 });
  await first.next();
  await first.return();
  expect(a.calls).toHaveLength(3);
});

test('delete sends the id of the schedule', async () => {
  a.unary.set('deleteSchedule', (request: DeleteScheduleRequest) => {
    expect(request).toEqual({ namespace: 'team', scheduleId: 's' });
    return { revision: 'r' };
  });
  expect(await client.schedules.delete('s')).toEqual({ revision: 'r' });
});
