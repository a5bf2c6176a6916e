import { join } from 'node:path';
import type { JsonObject } from '@bufbuild/protobuf';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { SUPPORTED_LEVEL } from '../../../src/cluster/state/levels.js';
import { Client } from '../../../src/sdk/client/index.js';
import { Snooze, Worker } from '../../../src/sdk/worker/index.js';
import { GrpcCaller } from '../../support/grpc-caller.js';
import { PlainHttp } from '../../support/plain-http.js';
import { type RealCluster, until } from '../../support/real-cluster.js';
import { survivesEviction, useCorrections } from '../../support/releases/corrections.js';
import { administrator, prepareAdministered, unpackProgram } from '../../support/releases/recorded.js';
import { ENTRY } from '../../support/root.js';
import { gearmesh } from '../../unit/tools/cli/context.js';

const RAISE_MS = 90_000;

/** The node n2 runs release 0.2.0, which keeps the cluster at level 4. */
let cluster: RealCluster;
beforeAll(async () => {
  cluster = await prepareAdministered({});
  cluster.node('n2').program = unpackProgram('0.2.0', join(cluster.directory, 'program'));
  await cluster.launch();
});
afterAll(() => cluster.remove());

/** Goal: while a cluster is being upgraded, the released commands for many jobs work, and no new condition is ignored. */
it('below feature level 5, jobs are cancelled and retried one by one at a node of either release', {
  tags: 'long/variants',
}, async () => {
  const client = cluster.client();
  onTestFinished(() => client.close());
  for (const fn of ['n1', 'n2']) {
    const cli = (line: string) =>
      gearmesh([...line.split(' '), '--function', fn, '-e', cluster.node(fn).grpc]);
    await client.submitMany([{ function: fn }, { function: fn }]);
    expect((await cli('jobs cancel --dry-run')).out).toMatch(/^2 jobs would be cancelled/);
    expect((await cli('jobs cancel')).out).toMatch(/^2 jobs cancelled/);
    for (const line of ['jobs retry --error OTHER', 'jobs delete --yes'])
      expect(await cli(line)).toMatchObject({ code: 7, err: expect.stringContaining('feature level 5') });
    const list = await cli('jobs list --json --error OTHER');
    expect(list).toMatchObject(fn === 'n1' ? { out: '{"jobs":[],"more":false}\n' } : { code: 7, out: '' });
    expect((await cli('jobs retry --state cancelled')).out).toBe('2 jobs queued again\n');
    await expectRefusedRepairs(fn);
    await expectRefusedRules(fn);
  }
  const headers = { 'Idempotency-Key': 'k' };
  const refused = await fetch(`http://${cluster.node('n1').http}/v1/submit/hook`, {
    method: 'POST',
    headers,
  });
  expect(refused.ok).toBe(false);
  // A caller without the SDK does not check the level. Its node must not write what the released node cannot read.
  const caller = new GrpcCaller(cluster.node('n1').grpc);
  onTestFinished(() => caller.close());
  const job = { function: 'raw', uniqueKey: 'k', unique: { window: '1s' } };
  for (const [method, request] of Object.entries<JsonObject>({
    'JobService/SubmitJob': { job },
    'JobService/SubmitJobs': { jobs: [job], allOrNothing: true },
    'GroupService/CreateGroup': {},
  })) {
    const answer = await caller.call(method, request).then(JSON.stringify, String);
    expect(answer, method).toContain('feature level 5');
  }
  await cluster.agreedHash();
});

/** Goal: while a cluster is being upgraded, a handler that uses the features of level 5 gets clear errors. */
it('below feature level 5, logs are dropped, checkpoints are rejected and a snooze is a retry', {
  tags: 'long/variants',
}, async () => {
  const client = cluster.client();
  onTestFinished(() => client.close());
  for (const node of ['n1', 'n2']) {
    const fn = `handled-${node}`;
    let refusal: unknown;
    const worker = new Worker({ endpoints: cluster.node(node).grpc }).handle(fn, async (_job, ctx) => {
      ctx.log('dropped');
      if (ctx.attempt === 1) throw new Snooze(1, { pauseKey: true });
      if (ctx.attempt === 2) throw new Error('x'.repeat(5_000));
      refusal = await ctx.checkpoint(1).catch((error) => error);
      return new Uint8Array(600_000);
    });
    onTestFinished(() => worker.stop({ timeoutMs: 0 }));
    await worker.start();
    const run = client.run(fn, '', { key: 'k', retry: { initialBackoffMs: 1 }, resultRetentionMs: 60_000 });
    await run.result;
    const { attempts } = await client.get(run.jobId);
    expect(attempts.map(({ error }) => error?.code)).toEqual(['SNOOZE_UNSUPPORTED', 'Error', undefined]);
    expect(refusal).toMatchObject({ reason: 'WRONG_STATE', message: expect.stringContaining('level 5') });
  }
  await cluster.agreedHash();
});

/** Goal: the corrections of feature level 5 change nothing while release 0.2.0 is a member, and apply after the raise. Runs last. */
it('a cluster keeps the faults of level 4 with a node of release 0.2.0, and corrects them after the raise', {
  tags: 'long/variants',
}, async () => {
  const released = cluster.node('n2');
  const [first, second, third] = [
    administrator(cluster, 'first', 'n1'),
    administrator(cluster, 'second', 'n2'),
    administrator(cluster, 'third', 'n1'),
  ];
  try {
    const faults = {
      newSpan: 'ID_REUSED',
      otherDelay: 'same-id',
      scheduleWithNewSpan: 'ID_REUSED',
      storedTimesInFold: 2,
      newTimesInFold: 2,
      retryOfStoppingJob: 'WRONG_STATE',
      errorOfCancelledJob: 'DOWN',
    };
    expect(await survivesEviction(first)).toBe(false);
    const before = await Promise.all([first, second].map(useCorrections));
    for (const { answers } of before)
      expect(answers).toEqual({ ...faults, backoffGrows: false, runsNewestTime: false });
    await cluster.agreedHash();

    await released.end('SIGTERM');
    released.program = ENTRY;
    released.start();
    await released.ready();
    await until(
      RAISE_MS,
      async () =>
        (await first.client.cluster.raiseFeatureLevel().catch(() => null))?.featureLevel === SUPPORTED_LEVEL,
    );

    const corrected = {
      newSpan: 'same-id',
      scheduleWithNewSpan: 'same-id',
      newTimesInFold: 4,
      retryOfStoppingJob: 'OK',
    };
    for (const { again } of before) expect(await again()).toEqual({ ...faults, ...corrected });
    expect((await useCorrections(third)).answers).toEqual({
      ...corrected,
      otherDelay: 'ID_REUSED',
      storedTimesInFold: 4,
      backoffGrows: true,
      runsNewestTime: true,
      errorOfCancelledJob: 'CANCELLED',
    });
    expect(await survivesEviction(third)).toBe(true);
    await cluster.agreedHash();
  } finally {
    await Promise.all([first, second, third].map(({ client }) => client.close()));
  }
});

/** Goal: while a cluster is being upgraded, no job is accepted without its rules. */
async function expectRefusedRules(node: string): Promise<void> {
  const client = cluster.client({ only: node });
  onTestFinished(() => client.close());
  const fn = `rules-${node}`;
  // The key confirms level 4, which is not enough.
  const { jobId } = await client.submit(fn, '', { key: 'k' });
  const flow = client.workflow('flow');
  flow.job('step', fn);
  for (const call of [
    () => client.submit(fn, '', { debounce: { key: 'k', ms: 1 } }),
    () => client.submit(fn, new Uint8Array(300 << 10), { idempotencyKey: 'k' }),
    () => client.run(fn, '', { after: jobId }).result,
    () => client.submitMany([{ function: fn }, { function: fn, groupId: 'g' }], { allOrNothing: true }),
    () => client.cancelMany({ groupId: 'g' }),
    () => flow.start(),
  ])
    await expect(call()).rejects.toMatchObject({
      reason: 'WRONG_STATE',
      message: expect.stringContaining('feature level 5'),
    });
  await expect(client.list({ groupId: 'g' }).next()).rejects.toMatchObject({ reason: 'WRONG_STATE' });
  for (const line of [`submit ${fn} x --idempotency-key k`, `submit ${fn} x --after ${jobId}`, 'groups list'])
    expect(await gearmesh([...line.split(' '), '-e', cluster.node(node).grpc])).toMatchObject({
      code: 7,
      err: expect.stringContaining('feature level 5'),
    });
  // Release 0.2.0 knows neither the option nor the path.
  const http = new PlainHttp(`http://${cluster.node(node).http}`);
  const statusOf = async (call: string): Promise<number> => (await http.call(call)).status;
  expect([await statusOf(`POST submit/${fn}?unique=k&throttle=1h`), await statusOf('POST groups')]).toEqual(
    node === 'n1' ? [409, 409] : [400, 404],
  );
  expect((await client.queues.get(fn)).totals.submitted).toBe(1);
}

/** Goal: while a cluster is being upgraded, a failure with a stack is accepted, and each new call names the missing level. */
async function expectRefusedRepairs(node: string): Promise<void> {
  const client = new Client({ endpoints: cluster.node(node).grpc });
  const caller = new GrpcCaller(cluster.node(node).grpc);
  onTestFinished(() => caller.close());
  onTestFinished(() => client.close());
  const fn = `repair-${node}`;
  const { jobId } = await client.submit(fn, '', { retry: { maxAttempts: 1 } });
  for (const call of [
    client.update(jobId, { delayMs: 0 }),
    client.acknowledge(jobId),
    client.queues.setDefaults(fn, { maxAttempts: 9 }),
  ].map((one) => one.catch((error) => error)))
    expect(await call).toMatchObject({
      reason: 'WRONG_STATE',
      message: expect.stringContaining('feature level 5'),
    });
  const poll = { workerName: 'w', functions: [fn] };
  const { assignments } = await caller.call<{ assignments: [{ leaseToken: string }] }>(
    'WorkerService/LeaseJobs',
    poll,
  );
  const { leaseToken } = assignments[0];
  await expect(caller.call('WorkerService/SnoozeJob', { jobId, leaseToken })).rejects.toThrow();
  await expect(caller.call('WorkerService/SaveCheckpoint', { leaseToken, checkpoint: {} })).rejects.toThrow();
  await caller.call('WorkerService/FailJob', { jobId, leaseToken, error: { code: 'E', stack: 'at line 1' } });
  expect(await client.get(jobId, { view: 'full' })).toMatchObject({
    state: 'failed',
    error: { code: 'E', stack: '' },
  });
}
