import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { JobView, Priority, RetryPolicy } from '../../../../../proto/gen/gearmesh/v1/common.js';
import { Disposition, JobSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import {
  Calendar,
  CreateScheduleRequest,
  GetScheduleRequest,
  ListSchedulesRequest,
  ScheduleServiceService,
} from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import { toRevision } from '../../../../../src/server/api/common/convert/revision.js';
import { formatCalendar } from '../../../../../src/shared/base/time/calendar.js';
import { JOB_ID, OTHER_ID, scheduleView } from './fake-node.js';
import { errorOf, type GrpcFixture, startGrpcFixture, unary } from './harness.js';

/** Goal: ScheduleService passes requests to the node, converts the results, and names invalid fields. */
let fixture: GrpcFixture;
beforeAll(async () => {
  fixture = await startGrpcFixture();
});
afterAll(() => fixture.stop());

const RETRY = {
  maxAttempts: 5,
  initialBackoffMs: 1_000,
  maxBackoffMs: 300_000,
  multiplierPermille: 1_500,
  jitterPermille: 200,
};
const seconds = (s: number, nanos = 0) => ({ seconds: s, nanos });
const { createSchedule, getSchedule, listSchedules, deleteSchedule } = ScheduleServiceService;

test('CreateSchedule passes every field to the node', async () => {
  const job = JobSpec.create({
    function: 'report',
    payload: Buffer.from('abc'),
    contentType: 'text/plain',
    metadata: { b: '2', a: '1' },
    priority: Priority.LOW,
    uniqueKey: 'daily',
    retry: { maxAttempts: 3 },
    runTimeout: seconds(5),
    resultRetention: seconds(0),
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
  });
  const calendar = { minute: '30', hour: ' 6 ', dayOfMonth: '*', month: '', dayOfWeek: '4' };
  const made = await unary(fixture.schedule, createSchedule, {
    namespace: 'ns',
    scheduleId: JOB_ID,
    calendar,
    job,
    timing: undefined,
    paused: false,
  });
  expect(fixture.node.calls.at(-1)).toMatchObject([
    'createSchedule',
    { namespace: 'ns', spec: { job: { function: 'report' } } },
  ]);
  const spec = fixture.node.scheduled.at(-1)!;
  expect(spec.job).toMatchObject({
    id: JOB_ID,
    function: 'report',
    contentType: 'text/plain',
    metadata: [
      ['a', '1'],
      ['b', '2'],
    ],
    priority: 2,
    uniqueKey: 'daily',
    runAtWall: 0,
    delayMs: 0,
    runTimeoutMs: 5_000,
    startDeadlineWall: 0,
    retentionMs: 0,
    foreground: false,
    seed: 5,
  });
  expect(spec.job.retry!.maxAttempts).toBe(3);
  expect(String(spec.job.payload)).toBe('abc');
  expect(formatCalendar(spec.calendar)).toEqual({ ...calendar, hour: '6', month: '*' });
  expect(made).toEqual({
    scheduleId: JOB_ID,
    disposition: Disposition.CREATED,
    gearmanHandle: 'H:test:43',
    revision: toRevision(108),
  });
});

test('CreateSchedule without id and calendar gets an id from the node and runs every minute', async () => {
  fixture.node.scheduleAnswer = async () => ({ id: JOB_ID, seq: 7, disposition: 'created', revision: 9 });
  const request = CreateScheduleRequest.create({ job: JobSpec.create({ function: 'f' }) });
  const made = await unary(fixture.schedule, createSchedule, request);
  expect(fixture.node.calls.at(-1)).toMatchObject([
    'createSchedule',
    { namespace: 'default', spec: { job: { function: 'f' } } },
  ]);
  const { job, calendar } = fixture.node.scheduled.at(-1)!;
  expect(job).toMatchObject({ id: OTHER_ID, retry: null, retentionMs: -1 });
  expect(Object.values(formatCalendar(calendar))).toEqual(['*', '*', '*', '*', '*']);
  expect(made).toMatchObject({ scheduleId: JOB_ID, disposition: Disposition.CREATED });
});

test('CreateSchedule with an existing unique key returns the existing schedule, or fails if the schedules differ', async () => {
  const existing = scheduleView({ id: OTHER_ID, retry: { ...RETRY, maxAttempts: 3 } });
  fixture.node.scheduleViews = [existing];
  fixture.node.scheduleAnswer = async () => ({
    id: OTHER_ID,
    seq: 43,
    disposition: 'coalesced',
    revision: 9,
  });
  const job = JobSpec.create({
    function: existing.function,
    payload: existing.payload,
    contentType: existing.contentType,
    metadata: Object.fromEntries(existing.metadata),
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203339-01',
    priority: Priority.LOW,
    uniqueKey: existing.uniqueKey,
    // The fields that are not set are not compared: their defaults may have changed.
    retry: { maxAttempts: 3 },
    runTimeout: seconds(1, 500e6),
  });
  const calendar = Calendar.create({ minute: '30', hour: '6', dayOfMonth: '1' });
  const ask = (change: Partial<JobSpec>, when: Partial<Calendar> = {}) => {
    const request = { job: { ...job, ...change }, calendar: { ...calendar, ...when } };
    return unary(fixture.schedule, createSchedule, CreateScheduleRequest.create(request));
  };
  expect(await ask({})).toMatchObject({ scheduleId: OTHER_ID, disposition: Disposition.COALESCED });
  for (const [change, when, field] of [
    [{}, { hour: '7' }, 'calendar.hour'],
    [{}, { dayOfWeek: 'mon' }, 'calendar.day_of_week'],
    [{ payload: Buffer.from('other') }, {}, 'job.payload'],
    [{ retry: RetryPolicy.create({ maxAttempts: 4 }) }, {}, 'job.retry'],
    [{ retry: RetryPolicy.create() }, {}, 'job.retry'],
    [{ metadata: { host: 'another one' } }, {}, 'job.metadata'],
    [{ retry: undefined }, {}, 'job.retry'],
    [{ priority: Priority.HIGH }, {}, 'job.priority'],
  ] as const) {
    const error = await errorOf(ask(change, when));
    expect(error).toMatchObject({ reason: 'ID_REUSED', metadata: { scheduleId: OTHER_ID } });
    await expect(ask(change, when)).rejects.toThrow(`differs in ${field}: delete it first`);
  }
  // The same applies to the id of a schedule, until the schedule is updated.
  fixture.node.scheduleAnswer = async () => ({ id: OTHER_ID, seq: 43, disposition: 'same-id', revision: 9 });
  const retry = RetryPolicy.create({ maxAttempts: 3, multiplier: 9 });
  await expect(ask({ retry })).rejects.toThrow('differs in job.retry');
  fixture.node.scheduleViews = [{ ...existing, version: 2 }];
  expect(await ask({ retry })).toMatchObject({ disposition: Disposition.SAME_ID });
  vi.spyOn(fixture.node, 'getSchedule').mockRejectedValueOnce(new GearmeshError('SHUTTING_DOWN'));
  expect(await errorOf(ask({ retry }))).toMatchObject({ reason: 'OUTCOME_UNKNOWN' });
  fixture.node.scheduleViews = [scheduleView()];
});

test('CreateSchedule accepts the name of a day of the week', async () => {
  fixture.node.scheduleAnswer = async ({ job: { id } }) => ({
    id,
    seq: 7,
    disposition: 'created',
    revision: 9,
  });
  const job = JobSpec.create({ function: 'f' });
  for (const [dayOfWeek, shown] of [
    ['mon', '0'],
    [' Sun ', '6'],
    ['1', '1'],
  ] as const) {
    await unary(
      fixture.schedule,
      createSchedule,
      CreateScheduleRequest.create({ calendar: { dayOfWeek }, job }),
    );
    expect(formatCalendar(fixture.node.scheduled.at(-1)!.calendar).dayOfWeek).toBe(shown);
  }
});

test.each([
  [
    { calendar: Calendar.create({ minute: '60', dayOfWeek: '-1' }) },
    ['calendar.minute', 'calendar.day_of_week'],
  ],
  [{ calendar: Calendar.create({ hour: '24', month: '0' }) }, ['calendar.hour', 'calendar.month']],
  [{ calendar: Calendar.create({ dayOfMonth: '31', month: '2' }) }, ['calendar.day_of_month']],
  [{ scheduleId: 'no ulid' }, ['schedule_id']],
  [{ namespace: 'a\nb' }, ['namespace']],
  [{ job: undefined }, ['job']],
  [{ job: JobSpec.create({ function: '' }) }, ['job.function']],
  [{ job: JobSpec.create({ function: 'f', id: JOB_ID }) }, ['job.id']],
  [
    { job: JobSpec.create({ function: 'f', runAt: seconds(1), startDeadline: seconds(1) }) },
    ['job.run_at', 'job.start_deadline'],
  ],
  [{ job: JobSpec.create({ function: 'f', delay: seconds(1) }) }, ['job.delay']],
])('CreateSchedule with %o is rejected with the fields %j', async (wrong, fields) => {
  const request = CreateScheduleRequest.create({ job: JobSpec.create({ function: 'f' }), ...wrong });
  const before = fixture.node.scheduled.length;
  const error = await errorOf(unary(fixture.schedule, createSchedule, { ...request, ...wrong }));
  expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, reason: 'INVALID_FIELD', fields });
  expect(fixture.node.scheduled).toHaveLength(before);
});

test('CreateSchedule returns errors of the cluster, and rejects a payload that is too large', async () => {
  const request = CreateScheduleRequest.create({ job: JobSpec.create({ function: 'f' }) });
  fixture.node.scheduleAnswer = async () => {
    throw new GearmeshError('LIMIT_REACHED', { metadata: { limit: 'limits.schedules-max', value: '1' } });
  };
  expect(await errorOf(unary(fixture.schedule, createSchedule, request))).toMatchObject({
    code: status.RESOURCE_EXHAUSTED,
    reason: 'LIMIT_REACHED',
    metadata: { limit: 'limits.schedules-max' },
  });
  const payload = Buffer.alloc(fixture.node.settingsNow.payloadBytesMax + 1);
  const large = CreateScheduleRequest.create({ job: JobSpec.create({ function: 'f', payload }) });
  expect(await errorOf(unary(fixture.schedule, createSchedule, large))).toMatchObject({
    reason: 'PAYLOAD_TOO_LARGE',
    fields: ['job.payload'],
  });
});

test('GetSchedule returns all fields, but includes the payload only in the full view', async () => {
  const request = GetScheduleRequest.create({ scheduleId: OTHER_ID, minRevision: toRevision(5) });
  const basic = await unary(fixture.schedule, getSchedule, request);
  expect(fixture.node.calls.at(-1)).toEqual(['getSchedule', 'default', OTHER_ID, 'linearizable', 5]);
  expect(basic).toMatchObject({
    id: OTHER_ID,
    namespace: 'default',
    calendar: { minute: '30', hour: '6', dayOfMonth: '1', month: '*', dayOfWeek: '*' },
    payloadSize: 7,
    createdAt: seconds(1_700_000_000, 123e6),
    nextAt: seconds(1_701_412_200),
    fired: 3,
    coalesced: 2,
    skipped: 1,
    skippedBy: 'limits.jobs-per-function-max',
    gearmanHandle: 'H:test:43',
    revision: toRevision(100),
  });
  expect(basic.lastAt).toBeUndefined();
  expect(basic.job).toMatchObject({
    id: '',
    function: 'resize',
    contentType: 'text/plain',
    metadata: { k: 'v' },
    priority: Priority.LOW,
    uniqueKey: 'u',
    runTimeout: seconds(1, 500e6),
  });
  expect([basic.job!.payload.length, basic.job!.retry, basic.job!.resultRetention]).toEqual([
    0,
    undefined,
    undefined,
  ]);
  const full = await unary(fixture.schedule, getSchedule, { ...request, view: JobView.FULL });
  expect(String(full.job!.payload)).toBe('payload');
  const wrong = GetScheduleRequest.create({ view: 9 as JobView, minRevision: '?' });
  expect((await errorOf(unary(fixture.schedule, getSchedule, wrong))).fields).toEqual([
    'schedule_id',
    'view',
    'min_revision',
  ]);
});

test('ListSchedules continues after the previous page, and rejects the page token of another query', async () => {
  fixture.node.nextSchedule = 43;
  const request = ListSchedulesRequest.create({ allNamespaces: true });
  const page = await unary(fixture.schedule, listSchedules, request);
  expect(page.schedules).toHaveLength(1);
  expect(fixture.node.calls.at(-1)![1]).toMatchObject({ namespace: null, pageSize: 100, after: 0 });
  await unary(fixture.schedule, listSchedules, { ...request, pageToken: page.nextPageToken });
  expect(fixture.node.calls.at(-1)![1]).toMatchObject({ after: 43 });
  const other = ListSchedulesRequest.create({ pageToken: page.nextPageToken, pageSize: 1_001 });
  expect((await errorOf(unary(fixture.schedule, listSchedules, other))).fields).toEqual([
    'page_size',
    'page_token',
  ]);
  const both = ListSchedulesRequest.create({ allNamespaces: true, namespace: 'ns' });
  expect((await errorOf(unary(fixture.schedule, listSchedules, both))).fields).toEqual(['namespace']);
  fixture.node.nextSchedule = 0;
  expect((await unary(fixture.schedule, listSchedules, request)).nextPageToken).toBe('');
  const payload = Buffer.alloc(200_000);
  fixture.node.scheduleViews = Array.from({ length: 20 }, (_, i) => scheduleView({ seq: i + 1, payload }));
  const large = await unary(fixture.schedule, listSchedules, { ...request, view: JobView.FULL });
  expect(large.schedules).toHaveLength(5);
  await unary(fixture.schedule, listSchedules, { ...request, pageToken: large.nextPageToken });
  expect(fixture.node.calls.at(-1)![1]).toMatchObject({ after: 5 });
});

test('DeleteSchedule passes the id to the node', async () => {
  const done = await unary(fixture.schedule, deleteSchedule, { namespace: 'ns', scheduleId: JOB_ID });
  expect(done.revision).toBe(toRevision(109));
  expect(fixture.node.calls.at(-1)).toEqual(['deleteSchedule', { reach: null, namespace: 'ns', id: JOB_ID }]);
  const none = unary(fixture.schedule, deleteSchedule, { namespace: '', scheduleId: '' });
  expect((await errorOf(none)).fields).toEqual(['schedule_id']);
});
