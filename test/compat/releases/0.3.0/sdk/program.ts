/**
 * A photo service: every function, option and type that release 0.3.0 adds to the TypeScript SDK. The program of release 0.2.0 uses
 * the others. Later versions compile and run it as it stands. It starts its own node.
 */
import assert from 'node:assert/strict';
import type * as C from 'gearmesh/client';
import { Client, decodeJson, decodeText, defineJob, toMermaid } from 'gearmesh/client';
import { traceHandlers, traceSubmissions } from 'gearmesh/opentelemetry';
import type * as T from 'gearmesh/testing';
import { RecordingClient, runHandler, startNode } from 'gearmesh/testing';
import type * as W from 'gearmesh/worker';
import { NonRetryableError, Snooze, Worker } from 'gearmesh/worker';
import { z } from 'zod';

const HOUR = 3_600_000;
const TRACE = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

// --- Definitions and handlers -----------------------------------------------------------------------------------------

interface Photo {
  readonly owner: string;
  readonly width: number;
}
const defaults: C.JobDefaults<Photo> = {
  key: ({ owner }) => owner,
  metadata: { album: 'summer' },
  priority: 'high',
  retry: { maxAttempts: 3, initialBackoffMs: 1 },
  runTimeoutMs: HOUR,
  resultRetentionMs: HOUR,
};
const input = z.object({ owner: z.string(), width: z.number() });
const resize = defineJob('resize', { input, result: z.number(), ...defaults });
const album = defineJob<undefined, number[]>('album');
const develop = defineJob<string>('develop');

/** Snoozes, then fails, then succeeds. */
const resizing: W.Handler<typeof resize> = async (job, ctx) => {
  ctx.log('width', job.input.width);
  ctx.progress(1, 2, job.groupId);
  await ctx.data('chunk');
  if (job.snoozes === 0) throw new Snooze(1, { pauseKey: true });
  if (job.checkpoint !== undefined) return job.input.width * Number(job.checkpoint);
  await ctx.checkpoint(2);
  throw new Error('cold');
};

const collecting: W.Handler<typeof album> = async (_job, ctx) => {
  const inputs: W.Inputs<number> = ctx.inputs(resize);
  const first: W.Input = (await all(inputs))[0]!;
  assert.deepEqual([first.function, first.state, first.error], ['resize', 'succeeded', undefined]);
  assert.ok(first.jobId !== first.groupId && first.step !== '' && first.metadata !== undefined);
  assert.deepEqual([await first.json(), (await first.bytes()).length], [await first.value(), first.size]);
  return [await ctx.inputs<number>('cover').value(), ...(await ctx.inputs<number>('pages').values())];
};

let attempts = 0;
const counting: W.HandlerMiddleware = async (_job, _ctx, next) => {
  attempts++;
  await next();
};
const stamping: C.SubmitMiddleware = async (job: C.Submission, next) => {
  job.metadata.from = [job.namespace, job.function, job.key, job.contentType, job.payload.length].join();
  job.traceparent ||= TRACE;
  assert.equal(typeof (await next()).jobId, 'string');
};

// --- With a cluster ---------------------------------------------------------------------------------------------------

async function repairJobs(client: Client): Promise<void> {
  const run: C.Run<number> = client.run(resize, { owner: 'ada', width: 20 });
  assert.equal(await run.result, 40);
  const job = await client.get(run.jobId, { view: 'full' });
  assert.deepEqual([job.snoozes, job.attempt, job.groupId, job.after], [1, 2, '', []]);
  assert.deepEqual([job.metadata.from, job.traceparent], ['default,resize,ada,application/json,26', TRACE]);
  assert.ok([job.log, job.attempts[0]!.log].every((log) => log.includes('width 20')));
  assert.match(job.attempts[0]!.error!.stack, /resizing/);

  const { jobId } = await client.submit(develop, 'film');
  await assert.rejects(client.watch(jobId).result, { reason: 'JOB_FAILED' });
  await client.retry(jobId);
  await assert.rejects(client.watch(jobId).result, { reason: 'JOB_FAILED' });
  const failed = await client.get(jobId, { view: 'full' });
  const checkpoint: C.CheckpointInfo = failed.checkpoint!;
  assert.deepEqual(
    [decodeJson(checkpoint.value), checkpoint.contentType],
    [{ frame: 7 }, 'application/json'],
  );
  assert.deepEqual([failed.earlierAttempts.length, typeof failed.unacknowledged], [1, 'boolean']);
  const ofDevelop: C.FailuresOptions = { function: develop.name };
  const { groups, omitted }: C.Failures = await client.failures(ofDevelop);
  const cause: C.FailureGroup = groups[0]!;
  assert.deepEqual(
    [omitted, cause.function, cause.jobs, cause.errorCode, cause.errorMessage, cause.exampleJobId],
    [0, 'develop', 1, 'NO_FILM', 'no film', jobId],
  );
  assert.ok(cause.errorSignature === failed.errorSignature && cause.firstAt <= cause.lastAt);
  assert.ok(cause.unacknowledged <= 1);
  await client.acknowledge(jobId);
  const unacknowledged: C.JobFilter = { errorSignature: cause.errorSignature, unacknowledged: true };
  assert.equal((await client.acknowledgeMany(unacknowledged)).changed, 0);
  assert.equal((await all(client.list({ errorCode: 'NO_FILM' }))).length, 1);
}

async function changeJobs(client: Client): Promise<void> {
  const policy: C.QueueDefaults = {
    maxAttempts: 4,
    runTimeoutMs: HOUR,
    retentionMs: HOUR,
    failedRetentionMs: HOUR,
  };
  await client.queues.setDefaults('print', { ...policy, jitter: 0.5 });
  await client.queues.setDefaults('print', { jitter: null } satisfies C.DefaultsChanges);
  const queue = await client.queues.get('print');
  assert.deepEqual(JSON.parse(JSON.stringify(queue.defaults)), policy);
  assert.deepEqual([queue.unacknowledged, queue.totals.failedEvicted, queue.pausedByRestore], [0, 0, false]);
  assert.equal((await client.queues.resumeRestored()).queues, 0);

  const { jobId } = await client.submit('print', 'old', { metadata: { lot: '7' } });
  const ifRevision = (await client.get(jobId)).revision;
  const changes: C.JobChanges = {
    priority: 'low',
    payload: 'new',
    contentType: 'text/x-a',
    delayMs: HOUR,
    ifRevision,
  };
  await client.update(jobId, changes);
  await client.update(jobId, { runAt: new Date(Date.now() + 2 * HOUR) });
  const job = await client.get(jobId, { view: 'full' });
  assert.deepEqual([job.state, job.priority, decodeText(job.payload)], ['scheduled', 'low', 'new']);

  const lot: C.JobFilter = { metadata: { lot: '7' }, since: new Date(0), until: new Date(Date.now() + HOUR) };
  const counted: C.BulkResult = await client.cancelMany(lot, { dryRun: true });
  assert.deepEqual([counted.changed, counted.skipped, counted.isExact], [1, 0, true]);
  let progress = 0;
  const options: C.BulkOptions = { asOf: counted.asOf, onProgress: () => progress++ };
  assert.notEqual((await client.cancelMany(lot, { ...options, reason: 'no paper' })).revision, '');
  assert.equal((await client.retryMany({ ...lot, states: ['cancelled'] })).changed, 1);
  await client.cancel(jobId);
  assert.ok((await client.deleteMany(lot)).changed === 1 && progress <= 1);
}

async function joinJobs(client: Client): Promise<void> {
  const twice = async (fn: string | C.JobDefinition<string>, rules: C.JobRules & C.JobOptions = {}) => {
    const { jobId } = await client.submit(fn, 'a', rules);
    const { disposition } = await client.submit(fn, 'a', rules);
    await client.cancel(jobId);
    return disposition;
  };
  const by = (text: string): string => text;
  const replacing: C.UniqueOptions = { scope: 'waiting', replace: true, maxDelayMs: HOUR };
  for (const replaced of [
    await twice('print', { debounce: { key: 'a', ms: HOUR, maxMs: 2 * HOUR } }),
    await twice('print', { uniqueKey: 'b', unique: replacing }),
    await twice(defineJob<string>('a', { debounce: { by, ms: HOUR, maxMs: 2 * HOUR } })),
  ])
    assert.equal(replaced, 'replaced');
  for (const coalesced of [
    await twice('print', { throttle: { key: 'c', ms: HOUR } }),
    await twice('print', { idempotencyKey: 'd' }),
    await twice('print', { uniqueKey: 'e', unique: { windowMs: HOUR, fromEnd: true } }),
    await twice(defineJob<string>('b', { throttle: { by, ms: HOUR } })),
    await twice(defineJob<string>('c', { idempotencyKey: by })),
    await twice(defineJob<string>('d', { uniqueKey: by })),
  ])
    assert.equal(coalesced, 'coalesced');
}

async function groupJobs(client: Client, groups: C.Groups): Promise<void> {
  await groups.create({ id: 'all' });
  const options: C.GroupOptions = { name: 'Summer', parentId: 'all', keep: true, failFast: true };
  const { id } = await groups.create({ ...options, idleTimeoutMs: HOUR, retentionMs: HOUR });
  const [member] = await client.submitMany(
    [{ function: resize, payload: { owner: 'ada', width: 1 }, groupId: id }],
    {
      allOrNothing: true,
    },
  );
  const on: C.On = 'failed';
  const after: C.After[] = [member!.jobId, { jobId: member!.jobId, on: 'ended' }, { groupId: id, on }];
  const cleanup = await client.submit('print', 'x', { after });
  await groups.close(id, { ignoreRejected: true } satisfies C.CloseGroupOptions);
  const waiting: C.WaitOptions = { timeoutMs: HOUR, signal: new AbortController().signal };
  const group: C.GroupInfo = await groups.wait(id, waiting);
  const counts: C.GroupCounts = {
    jobs: 1,
    live: 0,
    succeeded: 1,
    failed: 0,
    skipped: 0,
    notNeeded: 0,
    coalesced: 0,
  };
  assert.deepEqual({ ...group.counts, ...counts }, group.counts);
  assert.deepEqual({ ...group, ...options, idleTimeoutMs: HOUR, retentionMs: HOUR, abandoned: false }, group);
  assert.deepEqual([group.namespace, group.functions], ['default', ['resize']]);
  assert.ok(group.createdAt <= group.finishedAt! && group.revision !== '');
  const unmet: C.AfterInfo = { jobId: '', groupId: id, on, state: 'unmet' };
  assert.deepEqual((await client.get(cleanup.jobId)).after.at(-1), unmet);
  assert.equal((await all(client.list({ groupId: id }))).length, 1);
  const states: C.GroupState[] = ['succeeded'];
  const some: C.ListGroupsOptions = { states, name: 'Summer', parentId: 'all', pageSize: 5 };
  assert.equal((await all(groups.list(some)))[0]!.id, id);
  assert.equal((await groups.cancel('all')).state, 'cancelled');
  await groups.delete('all');
  await assert.rejects(groups.get('all'), { reason: 'NOT_FOUND' });
}

async function runWorkflow(client: Client): Promise<void> {
  const options: C.WorkflowOptions = { id: 'book-7', failFast: true, retentionMs: HOUR };
  const flow: C.Workflow = client.workflow('book', options);
  const cover: C.Step = flow.job('cover', resize, { owner: 'ada', width: 1 });
  const ended: C.AfterStep = { step: cover, on: 'ended' };
  const low: C.StepOptions = { after: ended, priority: 'low' };
  const pages = flow.map(
    'pages',
    resize,
    [2, 3].map((width) => ({ owner: 'bob', width })),
    low,
  );
  const bind = flow.job('bind', album, undefined, { after: [cover, pages] });
  await flow.start({ timeoutMs: HOUR });
  const group = await client.groups.wait(flow.id);
  const step: C.StepInfo = group.steps.find(({ name }) => name === bind.name)!;
  assert.deepEqual(
    [step.jobId, step.state, step.errorCode, step.group],
    [bind.id, 'succeeded', '', undefined],
  );
  assert.deepEqual([step.after.length, await (await client.watch(bind.id).result).json()], [2, [2, 4, 6]]);
  assert.match(toMermaid(group), /^flowchart.*cover/s);
}

async function declareSchedules({ schedules }: Client): Promise<void> {
  const payload = { owner: 'ada', width: 1 };
  const a = {
    name: 'a',
    function: resize,
    payload,
    everyMs: HOUR,
    paused: true,
  } satisfies C.DeclaredSchedule<typeof resize>;
  const b: C.DeclaredSchedule = {
    name: 'b',
    function: 'print',
    cron: '@yearly',
    priority: 'low',
    paused: true,
  };
  assert.deepEqual((await schedules.apply('photos', [a, b])).created, ['a', 'b']);
  const nothing: C.ApplySchedulesOptions = { dryRun: true, allowEmpty: true };
  assert.deepEqual((await schedules.apply('photos', [], nothing)).removed, ['a', 'b']);
  const applied: C.AppliedSchedules = await schedules.apply('photos', [a, { ...b, key: 'k' }]);
  assert.deepEqual([applied.changed, applied.unchanged], [['b'], ['a']]);
  const listed = await all(schedules.list({ set: 'photos' }));
  assert.ok(
    listed.length === 2 && listed.every(({ id, set, name }) => set === 'photos' && applied.ids[name] === id),
  );
  await schedules.delete(
    (await schedules.create({ everyMs: HOUR }, resize, payload, { paused: true })).scheduleId,
  );
}

async function changeMembers({ cluster }: Client): Promise<void> {
  const { joining, lastBackupAt, leader } = await cluster.get();
  assert.deepEqual(
    [joining.map(({ name, peerAddress }) => name + peerAddress), lastBackupAt],
    [[], undefined],
  );
  const limits: C.ClusterSettings = { groupsMax: 91, keptJobsMax: 92, cohortsMax: 93, windowsMax: 94 };
  await cluster.changeSettings(limits);
  const settings = await cluster.getSettings();
  assert.deepEqual({ ...settings, ...limits }, settings);
  // The only node is a voter already, and cannot leave.
  await cluster.add([leader], { onProgress: () => {} });
  await cluster.promote(leader);
  await assert.rejects(cluster.remove([leader]), { reason: 'WRONG_STATE' });
}

// --- Without a cluster ------------------------------------------------------------------------------------------------

async function testHandlers(): Promise<void> {
  const options: T.RunHandlerOptions = {
    ...{
      attempt: 2,
      maxAttempts: 3,
      snoozes: 1,
      nominalAt: new Date(),
      groupId: 'g',
      middleware: [counting],
    },
    signal: new AbortController().signal,
  };
  const photo = { owner: 'ada', width: 5 };
  const done: T.HandlerReport<number> = await runHandler(resize, resizing, photo, {
    ...options,
    checkpoint: 3,
  });
  assert.deepEqual(
    [done.outcome, done.result, done.logs, done.data.map(decodeText)],
    ['succeeded', 15, ['width 5'], ['chunk']],
  );
  assert.deepEqual(done.progress, [{ numerator: 1, denominator: 2, message: 'g' }]);
  const cold = await runHandler(resize, resizing, photo, options);
  assert.deepEqual([cold.error?.message, cold.willRetry, cold.checkpoint], ['cold', true, 2]);
  const snoozed = await runHandler(resize, resizing, photo);
  assert.deepEqual([snoozed.outcome, snoozed.retryAfterMs], ['snoozed', 1]);
  const adding = await runHandler(album, (_, ctx) => ctx.inputs<number>('pages').values(), undefined, {
    inputs: { pages: [1, 2] },
  });
  assert.deepEqual(adding.result, [1, 2]);
  const { delayMs, pauseKey } = new Snooze(5);
  assert.deepEqual([delayMs, pauseKey], [5, false]);
}

async function testSubmissions(): Promise<void> {
  const client = new RecordingClient({ namespace: 'photos' }).handle(album, () => [1]);
  assert.deepEqual(await client.run(album).result, [1]);
  client.clear();
  const { jobId } = await client.submit(resize, { owner: 'ada', width: 1 }, { delayMs: HOUR });
  const job: T.RecordedJob<C.Json<Photo>> = client.submitted(resize)[0]!;
  const fields: Omit<C.SubmittedFields, 'payloadSize'> = job;
  assert.deepEqual(
    [job.id, job.input.owner, job.delayMs, job.retry?.maxAttempts, fields.key],
    [jobId, 'ada', HOUR, 3, 'ada'],
  );
  assert.deepEqual([job.runAt, job.startDeadline, job.groupId, job.after], [undefined, undefined, '', []]);
  assert.equal(client.submitted().length, 1);
}

async function writeOutbox(client: Client): Promise<void> {
  const statements: string[] = [];
  const db: C.SqlConnection = { query: async (text, values) => statements.push(`${text} ${values}`) };
  const options: C.OutboxOptions = { table: 'shop.outbox', delayMs: HOUR };
  await client.submitInTransaction(db, resize, { owner: 'ada', width: 1 }, options);
  assert.match(statements.join(), /^INSERT INTO shop\.outbox .* resize,ada,/);
}

// --- All of it --------------------------------------------------------------------------------------------------------

const node: T.TestNode = await startNode({ flags: ['--log-level', 'info'] });
try {
  process.env.GEARMESH_ENDPOINT = node.endpoint;
  const client = new Client().use(stamping).use(traceSubmissions());
  const reports = new Set<W.JobReport['type']>();
  const worker = new Worker({ printFailures: false }).use(counting).use(traceHandlers());
  worker
    .handle(resize, resizing)
    .handle(album, collecting)
    .on('job', ({ type }) => reports.add(type));
  const running = worker.run({ timeoutMs: 1_000 });
  const second = node.worker({ printFailures: false }).handle(develop, async (_job, ctx) => {
    await ctx.checkpoint({ frame: 7 });
    throw new NonRetryableError('no film', { code: 'NO_FILM' });
  });
  await second.start();
  for (const part of [repairJobs, changeJobs, joinJobs, runWorkflow, declareSchedules, writeOutbox])
    await part(client);
  await groupJobs(client, client.groups);
  await changeMembers(node.client);
  assert.equal((await node.drain({ timeoutMs: HOUR })).failed.length, 1);
  assert.equal((await fetch(`${node.url}/readyz`)).status, 200);
  await worker.unhandle(album).stop();
  await running;
  await client.close();
  assert.ok(reports.has('snoozed') && attempts >= 16);
} finally {
  await node.stop();
}
await node[Symbol.asyncDispose]();
await testHandlers();
await testSubmissions();
console.log('everything works');
