import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  ClusterServiceService,
  NodeRole,
  RecoverNodeRequest,
  Settings,
} from '../../../../../proto/gen/gearmesh/v1/cluster.js';
import { Consistency, JobState, JobView, Priority } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  Disposition,
  GetJobRequest,
  JobOrder,
  JobServiceService,
  JobSpec,
  ListJobsRequest,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import { ListQueuesRequest, QueueServiceService } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import {
  CompleteJobRequest,
  FailJobRequest,
  LeaseJobsRequest,
  WorkerServiceService,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import { FALLBACK } from '../../../../../src/cluster/state/types.js';
import { toRevision } from '../../../../../src/server/api/common/convert/revision.js';
import { JOB_ID, jobView, OTHER_ID, queueView } from './fake-node.js';
import { Answers, detailsOfStatus, errorOf, type GrpcFixture, startGrpcFixture, unary } from './harness.js';

/** Goal: every unary method passes its request to the node and converts the result. */

let fixture: GrpcFixture;
beforeAll(async () => {
  fixture = await startGrpcFixture();
});
afterAll(() => fixture.stop());

const seconds = (s: number) => ({ seconds: s, nanos: 0 });

test('SubmitJob passes every field to the node', async () => {
  const job = JobSpec.create({
    id: JOB_ID,
    function: 'resize',
    payload: Buffer.from('abc'),
    contentType: 'image/png',
    metadata: { zebra: '1', ant: '2', __proto__x: '3' },
    priority: Priority.HIGH,
    delay: { seconds: 1, nanos: 1 },
    uniqueKey: 'u',
    retry: { maxAttempts: 3, multiplier: 1.5, jitter: 0 },
    runTimeout: seconds(9),
    startDeadline: { seconds: 1_800_000_000, nanos: 999_999_999 },
    resultRetention: seconds(0),
    traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`,
  });
  const result = await unary(fixture.job, JobServiceService.submitJob, { namespace: 'ns', job });
  expect(result).toMatchObject({
    jobId: JOB_ID,
    disposition: Disposition.CREATED,
    state: JobState.QUEUED,
    revision: toRevision(100),
    serverTime: { seconds: 1_700_000_000, nanos: 500_000_000 },
  });
  expect(fixture.node.calls.at(-1)).toEqual(['submit', 'ns', 1, false]);
  expect(fixture.node.submitted.at(-1)![0]).toEqual({
    id: JOB_ID,
    function: 'resize',
    payload: Buffer.from('abc'),
    payloadBlob: null,
    contentType: 'image/png',
    metadata: [
      ['__proto__x', '3'],
      ['ant', '2'],
      ['zebra', '1'],
    ],
    priority: 0,
    runAtWall: 0,
    delayMs: 1_001,
    uniqueKey: 'u',
    retry: {
      maxAttempts: 3,
      initialBackoffMs: 1_000,
      maxBackoffMs: 300_000,
      multiplierPermille: 1_500,
      jitterPermille: 0,
      fallbacks: FALLBACK.initialBackoffMs | FALLBACK.maxBackoffMs,
    },
    runTimeoutMs: 9_000,
    startDeadlineWall: 1_800_000_000_999,
    retentionMs: 0,
    traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`,
    foreground: false,
    seed: 5,
  });
});

test('SubmitJob adds an id if it is missing, and leaves other defaults to the core', async () => {
  const result = await unary(fixture.job, JobServiceService.submitJob, {
    namespace: '',
    job: JobSpec.create({ function: 'f' }),
  });
  expect(result.jobId).toBe(OTHER_ID);
  expect(fixture.node.calls.at(-1)).toEqual(['submit', 'default', 1, false]);
  expect(fixture.node.submitted.at(-1)![0]).toMatchObject({
    priority: 1,
    retry: null,
    retentionMs: -1,
    delayMs: 0,
  });
});

test('SubmitJobs returns results in order, and an invalid job does not affect the others', async () => {
  const jobs = [
    JobSpec.create({ id: JOB_ID, function: 'f' }),
    JobSpec.create({ id: 'short', function: '' }),
    JobSpec.create({ id: OTHER_ID, function: 'g' }),
  ];
  const { results } = await unary(fixture.job, JobServiceService.submitJobs, {
    namespace: '',
    jobs,
    allOrNothing: false,
  });
  expect(results.map(({ jobId }) => jobId)).toEqual([JOB_ID, '', OTHER_ID]);
  expect(detailsOfStatus(results[1]!.error!)).toMatchObject({
    reason: 'INVALID_FIELD',
    fields: ['jobs[1].id', 'jobs[1].function'],
  });
  expect(fixture.node.submitted.at(-1)!.map((spec) => spec.function)).toEqual(['f', 'g']);
});

test('SubmitJobs with all_or_nothing rejects all jobs if one is invalid', async () => {
  const before = fixture.node.submitted.length;
  const jobs = [
    JobSpec.create({ function: 'f' }),
    JobSpec.create({}),
    JobSpec.create({ id: 'x', function: 'f' }),
  ];
  const error = await errorOf(
    unary(fixture.job, JobServiceService.submitJobs, { namespace: '', jobs, allOrNothing: true }),
  );
  expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, fields: ['jobs[1].function', 'jobs[2].id'] });
  expect(fixture.node.submitted).toHaveLength(before);
});

test('GetJob returns the payload only in the full view', async () => {
  fixture.node.job = (id) =>
    jobView({
      id,
      state: 'failed',
      priority: 2,
      token: 77,
      attempt: 1,
      attempts: [
        {
          number: 1,
          worker: 'w',
          node: 'n1',
          startedWall: 1_700_000_000_000,
          endedWall: 0,
          error: { code: 'X', message: 'm', details: Buffer.from('d') },
        },
      ],
      result: Buffer.from('four'),
      retentionMs: 5_000,
    });
  const request = GetJobRequest.create({
    jobId: JOB_ID,
    minRevision: toRevision(55),
    consistency: Consistency.EVENTUAL,
  });
  const basic = await unary(fixture.job, JobServiceService.getJob, request);
  expect(fixture.node.calls.at(-1)).toEqual(['getJob', 'default', JOB_ID, 'eventual', 55]);
  expect(basic).toMatchObject({
    id: JOB_ID,
    state: JobState.FAILED,
    priority: Priority.LOW,
    payloadSize: 7,
    resultSize: 4,
    metadata: { k: 'v' },
    leaseToken: 77,
    gearmanHandle: 'H:test:42',
    revision: toRevision(100),
    resultRetention: seconds(5),
    retry: { multiplier: 2, jitter: 0.2 },
  });
  expect(basic.payload).toHaveLength(0);
  expect(basic.attempts[0]!.error!.details).toHaveLength(0);
  const full = await unary(fixture.job, JobServiceService.getJob, { ...request, view: JobView.FULL });
  expect(String(full.payload)).toBe('payload');
  expect(String(full.result)).toBe('four');
  expect(String(full.attempts[0]!.error!.details)).toBe('d');
});

test('ListJobs continues after the previous page, and rejects the page token of another query', async () => {
  fixture.node.nextSeq = 42;
  const request = ListJobsRequest.create({ function: 'f', states: [JobState.FAILED, JobState.QUEUED] });
  const page = await unary(fixture.job, JobServiceService.listJobs, request);
  expect(page.jobs).toHaveLength(1);
  expect(fixture.node.calls.at(-1)![1]).toMatchObject({
    function: 'f',
    states: ['failed', 'queued'],
    pageSize: 100,
    after: 0,
  });
  const states = [JobState.QUEUED, JobState.FAILED];
  await unary(fixture.job, JobServiceService.listJobs, { ...request, states, pageToken: page.nextPageToken });
  expect(fixture.node.calls.at(-1)![1]).toMatchObject({ after: 42 });
  for (const other of [
    { ...request, function: 'g' },
    { ...request, namespace: 'other' },
    { ...request, states: [] },
    { ...request, uniqueKey: 'u' },
    { ...request, order: JobOrder.NEWEST_FIRST },
  ]) {
    const error = await errorOf(
      unary(fixture.job, JobServiceService.listJobs, { ...other, pageToken: page.nextPageToken }),
    );
    expect(error.fields).toEqual(['page_token']);
  }
  fixture.node.nextSeq = 0;
  expect((await unary(fixture.job, JobServiceService.listJobs, request)).nextPageToken).toBe('');
});

test('ListJobs returns the newest jobs first on request', async () => {
  for (const [order, newestFirst] of [
    [JobOrder.UNSPECIFIED, false],
    [JobOrder.OLDEST_FIRST, false],
    [JobOrder.NEWEST_FIRST, true],
  ] as const) {
    await unary(fixture.job, JobServiceService.listJobs, ListJobsRequest.create({ order }));
    expect(fixture.node.calls.at(-1)![1]).toMatchObject({ newestFirst });
  }
  const request = ListJobsRequest.create({ order: 9 as JobOrder });
  expect((await errorOf(unary(fixture.job, JobServiceService.listJobs, request))).fields).toEqual(['order']);
});

test('ListJobs ends a page of large jobs early, and continues after its last job', async () => {
  const payload = Buffer.alloc(200_000);
  fixture.node.jobs = Array.from({ length: 20 }, (_, i) => jobView({ seq: i + 1, payload }));
  const request = ListJobsRequest.create({ view: JobView.FULL });
  const page = await unary(fixture.job, JobServiceService.listJobs, request);
  expect(page.jobs).toHaveLength(5);
  await unary(fixture.job, JobServiceService.listJobs, { ...request, pageToken: page.nextPageToken });
  expect(fixture.node.calls.at(-1)![1]).toMatchObject({ after: 5 });
});

test('CancelJob, RetryJob and DeleteJob pass their requests to the node', async () => {
  const job = { namespace: 'ns', jobId: JOB_ID };
  const grace = { seconds: 0, nanos: 0 };
  const cancelled = await unary(fixture.job, JobServiceService.cancelJob, {
    ...job,
    reason: 'why',
    grace: undefined,
  });
  expect(cancelled.revision).toBe(toRevision(101));
  expect(fixture.node.calls.at(-1)).toEqual([
    'cancelJob',
    { namespace: 'ns', id: JOB_ID, reason: 'why', graceMs: 30_000 },
  ]);
  await unary(fixture.job, JobServiceService.cancelJob, { ...job, reason: '', grace });
  expect(fixture.node.calls.at(-1)).toEqual([
    'cancelJob',
    { namespace: 'ns', id: JOB_ID, reason: '', graceMs: 0 },
  ]);
  expect((await unary(fixture.job, JobServiceService.retryJob, job)).revision).toBe(toRevision(102));
  expect((await unary(fixture.job, JobServiceService.deleteJob, job)).revision).toBe(toRevision(103));
});

test('the unary methods of WorkerService pass their requests to the node', async () => {
  const leased = await unary(
    fixture.worker,
    WorkerServiceService.leaseJobs,
    LeaseJobsRequest.create({ workerName: 'w', functions: ['f', 'g'], wait: seconds(2), requestId: 'r' }),
  );
  expect(leased.assignments[0]).toMatchObject({
    leaseToken: 11,
    jobId: JOB_ID,
    function: 'resize',
    attempt: 1,
  });
  expect(leased.assignments[0]!.deadline).toEqual(seconds(1_700_000_100));
  expect(fixture.node.calls.at(-1)![1]).toMatchObject({
    namespace: 'default',
    worker: 'w',
    maxJobs: 1,
    waitMs: 2_000,
    durationMs: 60_000,
    requestId: 'r',
    functions: [{ name: 'f' }, { name: 'g' }],
  });

  expect(leased.revision).toBe(toRevision(100));

  const { extensions, revision } = await unary(fixture.worker, WorkerServiceService.extendLeases, {
    leaseTokens: [1, 2],
    leaseDuration: seconds(5),
  });
  expect(revision).toBe(toRevision(110));
  expect(extensions[0]).toMatchObject({ leaseToken: 1, deadline: seconds(1_700_000_009) });
  expect(detailsOfStatus(extensions[1]!.error!).reason).toBe('LEASE_LOST');

  const none = await unary(fixture.worker, WorkerServiceService.extendLeases, {
    leaseTokens: [2],
    leaseDuration: undefined,
  });
  expect(none.revision).toBe('');

  const lease = { namespace: '', jobId: JOB_ID, leaseToken: 11 };
  const completed = await unary(
    fixture.worker,
    WorkerServiceService.completeJob,
    CompleteJobRequest.create({ ...lease, result: Buffer.from('r'), resultContentType: 't', dataCount: 3 }),
  );
  expect(completed.revision).toBe(toRevision(106));
  expect(fixture.node.calls.at(-1)!.slice(1)).toEqual([
    'default',
    JOB_ID,
    {
      kind: 'complete',
      seq: 0,
      token: 11,
      result: Buffer.from('r'),
      resultBlob: null,
      resultContentType: 't',
      dataCount: 3,
    },
  ]);
  await unary(
    fixture.worker,
    WorkerServiceService.failJob,
    FailJobRequest.create({ ...lease, error: { code: 'E' }, retryable: true, retryAfter: seconds(1) }),
  );
  expect(fixture.node.calls.at(-1)![3]).toMatchObject({ kind: 'fail', retryable: true, retryAfterMs: 1_000 });
  await unary(fixture.worker, WorkerServiceService.releaseJob, { ...lease, reason: 'later' });
  expect(fixture.node.calls.at(-1)![3]).toMatchObject({ kind: 'release', reason: 'later' });

  const progress = { numerator: 1, denominator: 2, message: 'half' };
  await unary(fixture.worker, WorkerServiceService.reportProgress, { leaseToken: 11, progress });
  expect(fixture.node.calls.at(-1)).toEqual(['reportProgress', 11, 1, 2, 'half']);
  await unary(fixture.worker, WorkerServiceService.sendData, {
    leaseToken: 11,
    first: 4,
    chunks: [Buffer.from('c')],
  });
  expect(fixture.node.calls.at(-1)).toEqual(['sendData', 11, 4, ['c']]);
});

test('LeaseJobs releases the jobs if the client has disconnected and set no request id', async () => {
  fixture.node.leasing = (signal) => new Promise((given) => signal?.addEventListener('abort', () => given()));
  const before = fixture.node.calls.length;
  for (const requestId of ['r', '']) {
    const asked = fixture.node.calls.length;
    const call = fixture.worker.leaseJobs(
      LeaseJobsRequest.create({ workerName: 'w', functions: ['f'], requestId }),
      () => {},
    );
    await fixture.node.until(() => fixture.node.calls.length > asked);
    call.cancel();
    const last = requestId === '' ? 'settle' : 'leased';
    await fixture.node.until(() => fixture.node.calls.at(-1)?.[0] === last);
  }
  const settled = fixture.node.calls.slice(before).filter(([call]) => call === 'settle');
  expect(settled.map((call) => call.slice(1))).toEqual([
    ['default', JOB_ID, { kind: 'release', seq: 0, token: 11, reason: 'NOT_STARTED' }],
  ]);
  fixture.node.leasing = null;
});

test('CompleteJob with a lost lease is FAILED_PRECONDITION with the reason LEASE_LOST', async () => {
  fixture.node.settleAnswer = { token: 11, revision: 0, error: new GearmeshError('LEASE_LOST') };
  const request = CompleteJobRequest.create({ jobId: JOB_ID, leaseToken: 11 });
  const error = await errorOf(unary(fixture.worker, WorkerServiceService.completeJob, request));
  expect(error).toMatchObject({ code: status.FAILED_PRECONDITION, reason: 'LEASE_LOST', domain: 'gearmesh' });
});

test('ListQueues combines several reads of the node into a large page', async () => {
  fixture.node.queues = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => queueView(name));
  const list = fixture.node.listQueues.bind(fixture.node);
  fixture.node.listQueues = (query, read) => list({ ...query, pageSize: Math.min(query.pageSize, 2) }, read);
  const asked = fixture.node.calls.length;
  const request = ListQueuesRequest.create({ allNamespaces: true, pageSize: 5 });
  const page = await unary(fixture.queue, QueueServiceService.listQueues, request);
  expect(page.queues.map((queue) => queue.function)).toEqual(['a', 'b', 'c', 'd', 'e']);
  // Only the first read is linearizable.
  expect(fixture.node.calls.slice(asked).map(([, , consistency]) => consistency)).toEqual([
    'linearizable',
    'eventual',
    'eventual',
  ]);
  const rest = { ...request, pageToken: page.nextPageToken };
  const last = await unary(fixture.queue, QueueServiceService.listQueues, rest);
  expect(last.queues.map((queue) => queue.function)).toEqual(['f']);
  expect(last.nextPageToken).toBe('');
  fixture.node.listQueues = list;
});

test('the methods of QueueService pass their requests to the node', async () => {
  fixture.node.queues = ['a', 'b', 'c'].map((name) => queueView(name));
  const request = ListQueuesRequest.create({ allNamespaces: true, pageSize: 2 });
  const page = await unary(fixture.queue, QueueServiceService.listQueues, request);
  expect(fixture.node.calls.at(-1)).toEqual(['listQueues', null, 'linearizable', 0]);
  expect(page.queues.map((queue) => queue.function)).toEqual(['a', 'b']);
  expect(page.queues[0]).toMatchObject({ waitingHigh: 1, waitingLow: 3, workers: 10, credits: 11 });
  const rest = await unary(fixture.queue, QueueServiceService.listQueues, {
    ...request,
    pageToken: page.nextPageToken,
  });
  expect(rest.queues.map((queue) => queue.function)).toEqual(['c']);
  expect(rest.nextPageToken).toBe('');
  const misuse = ListQueuesRequest.create({ pageToken: page.nextPageToken });
  expect((await errorOf(unary(fixture.queue, QueueServiceService.listQueues, misuse))).fields).toEqual([
    'page_token',
  ]);

  const queue = { namespace: '', function: 'a' };
  const got = await unary(fixture.queue, QueueServiceService.getQueue, {
    ...queue,
    consistency: Consistency.UNSPECIFIED,
    minRevision: '',
  });
  expect(got).toMatchObject({ function: 'a', oldestWaitingSince: seconds(1_700_000_000) });
  expect((await unary(fixture.queue, QueueServiceService.pauseQueue, queue)).revision).toBe(toRevision(104));
  expect(fixture.node.calls.at(-1)).toEqual(['pauseQueue', { namespace: 'default', fn: 'a' }]);
  await unary(fixture.queue, QueueServiceService.resumeQueue, queue);
  expect(fixture.node.calls.at(-1)).toEqual(['resumeQueue', { namespace: 'default', fn: 'a' }]);
  const purged = await unary(fixture.queue, QueueServiceService.purgeQueue, {
    ...queue,
    states: [JobState.QUEUED],
  });
  expect(purged).toEqual({ revision: toRevision(105), jobs: 17 });
  const limits = { ...queue, jobsMaxHigh: 3, jobsMaxNormal: 2, jobsMaxLow: 0 };
  expect((await unary(fixture.queue, QueueServiceService.setQueueLimits, limits)).revision).toBe(
    toRevision(108),
  );
  expect(fixture.node.calls.at(-1)).toEqual([
    'setQueueLimits',
    { namespace: 'default', fn: 'a', jobsMax: [3, 2, 0] },
  ]);
  expect(await unary(fixture.queue, QueueServiceService.dropQueue, queue)).toEqual({
    revision: toRevision(110),
    jobs: 3,
  });
  expect(fixture.node.calls.at(-1)).toEqual(['dropQueue', { namespace: 'default', fn: 'a' }]);
  const running = unary(fixture.queue, QueueServiceService.purgeQueue, {
    ...queue,
    states: [JobState.RUNNING],
  });
  expect((await errorOf(running)).fields).toEqual(['states']);
});

test('the methods of ClusterService pass their requests to the node', async () => {
  const cluster = await unary(fixture.cluster, ClusterServiceService.getCluster, {
    consistency: Consistency.LINEARIZABLE,
    minRevision: '',
  });
  expect(cluster).toMatchObject({ id: 'cid', name: 'test', leader: 'n1', term: 3, hashDisagreement: '' });
  expect(cluster.nodes[0]).toMatchObject({
    role: NodeRole.LEADER,
    reachable: true,
    up: true,
    stateHash: 'ab',
    stateHashIndex: 8,
    grpcAddress: 'h:1',
  });
  const moved = await unary(fixture.cluster, ClusterServiceService.transferLeadership, { node: 'n2' });
  expect(moved).toEqual({ leader: 'n2', term: 4, revision: toRevision(108) });

  const lines = new Answers(fixture.cluster.replaceNode({ node: 'n3' }));
  expect(await lines.end).toBeNull();
  expect(lines.all).toEqual([
    { line: 'removed n3', revision: '' },
    { line: 'added n3', revision: '' },
    { line: '', revision: toRevision(109) },
  ]);

  const shown = await unary(
    fixture.cluster,
    ClusterServiceService.recoverNode,
    RecoverNodeRequest.fromPartial({
      node: 'n2',
      confirm: false,
    }),
  );
  expect(fixture.node.calls.at(-1)).toEqual(['recoverNode', 'n2', false]);
  expect(shown).toEqual({
    node: 'n2',
    tokensDropped: false,
    jobs: 1_204,
    asOf: { seconds: 1_767_323_045, nanos: 0 },
    logIndex: 5_012,
    lostLogEntries: 12,
    lostJobsMax: 256,
    lostSchedulesMax: 0,
    summary: '1,204 jobs as of 2026-01-02T03:04:05Z (log entry 5,012)',
    losses: ['at least 12 later log entries would be lost'],
    clusterId: '',
    revision: '',
    grpcAddress: 'n1:7730',
    others: ['n2', 'n3'],
  });
  const recovered = await unary(
    fixture.cluster,
    ClusterServiceService.recoverNode,
    RecoverNodeRequest.fromPartial({
      node: 'n2',
      confirm: true,
    }),
  );
  expect(recovered).toMatchObject({ clusterId: 'c2', revision: toRevision(110) });
  const unnamed = unary(
    fixture.cluster,
    ClusterServiceService.recoverNode,
    RecoverNodeRequest.fromPartial({ node: '', confirm: true }),
  );
  expect((await errorOf(unnamed)).fields).toEqual(['node']);

  const { settings } = await unary(fixture.cluster, ClusterServiceService.getSettings, {
    consistency: Consistency.EVENTUAL,
    minRevision: toRevision(107),
  });
  expect(fixture.node.calls.at(-1)).toEqual(['readSettings', 'eventual', 107]);
  expect(Object.values(settings!)).not.toContain(undefined);
  expect(settings).toMatchObject({ multiplier: 2, jitter: 0.2, ackTimeout: seconds(5), jobsMax: 20_000_000 });
  const changes = Settings.create({ jitter: 0, sessionGrace: seconds(2), jobsMax: 9 });
  const { revision } = await unary(fixture.cluster, ClusterServiceService.changeSettings, {
    settings: changes,
  });
  expect(revision).toBe(toRevision(107));
  expect(fixture.node.calls.at(-1)).toEqual([
    'changeSettings',
    { jitterPermille: 0, sessionGraceMs: 2_000, jobsMax: 9 },
  ]);
  const wrong = Settings.create({ multiplier: 0.5, dedupeWindow: seconds(30), maxAttempts: 0 });
  expect(
    (await errorOf(unary(fixture.cluster, ClusterServiceService.changeSettings, { settings: wrong }))).fields,
  ).toEqual(['settings.max_attempts', 'settings.multiplier', 'settings.dedupe_window_min']);
  const nothing = unary(fixture.cluster, ClusterServiceService.changeSettings, {
    settings: Settings.create({}),
  });
  expect((await errorOf(nothing)).fields).toEqual(['settings']);
});

// This test reads the counts of the calls that the tests above have made.
test('each call is counted once with its status', () => {
  expect(fixture.counted).toContain('SubmitJob OK');
  expect(fixture.counted).toContain('CompleteJob FAILED_PRECONDITION');
  expect(fixture.counted).toContain('error LEASE_LOST');
  expect(fixture.counted.filter((line) => line.startsWith('TransferLeadership'))).toEqual([
    'TransferLeadership OK',
  ]);
  expect(fixture.counted.filter((line) => line.startsWith('ReplaceNode'))).toEqual(['ReplaceNode OK']);
});
