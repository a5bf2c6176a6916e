/**
 * A photo service: every function, option and type of `gearmesh/client` and `gearmesh/worker` in release 0.2.0.
 * Later versions compile and run it as it stands.
 *
 * GEARMESH_ENDPOINT names the nodes of a cluster of three without TLS. ADMIN_TOKEN is its administrator token.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { credentials } from '@grpc/grpc-js';
import {
  AbortedError,
  type Access,
  type AttemptInfo,
  type AuditRecord,
  type BlobInfo,
  type Calendar,
  type CallerInfo,
  type CallOptions,
  type CancelOptions,
  type Change,
  type ChangesOf,
  Client,
  type ClientOptions,
  type Cluster,
  type ClusterInfo,
  type ClusterSettings,
  type CreateTokenOptions,
  decodeJson,
  decodePayload,
  decodeText,
  type EncodedPayload,
  type EndpointOrder,
  encodePayload,
  type FieldViolation,
  type FlowInfo,
  type FlowLimits,
  GearmeshError,
  type GetOptions,
  type GetScheduleOptions,
  type Grant,
  type GrantInfo,
  type HeldInfo,
  type IssuedToken,
  JobCancelledError,
  type JobEnd,
  JobEndedError,
  type JobErrorInfo,
  JobExpiredError,
  JobFailedError,
  type JobInfo,
  type JobInput,
  type JobOptions,
  type JobProgress,
  type JobResult,
  type JobState,
  type JobsMax,
  type JsonValue,
  type KeyChanges,
  type KeyInfo,
  type Limit,
  type ListAuditOptions,
  type ListGrantsOptions,
  type ListKeysOptions,
  type ListOptions,
  type ListQueuesOptions,
  type ListSchedulesOptions,
  type NodeCondition,
  type NodeInfo,
  type Outcome,
  type PayloadInput,
  PayloadLostError,
  type PayloadStream,
  PayloadStreamError,
  type PlaceInLine,
  type PreviewOptions,
  type Priority,
  type QueueInfo,
  type Queues,
  type ReadOptions,
  type Reason,
  type RecoveryInfo,
  type ReplaceOptions,
  type RetryPolicy,
  type Role,
  type RotateTokenOptions,
  type Run,
  type RunEvent,
  type ScheduleChanges,
  type ScheduleInfo,
  type ScheduleOptions,
  type ScheduleResult,
  type ScheduleRunOptions,
  type Schedules,
  type ScheduleTime,
  type SecurityOptions,
  type StatusCode,
  type SubmitManyOptions,
  type SubmitOptions,
  type SubmitResult,
  type Timing,
  type TlsOptions,
  type TlsProblem,
  type TokenInfo,
  type TriggerResult,
  type WatchOptions,
  type Withdrawal,
} from 'gearmesh/client';
import {
  type HandleOptions,
  type Handler,
  type Job,
  JobAbortedError,
  type JobContext,
  type JobReport,
  type LaterOptions,
  NonRetryableError,
  ReleaseJob,
  RetryAfter,
  type Session,
  type SessionReport,
  type StopOptions,
  Worker,
  GearmeshError as WorkerError,
  type WorkerEvents,
  type JsonValue as WorkerJson,
  type WorkerOptions,
  type PayloadInput as WorkerPayload,
  type SecurityOptions as WorkerSecurity,
  type PayloadStream as WorkerStream,
  type TlsOptions as WorkerTls,
} from 'gearmesh/worker';

const endpoints: readonly string[] = (process.env.GEARMESH_ENDPOINT ?? '127.0.0.1:7730').split(',');
const MINUTE = 60_000;
const DAY = 1_440 * MINUTE;
/** Too large for one message. */
const LARGE_BYTES = 600 * 1024;

// --- The worker -------------------------------------------------------------------------------------------------------

const workerOptions: WorkerOptions = {
  endpoints,
  concurrency: 8,
  namespace: 'photos',
  name: 'studio',
  credentials: credentials.createInsecure(),
  order: 'random',
  connectTimeoutMs: 2_000,
  payloadBytesMax: 64 * 1024,
  blockedMsMax: 2 * MINUTE,
  channelOptions: { 'grpc.keepalive_time_ms': MINUTE },
};

interface Photo {
  readonly file: string;
  readonly width: number;
}

const resize: Handler = async (job: Job, ctx: JobContext) => {
  const { file, width } = job.json<Photo>();
  const about: string[] = [
    job.id,
    job.namespace,
    job.function,
    job.contentType,
    job.uniqueKey,
    job.traceparent,
  ];
  assert.ok(about.every((text) => typeof text === 'string'));
  assert.equal(job.payloadSize, job.payload.length);
  const priority: Priority = job.priority;
  const created: Date | undefined = job.createdAt;
  const deadline: Date | undefined = ctx.deadline;
  assert.ok(created !== undefined && (deadline === undefined || deadline > created));
  assert.ok(ctx.leaseToken > 0 && ctx.attempt <= ctx.maxAttempts);
  ctx.progress(1, 2, 'loaded');
  await ctx.data(`${file} `);
  await ctx.data(Uint8Array.of(0x6f, 0x6b));
  ctx.progress(2, 2);
  ctx.resultContentType = 'application/vnd.photo+json';
  const result: WorkerJson = { file, width, priority, album: job.metadata.album ?? 'none' };
  return result;
};

/** Returns the payload, whatever its size. */
function copy(job: Job): WorkerPayload | WorkerStream {
  if (job.payloadSize > 64 * 1024) return job.stream();
  return job.contentType.startsWith('text/') ? job.text() : (job.value() as WorkerPayload);
}

function upload(_: Job, ctx: JobContext): undefined {
  if (ctx.attempt === 1) throw new RetryAfter(10, 'the store is busy', { code: 'BUSY', cause: 'a limit' });
}

function develop(job: Job): never {
  const details = Buffer.from('no negative');
  throw new NonRetryableError(`${job.text()} cannot be developed`, {
    code: 'BAD_FILM',
    details,
    cause: 'light',
  });
}

const reasons: JobAbortedError['kind'][] = [];
/** Runs until the job is aborted, and stores the reason. */
async function render(_: Job, ctx: JobContext): Promise<void> {
  await new Promise((resolve) => ctx.signal.addEventListener('abort', resolve, { once: true }));
  const reason: unknown = ctx.signal.reason;
  if (reason instanceof JobAbortedError) reasons.push(reason.kind);
  throw reason;
}

async function startWorker(reports: JobReport[], sessions: SessionReport[]): Promise<Worker> {
  const worker = new Worker(workerOptions);
  const short: HandleOptions = { concurrency: 1, runTimeoutMs: 100 };
  worker
    .handle('resize', resize, { runTimeoutMs: MINUTE })
    .handle('copy', copy)
    .handle('upload', upload)
    .handle('develop', develop)
    .handle('render', render)
    .handle('preview', render, short);
  const onError = (...[error]: WorkerEvents['error']): void => {
    throw error instanceof WorkerError ? new Error(`the cluster refuses: ${error.reason}`) : error;
  };
  worker.on('error', onError);
  worker.on('job', (report) => reports.push(report));
  worker.on('session', (report) => sessions.push(report));
  await worker.start();
  assert.equal(worker.name, 'studio');
  assert.equal(worker.concurrency, 8);
  return worker;
}

// --- Jobs -------------------------------------------------------------------------------------------------------------

const order: EndpointOrder = 'leader';
const clientOptions: ClientOptions = {
  endpoints,
  namespace: 'photos',
  credentials: credentials.createInsecure(),
  connections: 2,
  callsPerConnection: 100,
  refusedMs: 5_000,
  order,
  timeoutMs: 20_000,
  connectTimeoutMs: 2_000,
  payloadBytesMax: 8 * 1024 * 1024,
  channelOptions: { 'grpc.keepalive_time_ms': MINUTE },
};

/** A ULID: 48 bits of time and 80 random ones, five to a character. */
function ulid(): string {
  const digits = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  let rest = (BigInt(Date.now()) << 80n) | BigInt(`0x${randomBytes(10).toString('hex')}`);
  let text = '';
  for (; text.length < 26; rest >>= 5n) text = digits[Number(rest & 31n)] + text;
  return text;
}

async function inTheBackground(client: Client): Promise<void> {
  assert.equal(client.namespace, 'photos');
  const retry: RetryPolicy = {
    maxAttempts: 3,
    initialBackoffMs: 100,
    maxBackoffMs: 1_000,
    multiplier: 2,
    jitter: 0.5,
  };
  const job: JobOptions = {
    id: ulid(),
    contentType: 'application/json',
    metadata: { album: 'summer' },
    priority: 'high',
    runAt: new Date(Date.now() - 1_000),
    uniqueKey: 'cat.png',
    retry,
    runTimeoutMs: MINUTE,
    startDeadline: new Date(Date.now() + MINUTE),
    resultRetentionMs: 10 * MINUTE,
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
  };
  const call: CallOptions = { signal: new AbortController().signal, timeoutMs: 10_000 };
  const options: SubmitOptions = { ...job, ...call };
  const photo: JsonValue = { file: 'cat.png', width: 200 };
  const done: SubmitResult = await client.submit('resize', photo, options);
  assert.deepEqual([done.jobId, done.disposition], [job.id, 'created']);
  const again = await client.submit('resize', photo, options);
  assert.equal(again.disposition, 'same-id');

  const watching: WatchOptions = { minRevision: done.revision, consistency: 'linearizable' };
  const result: JobResult = await client.watch(done.jobId, watching).result;
  assert.deepEqual(await result.json<Photo & { album: string; priority: string }>(), {
    file: 'cat.png',
    width: 200,
    priority: 'high',
    album: 'summer',
  });
  const full: GetOptions = { view: 'full', minRevision: done.revision };
  checkJob(await client.get(done.jobId, full));

  const states: readonly JobState[] = ['succeeded'];
  const some: ListOptions = { function: 'resize', states, uniqueKey: 'cat.png', pageSize: 10, view: 'basic' };
  const listed: string[] = [];
  for await (const { id } of client.list(some)) listed.push(id);
  assert.deepEqual(listed, [done.jobId]);
  const deleted: Change = await client.delete(done.jobId);
  await assert.rejects(client.get(done.jobId, { minRevision: deleted.revision }), { reason: 'NOT_FOUND' });
}

function checkJob(job: JobInfo): void {
  const state: JobState = job.state;
  assert.deepEqual(
    [state, job.namespace, job.function, job.priority],
    ['succeeded', 'photos', 'resize', 'high'],
  );
  assert.deepEqual([job.attempt, job.leaseToken, job.dataCount, job.cancelRequested], [1, 0, 2, false]);
  assert.deepEqual([job.uniqueKey, job.cancelReason], ['cat.png', '']);
  assert.ok(job.gearmanHandle.startsWith('H:'));
  assert.deepEqual([job.runTimeoutMs, job.resultRetentionMs, job.foreground], [MINUTE, 10 * MINUTE, false]);
  assert.deepEqual({ ...job.metadata }, { album: 'summer' });
  assert.deepEqual(
    [job.retry.maxAttempts, job.retry.initialBackoffMs, job.retry.maxBackoffMs, job.retry.multiplier],
    [3, 100, 1_000, 2],
  );
  assert.equal(job.retry.jitter, 0.5);
  assert.equal(decodeJson<Photo>(job.payload).file, 'cat.png');
  assert.deepEqual([job.payloadSize, job.contentType], [job.payload.length, 'application/json']);
  assert.deepEqual(
    [job.resultSize, job.resultContentType],
    [job.result.length, 'application/vnd.photo+json'],
  );
  assert.ok(job.traceparent.startsWith('00-') && job.revision !== '');
  const times: readonly (Date | undefined)[] = [
    job.createdAt,
    job.startedAt,
    job.finishedAt,
    job.startDeadline,
  ];
  assert.ok(times.every((time) => time instanceof Date));
  assert.ok(job.dueAt === undefined || job.dueAt instanceof Date);
  const progress: JobProgress | undefined = job.progress;
  assert.ok(progress === undefined || progress.numerator <= progress.denominator || progress.message !== '');
  const blobs: readonly (BlobInfo | undefined)[] = [job.payloadBlob, job.resultBlob];
  assert.deepEqual(blobs, [undefined, undefined]);
  const error: JobErrorInfo | undefined = job.error;
  assert.equal(error, undefined);
  for (const attempt of job.attempts) checkAttempt(attempt);
}

function checkAttempt(attempt: AttemptInfo): void {
  assert.ok(attempt.number >= 1 && attempt.worker === 'studio' && attempt.node !== '');
  assert.ok(attempt.startedAt !== undefined && attempt.endedAt !== undefined);
  assert.ok(attempt.error === undefined || `${attempt.error.code}${attempt.error.message}` !== '');
}

async function manyAtOnce(client: Client): Promise<void> {
  const jobs: JobInput[] = ['a', 'b'].map((payload) => ({ function: 'copy', payload, priority: 'low' }));
  const options: SubmitManyOptions = { timeoutMs: 10_000 };
  const mixed: (SubmitResult | GearmeshError)[] = await client.submitMany(
    [...jobs, { function: '' }],
    options,
  );
  const refused = mixed.filter((one) => one instanceof GearmeshError);
  assert.deepEqual([mixed.length, refused.length], [3, 1]);
  const violations: readonly FieldViolation[] = refused[0]!.violations;
  assert.ok(violations.every(({ field, description }) => field !== '' && description !== ''));
  const all: SubmitResult[] = await client.submitMany(jobs, { allOrNothing: true });
  const texts = all.map(async ({ jobId }) => (await client.watch(jobId).result).text());
  assert.deepEqual(await Promise.all(texts), ['a', 'b']);
}

async function inTheForeground(client: Client): Promise<void> {
  const run: Run = client.run('resize', { file: 'dog.png', width: 100 }, { delayMs: 1 });
  const seen = new Set<RunEvent['type']>();
  let data = '';
  for await (const event of run) {
    seen.add(event.type);
    if (event.type === 'accepted') {
      assert.deepEqual([event.jobId, event.disposition, event.attempt <= 1], [run.jobId, 'created', true]);
      const progress: JobProgress | undefined = event.progress;
      assert.ok(progress === undefined && event.state !== 'failed');
    } else if (event.type === 'started') assert.equal(event.worker, 'studio');
    else if (event.type === 'progress') assert.ok(event.numerator <= event.denominator, event.message);
    else if (event.type === 'data') data += event.number === 0 ? decodeText(event.chunk) : '+';
    else if (event.type === 'gap') throw new Error(`chunks ${event.from} to ${event.to} are lost`);
    else if (event.type === 'ended') {
      assert.equal(event.state, 'succeeded', event.error?.message);
      assert.equal(event.dataCount, 2);
    }
  }
  assert.equal(data, 'dog.png +');
  for (const type of ['accepted', 'started', 'progress', 'data', 'ended'] as const)
    assert.ok(seen.has(type), type);
  const result = await run.result;
  assert.deepEqual([result.jobId, result.attempt, result.dataCount], [run.jobId, 1, 2]);
  assert.equal((await result.bytes()).length, result.size);
  assert.deepEqual(await result.value(), decodePayload(await result.bytes(), result.contentType));

  const retried = client.run('upload');
  for await (const event of retried) {
    if (event.type === 'attempt-failed') {
      const retryAt: Date | undefined = event.retryAt;
      assert.deepEqual([event.error.code, event.worker, event.attempt], ['BUSY', 'studio', 1]);
      assert.ok(retryAt === undefined || retryAt instanceof Date);
    } else if (event.type === 'queued') assert.ok(event.attempt >= 1);
  }
  assert.equal((await retried.result).attempt, 2);
}

async function largePayloads(client: Client): Promise<void> {
  const bytes = randomBytes(LARGE_BYTES);
  const pieces: PayloadStream = () => Readable.from([bytes.subarray(0, 100_000), bytes.subarray(100_000)]);
  const result = await client.run('copy', pieces, { resultRetentionMs: MINUTE }).result;
  assert.ok(bytes.equals(await result.bytes()));
  const read = async (stream: AsyncIterable<Uint8Array>): Promise<Buffer> => {
    const chunks: Uint8Array[] = [];
    for await (const chunk of stream) chunks.push(chunk);
    return Buffer.concat(chunks);
  };
  assert.ok(bytes.equals(await read(result.stream())));
  assert.ok(bytes.equals(await read(client.download(result.jobId, 'payload', { timeoutMs: 10_000 }))));
  const blob: BlobInfo | undefined = (await client.get(result.jobId)).payloadBlob;
  assert.deepEqual([blob?.size, blob?.sha256.length, blob?.id === ''], [LARGE_BYTES, 32, false]);

  const input: PayloadInput = 'Grüße';
  const encoded: EncodedPayload = encodePayload(input, 'text/markdown');
  assert.equal(decodePayload(encoded.bytes, encoded.contentType), input);
}

// --- What goes wrong --------------------------------------------------------------------------------------------------

async function errorOf(promise: Promise<unknown>): Promise<GearmeshError> {
  const error = await promise.then(
    () => new Error('no error'),
    (thrown: unknown) => thrown,
  );
  assert.ok(error instanceof GearmeshError, String(error));
  return error;
}

async function endsOfJobs(client: Client): Promise<void> {
  const failed = await errorOf(client.run('develop', 'film').result);
  assert.ok(failed instanceof JobFailedError && failed instanceof JobEndedError);
  const end: JobEnd = failed;
  assert.deepEqual([end.errorCode, end.errorMessage], ['BAD_FILM', 'film cannot be developed']);
  assert.deepEqual([decodeText(end.details), end.attempt], ['no negative', 1]);
  await client.retry(end.jobId);
  assert.equal((await errorOf(client.watch(end.jobId).result)).reason, 'JOB_FAILED');

  const run = client.run('render');
  for await (const event of run) {
    if (event.type === 'started') await run.cancel('the customer left');
    if (event.type === 'cancelling') assert.equal(event.attempt, 1);
  }
  assert.ok((await errorOf(run.result)) instanceof JobCancelledError);
  const slow = await errorOf(
    client.run('preview', 'x', { runTimeoutMs: 100, retry: { maxAttempts: 1 } }).result,
  );
  assert.equal(slow.reason, 'JOB_FAILED');

  const { jobId } = await client.submit('print', 'x', { delayMs: MINUTE });
  const cancelling: CancelOptions = { reason: 'no paper', graceMs: 1_000 };
  await client.cancel(jobId, cancelling);
  assert.equal((await client.get(jobId)).cancelReason, 'no paper');
  const late = client.run('print', 'x', { startDeadline: new Date(Date.now() + 500) });
  assert.ok((await errorOf(late.result)) instanceof JobExpiredError);

  const left = client.run('print', 'x');
  left.close();
  assert.equal((await errorOf(left.result)).reason, 'CLOSED');
}

async function callsThatFail(client: Client): Promise<void> {
  const error = await errorOf(client.get(ulid(), { timeoutMs: 10_000 }));
  const [code, reason, outcome]: [StatusCode, Reason, Outcome] = [error.code, error.reason, error.outcome];
  assert.deepEqual([code, reason, outcome], ['NOT_FOUND', 'NOT_FOUND', 'NOT_APPLIED']);
  assert.deepEqual([error.inDoubt().outcome, error.certain().outcome], ['UNKNOWN', 'NOT_APPLIED']);
  assert.deepEqual([error.retryAfterMs, error.violations], [undefined, []]);

  const aborted = await errorOf(client.submit('copy', 'x', { signal: AbortSignal.abort('enough') }));
  assert.ok(aborted instanceof AbortedError && aborted.cause === 'enough');
  async function* torn(): AsyncGenerator<string> {
    yield 'half';
    throw new Error('the camera is gone');
  }
  const broken = await errorOf(client.submit('copy', torn()));
  assert.ok(broken instanceof PayloadStreamError && !(broken instanceof PayloadLostError));

  // The tests of an application create errors in this way.
  const options = { outcome: 'UNKNOWN', metadata: { limit: 'x' }, retryAfterMs: 5 } as const;
  const made = new GearmeshError('RESOURCE_EXHAUSTED', 'LIMIT_REACHED', 'full', options);
  assert.deepEqual([made.metadata.limit, made.retryAfterMs, made.message], ['x', 5, 'full']);
  assert.equal(new PayloadLostError(made).reason, 'PAYLOAD_LOST');
}

// --- Operation --------------------------------------------------------------------------------------------------------

async function manageQueues(queues: Queues): Promise<void> {
  await queues.pause('print');
  await queues.limit('print', { high: 30, normal: 20, low: 10 });
  const { revision } = await queues.resume('print');
  const reading: ReadOptions = { consistency: 'eventual', minRevision: revision };
  const queue: QueueInfo = await queues.get('print', reading);
  assert.deepEqual([queue.namespace, queue.function, queue.paused], ['photos', 'print', false]);
  assert.deepEqual([queue.jobsMax.high, queue.jobsMax.normal, queue.jobsMax.low], [30, 20, 10]);
  const { waiting, scheduled, running, workers, credits, totals, kept } = queue;
  const counts = [waiting.high, waiting.normal, waiting.low, scheduled, running, workers, credits];
  assert.ok([...counts, ...Object.values(kept)].every((count) => count >= 0));
  assert.ok(queue.oldestWaitingSince === undefined || queue.oldestWaitingSince instanceof Date);
  assert.ok(totals.submitted >= 2 && totals.expired === 1 && kept.succeeded + kept.failed === 0);
  assert.ok(totals.started + totals.succeeded + totals.failed + totals.failedAttempts + totals.retried === 0);
  assert.ok(totals.cancelled >= 1 && totals.coalesced + totals.leasesLost === 0);
  assert.ok(kept.cancelled >= 1 && kept.expired >= 1);
  const everywhere: ListQueuesOptions = { allNamespaces: true };
  assert.ok((await queues.list(everywhere)).some((one) => one.function === 'resize'));
  const { jobs } = await queues.purge('print', ['scheduled', 'queued']);
  assert.ok(jobs <= 1);
  assert.ok((await queues.drop('print')).jobs >= 2);
}

async function manageSchedules(schedules: Schedules): Promise<void> {
  const calendar: Calendar = { minute: 0, hour: '0', dayOfMonth: 29, month: 2, dayOfWeek: '*' };
  const options: ScheduleOptions = {
    id: ulid(),
    uniqueKey: 'leap',
    priority: 'low',
    metadata: { k: 'v' },
    retry: { maxAttempts: 2 },
    runTimeoutMs: MINUTE,
    resultRetentionMs: MINUTE,
    timeoutMs: 10_000,
  };
  const made: ScheduleResult = await schedules.create(calendar, 'copy', 'x', options);
  assert.deepEqual([made.scheduleId, made.disposition], [options.id, 'created']);
  const full: GetScheduleOptions = { view: 'full', minRevision: made.revision };
  const schedule: ScheduleInfo = await schedules.get(made.scheduleId, full);
  assert.deepEqual(
    { ...schedule.calendar },
    { minute: '0', hour: '0', dayOfMonth: '29', month: '2', dayOfWeek: '*' },
  );
  assert.deepEqual([schedule.id, schedule.namespace, schedule.function], [options.id, 'photos', 'copy']);
  assert.deepEqual([schedule.priority, schedule.uniqueKey, schedule.metadata.k], ['low', 'leap', 'v']);
  assert.deepEqual([decodeText(schedule.payload), schedule.payloadSize], ['x', 1]);
  assert.deepEqual([schedule.fired, schedule.coalesced, schedule.skipped, schedule.skippedBy], [0, 0, 0, '']);
  assert.deepEqual([schedule.runTimeoutMs, schedule.resultRetentionMs], [MINUTE, MINUTE]);
  assert.deepEqual([schedule.retry?.maxAttempts, schedule.traceparent], [2, '']);
  assert.equal(schedule.gearmanHandle, made.gearmanHandle);
  assert.ok(schedule.contentType.startsWith('text/plain') && schedule.revision !== '');
  assert.ok(
    schedule.createdAt !== undefined && schedule.nextAt !== undefined && schedule.lastAt === undefined,
  );
  const some: ListSchedulesOptions = { allNamespaces: true, pageSize: 5, view: 'basic' };
  const ids: string[] = [];
  for await (const { id } of schedules.list(some)) ids.push(id);
  assert.deepEqual(ids, [made.scheduleId]);
  await schedules.delete(made.scheduleId);
}

async function manageCluster(cluster: Cluster): Promise<void> {
  const before: ClusterInfo = await cluster.get({ consistency: 'linearizable' });
  const nodes: readonly NodeInfo[] = before.nodes;
  assert.equal(nodes.length, 3);
  for (const node of nodes) {
    const texts = [
      node.name,
      node.diskId,
      node.grpcAddress,
      node.httpAddress,
      node.peerAddress,
      node.version,
    ];
    assert.ok(texts.every((text) => text !== ''));
    assert.ok([node.appliedIndex, node.commitIndex, node.logBytes, node.stateHashIndex].every((n) => n >= 0));
    assert.ok(node.up && node.reachable && !node.stalled && typeof node.stateHash === 'string');
    assert.ok(node.role === (node.name === before.leader ? 'leader' : 'follower'));
    assert.ok(node.reachableSince === undefined || node.reachableSince instanceof Date);
  }
  assert.ok(
    before.id !== '' && before.name !== '' && before.answeredBy !== '' && before.hashDisagreement === '',
  );
  const next = nodes.find(({ name }) => name !== before.leader)!.name;
  const { leader, term, revision } = await cluster.transferLeadership(next, { timeoutMs: 10_000 });
  assert.ok(leader === next && term > before.term && revision !== '');
  const lines: string[] = [];
  const replacing: ReplaceOptions = {
    signal: new AbortController().signal,
    timeoutMs: 20_000,
    onProgress: (line) => lines.push(line),
  };
  // A healthy node needs no replacement: the call reports that and changes nothing.
  assert.notEqual((await cluster.replace(before.leader, replacing)).revision, '');
  assert.ok(lines.length > 0);
}

async function manageSettings(cluster: Cluster): Promise<void> {
  const changes: ClusterSettings = { keysMax: 5_000, attemptsKept: 7, retentionMs: 2 * DAY };
  const { revision } = await cluster.changeSettings(changes, { timeoutMs: 10_000 });
  const { keysMax, attemptsKept, retentionMs } = await cluster.getSettings({ minRevision: revision });
  assert.deepEqual({ keysMax, attemptsKept, retentionMs }, changes);

  const info = await cluster.get();
  assert.ok(info.featureLevel >= 4 && info.nextFeatureLevel >= 0);
  assert.deepEqual([info.featureLevelRaiseInMs, info.featureLevelWaitsFor], [undefined, []]);
  for (const node of info.nodes) {
    const condition: NodeCondition = node.condition;
    assert.ok(condition !== 'empty' && node.supportedFeatureLevel === info.featureLevel);
  }
  const raised = await cluster.raiseFeatureLevel({ timeoutMs: 10_000 });
  assert.ok(raised.featureLevel === info.featureLevel && raised.revision !== '');
  // A cluster with a leader cannot be recovered.
  const recovery = cluster.recover(info.leader, { confirm: false, timeoutMs: 10_000 }).then(describeRecovery);
  assert.equal((await errorOf(recovery)).reason, 'WRONG_STATE');
}

function describeRecovery(found: RecoveryInfo): string {
  const { node, summary, clusterId, revision, grpcAddress, losses, others } = found;
  const texts: string[] = [node, summary, clusterId, revision, grpcAddress, ...losses, ...others];
  const counts: number[] = [
    found.jobs,
    found.logIndex,
    found.lostLogEntries,
    found.lostJobsMax,
    found.lostSchedulesMax,
  ];
  return [...texts, ...counts, found.asOf?.toISOString()].join();
}

// --- Keys and limits --------------------------------------------------------------------------------------------------

async function limitCustomers(client: Client): Promise<void> {
  const { queues } = client;
  const perKey: Limit = { running: 1, starts: 100, perMs: MINUTE };
  const flow: FlowLimits = { all: { running: 5 }, perKey, ordered: true, stopAfterFailure: true };
  const jobsMax: JobsMax = { normal: 50 };
  await queues.limit('frame', { ...flow, ...jobsMax });
  const own: Limit = { running: 1, starts: 3, perMs: DAY };
  const changes: KeyChanges = { limit: own, weight: 3, pauseMs: DAY };
  await queues.limitKey('frame', 'ada', changes, { timeoutMs: 10_000 });
  const paused = await client.submit('frame', 'x', { key: 'ada' });
  const free = await client.submit('frame', 'x', { key: 'bob' });

  const job = await client.get(paused.jobId);
  const held: HeldInfo | undefined = job.held;
  assert.deepEqual([job.key, held?.reason, held?.blockedBy], ['ada', 'key-paused', '']);
  assert.ok(held?.until instanceof Date && held.used + held.max + held.perMs >= 0);
  const place: PlaceInLine | undefined = (await client.get(free.jobId)).place;
  assert.ok(place?.ahead === 0 && typeof place.exact === 'boolean' && place.otherKeys <= 1);
  const queue = await queues.get('frame');
  const limits: FlowInfo = queue.flow;
  assert.deepEqual(limits, { ...flow, all: { running: 5, starts: 0, perMs: 0 } });
  assert.deepEqual([queue.held, queue.keys, queue.jobsMax.normal], [1, 2, 50]);

  const key: KeyInfo = await queues.getKey('frame', 'ada', { consistency: 'linearizable' });
  assert.deepEqual([key.key, key.scheduled, key.waiting, key.running, key.weight], ['ada', 0, 1, 0, 3]);
  assert.deepEqual([key.limit, key.held?.reason], [own, 'key-paused']);
  assert.ok(key.oldestWaitingSince instanceof Date && key.pausedUntil instanceof Date);
  const byAge: ListKeysOptions = { order: 'oldest', pageSize: 10 };
  assert.deepEqual((await all(queues.keys('frame', byAge))).map((one) => one.key).sort(), ['ada', 'bob']);
  await queues.limitKey('frame', 'ada', { limit: null, pauseMs: 0 });
  assert.equal((await queues.getKey('frame', 'ada')).limit, undefined);

  const ids = async (options: ListOptions): Promise<string[]> =>
    (await all(client.list({ function: 'frame', ...options }))).map(({ id }) => id);
  assert.deepEqual(await ids({ key: 'bob' }), [free.jobId]);
  assert.deepEqual(await ids({ order: 'newest-first' }), [free.jobId, paused.jobId]);
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Returns its job to the queue, then postpones it together with its key, then succeeds. */
async function changingWorker(client: Client): Promise<void> {
  const ended: Session = { id: 999_999, secret: new Uint8Array(16) };
  const worker = new Worker({ endpoints, namespace: 'photos', resume: ended });
  await worker.handle('idle', () => {}).start();
  let calls = 0;
  worker.unhandle('idle').handle('share', (job, ctx) => {
    if (++calls === 1) throw new ReleaseJob('not here');
    const later: LaterOptions = { afterMs: 10, pauseKey: true, message: 'too many requests', code: 'SLOW' };
    if (ctx.attempt === 1) throw ctx.later(later);
    return { key: job.key, scheduleId: job.scheduleId, isNominal: job.nominalAt !== undefined };
  });
  worker.setConcurrency(3);
  try {
    const result = await client.run('share', 'x', { key: 'ada' }).result;
    assert.deepEqual(await result.json(), { key: 'ada', scheduleId: '', isNominal: false });
    assert.deepEqual([calls, result.attempt, worker.concurrency], [3, 2, 3]);
    const session: Session | null = worker.session;
    assert.ok(session !== null && session.id !== ended.id && session.secret.length > 0);
    assert.ok(worker.resultBytesMax > LARGE_BYTES);
  } finally {
    await worker.stop();
  }
  const { delayMs, pauseKey, code } = new RetryAfter(5, 'busy', { pauseKey: true });
  assert.deepEqual([delayMs, pauseKey, code], [5, true, 'RETRY_AFTER']);
}

// --- Timings ----------------------------------------------------------------------------------------------------------

async function scheduleByTiming(client: Client): Promise<void> {
  const { schedules } = client;
  const year = new Date().getUTCFullYear();
  const newYear = (yearsAgo: number): Date => new Date(Date.UTC(year - yearsAgo, 0));
  const timing: Timing = {
    cron: '30 2 1 2 *',
    timeZone: 'Europe/Berlin',
    gap: 'skip',
    fold: 'both',
    jitterMs: MINUTE,
    startAt: newYear(3),
    endAt: newYear(-5),
    overlap: 'allow',
    catchUpMax: 2,
    catchUpWindowMs: DAY,
  };
  const two: PreviewOptions = { after: newYear(2), count: 2 };
  const times: ScheduleTime[] = await schedules.preview(timing, two);
  assert.deepEqual(
    times.map(({ nominalAt }) => nominalAt.toISOString()),
    [`${year - 2}-02-01T01:30:00.000Z`, `${year - 1}-02-01T01:30:00.000Z`],
  );
  assert.ok(times[0]!.localTime.includes('02:30'));

  const { scheduleId } = await schedules.create(timing, 'archive', 'x', { key: 'ada', paused: true });
  const created = await schedules.get(scheduleId);
  assert.deepEqual([created.paused, created.key, created.missed, created.overlapped], [true, 'ada', 0, 0]);
  assert.deepEqual({ ...created.timing, everyMs: undefined }, { ...timing, everyMs: undefined });
  assert.ok(created.jitterDelayMs <= MINUTE && created.backfillPending === 0 && created.lastJobId === '');
  await schedules.resume(scheduleId);
  assert.deepEqual(await schedules.preview(scheduleId, two), times);

  const once: ScheduleRunOptions = { requestId: ulid() };
  const triggered: TriggerResult = await schedules.trigger(scheduleId, once);
  assert.deepEqual(
    [triggered.disposition, (await schedules.trigger(scheduleId, once)).jobId],
    ['created', triggered.jobId],
  );
  const jobs = await all(client.list({ scheduleId }));
  assert.deepEqual(
    jobs.map((job) => [job.id, job.scheduleId, job.nominalAt instanceof Date]),
    [[triggered.jobId, scheduleId, true]],
  );
  const period = { from: newYear(2), to: newYear(1) };
  assert.equal((await schedules.backfill(scheduleId, period, { requestId: ulid() })).count, 1);
  await schedules.pause(scheduleId);

  const daily: ChangesOf<Timing> = { cron: null, timeZone: null, gap: null, fold: null, everyMs: DAY };
  const changes: ScheduleChanges = { timing: daily, payload: 'y', job: { priority: 'high', key: null } };
  await schedules.update(scheduleId, changes, { timeoutMs: 10_000 });
  const updated = await schedules.get(scheduleId, { view: 'full' });
  assert.deepEqual(
    [updated.timing?.everyMs, decodeText(updated.payload), updated.priority, updated.key],
    [DAY, 'y', 'high', ''],
  );
  await schedules.delete(scheduleId);
}

// --- Access -----------------------------------------------------------------------------------------------------------

async function asCaller<T>(security: SecurityOptions, use: (client: Client) => Promise<T>): Promise<T> {
  const caller = new Client({ endpoints, namespace: 'photos', timeoutMs: 20_000, ...security });
  try {
    return await use(caller);
  } finally {
    await caller.close();
  }
}

async function manageAccess(access: Access): Promise<void> {
  const lifetime: CreateTokenOptions = { lifetimeMs: DAY };
  const first: IssuedToken = await access.createToken('shop', lifetime);
  const overlap: RotateTokenOptions = { lifetimeMs: 2 * DAY, overlapMs: MINUTE };
  const { secret, token, revision } = await access.rotateToken('shop', overlap);
  const tokens: TokenInfo[] = await access.listTokens({ minRevision: revision });
  assert.deepEqual(tokens, [token]);
  assert.ok(token.name === 'shop' && token.id !== first.token.id && token.lastUsedAt === undefined);
  assert.ok(
    [token.createdAt, token.expiresAt, token.previousExpiresAt].every((time) => time instanceof Date),
  );

  const role: Role = 'submitter';
  const grant: Grant = { principal: 'token:shop', role, namespace: 'photos', function: 'order-*' };
  assert.equal((await access.grant(grant)).added, true);
  const ofShop: ListGrantsOptions = { principal: grant.principal };
  const grants: GrantInfo[] = await access.listGrants(ofShop);
  assert.deepEqual(grants, [grant]);

  await access.setEnforced(true);
  const scheduleId = await asCaller({ token: async () => secret }, async (shop) => {
    const caller: CallerInfo = await shop.access.whoAmI();
    assert.deepEqual([caller.principal, caller.groups, caller.grants], ['token:shop', [], grants]);
    assert.ok(caller.credential.includes(token.id) && caller.expiresAt instanceof Date);
    assert.deepEqual([caller.mode, caller.enforced], ['enforce', true]);
    assert.equal((await errorOf(shop.submit('print'))).reason, 'PERMISSION_DENIED');
    return (await shop.schedules.create({ everyMs: DAY }, 'order-paper', 'x', { paused: true })).scheduleId;
  });
  await access.setEnforced(false);
  const withdrawal: Withdrawal = await access.ungrant(grants[0]!);
  assert.deepEqual(withdrawal.schedules, [{ namespace: 'photos', function: 'order-paper', scheduleId }]);
  assert.deepEqual((await access.revokeToken('shop')).schedules, withdrawal.schedules);

  const paged: ListAuditOptions = { after: 0, pageSize: 10 };
  const records: AuditRecord[] = await all(access.listAudit(paged));
  const last = records.at(-1)!;
  assert.deepEqual([last.number, last.previous], [records.length, records.at(-2)!.hash]);
  assert.deepEqual(
    [last.principal, last.action, last.target, last.outcome],
    ['admin', 'token.revoke', 'name=shop', 'OK'],
  );
  assert.ok(last.recordedAt instanceof Date && last.address !== '' && typeof last.credential === 'string');
}

async function credentialsThatFail(): Promise<void> {
  const tls: TlsOptions & WorkerTls = {
    ca: undefined,
    cert: undefined,
    key: undefined,
    serverName: 'localhost',
  };
  const security: WorkerSecurity = { tls: () => tls };
  const plain = await errorOf(asCaller(security, (caller) => caller.cluster.get({ timeoutMs: 3_000 })));
  const problem: TlsProblem = 'not-offered';
  assert.deepEqual([plain.reason, plain.metadata.tls], ['CONNECTION_FAILED', problem]);
  const token = (): string => assert.fail('the vault is closed');
  const failed = await errorOf(
    asCaller({ tls: false, token }, (caller) => caller.cluster.get({ timeoutMs: 3_000 })),
  );
  assert.equal(failed.reason, 'CREDENTIALS_FAILED');
  assert.equal(failed.inDoubt().withId('jobId', 'id').metadata.jobId, 'id');
}

// --- All of it --------------------------------------------------------------------------------------------------------

const reports: JobReport[] = [];
const sessions: SessionReport[] = [];
const worker = await startWorker(reports, sessions);
const client = new Client(clientOptions);
try {
  await inTheBackground(client);
  await manyAtOnce(client);
  await inTheForeground(client);
  await largePayloads(client);
  await endsOfJobs(client);
  await callsThatFail(client);
  await manageQueues(client.queues);
  await manageSchedules(client.schedules);
  await limitCustomers(client);
  await changingWorker(client);
  await scheduleByTiming(client);
  await manageSettings(client.cluster);
  await manageCluster(client.cluster);
  assert.equal(worker.active, 0);
} finally {
  const stopping: StopOptions = { timeoutMs: 5_000 };
  await worker.stop(stopping);
  await client.close();
}
const {
  type,
  jobId,
  function: name,
  attempt,
  leaseToken,
  error,
} = reports.find((one) => one.type === 'failed')!;
assert.deepEqual([type, name, attempt, error instanceof RetryAfter], ['failed', 'upload', 1, true]);
assert.ok(jobId !== '' && leaseToken > 0);
const opened = sessions[0]!;
assert.deepEqual([opened.type, sessions.at(-1)!.type, opened.error], ['opened', 'closed', undefined]);
assert.ok(opened.sessionId > 0 && opened.node !== '' && endpoints.includes(opened.endpoint));
await asCaller({ token: process.env.ADMIN_TOKEN }, (admin) => manageAccess(admin.access));
await credentialsThatFail();
console.log('everything works');
