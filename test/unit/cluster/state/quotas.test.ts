import { describe, expect, it } from 'vitest';
import type { Command } from '../../../../src/cluster/state/commands/declare.js';
import { acknowledgeJob } from '../../../../src/cluster/state/commands/jobs.js';
import { moveJobs } from '../../../../src/cluster/state/commands/move-jobs.js';
import { pause } from '../../../../src/cluster/state/commands/pauses.js';
import { setQuota } from '../../../../src/cluster/state/commands/quotas.js';
import { sessionFunctions } from '../../../../src/cluster/state/commands/sessions.js';
import { sharedLimitSet } from '../../../../src/cluster/state/commands/shared-limits.js';
import { updateJob } from '../../../../src/cluster/state/commands/update-job.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { type Amounts, NO_QUOTA, QUOTAS_MAX } from '../../../../src/cluster/state/quotas/types.js';
import type { Outcome, Settings } from '../../../../src/cluster/state/types.js';
import { restored, run } from './failure-fixture.js';
import { asFunction, blob, CoreFixture, complete } from './fixture.js';
import { assigned, heldBy, idOf, settle } from './flow-fixture.js';
import { cancelJob, createGroup, failJob, on, related, retryJob, unique } from './group-fixture.js';

const namespace = 'default';
/** Size of the usual payload with its header. */
const BODY = 11;

const limit = (f: CoreFixture, quota: Partial<Amounts>, name = namespace) =>
  run(f, setQuota({ namespace: name, ...quota }));
const used = (f: CoreFixture) => f.core.inspector.namespaces().find(({ name }) => name === namespace)!.used;
const withResult = (n: number, size: number) => (seq: number, token: number) =>
  ({ ...complete(seq, token, ''), resultBlob: blob(n, size) }) as Outcome;

function limited(quota: Partial<Amounts>, settings: Partial<Settings> = {}): CoreFixture {
  const f = new CoreFixture({ ackTimeoutMs: 1e9, ...settings }, undefined, SINCE.quotas);
  limit(f, quota);
  return f;
}

it('the quota on bytes counts the payloads of schedules, also after a restore', () => {
  let f = limited({ bytes: 2 * BODY });
  f.schedule();
  f.schedule();
  f = restored(f);
  expect(used(f).bytes).toBe(2 * BODY);
  expect(f.trySchedule()).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'quota/bytes/default' });
});

describe('the quota on jobs', () => {
  it('counts all functions and their unacknowledged failures, but no other namespace', () => {
    let f = limited({ jobs: 2 });
    f.open(9);
    failJob(f, f.submit());
    f.submit({ function: 'g' });
    f = restored(f);
    expect(f.trySubmit({ function: 'h' })).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'quota/jobs/default',
    });
    expect(f.core.hasFunction(namespace, 'h')).toBe(false);
    expect(f.trySubmit({}, 'other').refusal).toBeNull();
    run(f, acknowledgeJob({ namespace, id: idOf(f, 1) }));
    expect(f.trySubmit().refusal).toBeNull();
  });

  it('rejects only growth after it was lowered', () => {
    const f = limited({});
    f.open(1);
    const first = f.spec({ uniqueKey: 'u' });
    const [failed, cancelled] = [f.submit(), f.submit()];
    f.do((b) => b.submit(namespace, first));
    failJob(f, failed);
    cancelJob(f, cancelled);
    limit(f, { jobs: 1, bytes: 1 });
    expect([f.trySubmit(first), f.trySubmit({ uniqueKey: 'u' })]).toMatchObject([{ seq: 3 }, { seq: 3 }]);
    expect([retryJob(f, cancelled), retryJob(f, failed)]).toEqual(['LIMIT_REACHED', null]);
    expect(run(f, moveJobs({ namespace, fn: 'f', to: 'g', seqs: [3] })).value).toBe(1);
    expect(used(f)).toEqual({ jobs: 2, bytes: 2 * BODY, functions: 2, running: 0 });
  });

  it('makes a schedule skip its job', () => {
    const f = limited({ jobs: 1 });
    const seq = f.schedule();
    for (const _ of [1, 2]) f.advance(60_000);
    expect(f.core.schedule(seq)).toMatchObject({ fired: 1, skipped: 1, skippedBy: 'quota/jobs/default' });
  });
});

it.each([
  [{ jobs: 2 }, 'jobs'],
  [{ bytes: 100 }, 'bytes'],
])('fails a fan-out above %j, which can be retried with more room', (quota, kind) => {
  const f = limited(quota);
  f.open(1);
  const list = f.submit();
  createGroup(f, 'all');
  const template = f.submit(related({ groupId: 'all', after: [on(f, list, 'each')] }, { function: 'g' }));
  settle(f, list, (seq, token) => complete(seq, token, JSON.stringify(['a', 'b', 'c'.repeat(100)])));
  expect(f.core.job(template)!.error!.message).toContain(`the quota on ${kind} of the namespace default`);
  limit(f, NO_QUOTA);
  retryJob(f, template);
  expect(used(f).jobs).toBe(3);
});

describe('the quota on bytes', () => {
  const refused = { refusal: 'LIMIT_REACHED', limit: 'quota/bytes/default' };

  it('counts a blob until its job is deleted, and a small payload until its job ends', () => {
    const f = limited({ bytes: 1_000 + BODY });
    f.open(9);
    const [large, small] = [f.submit({ payload: Buffer.alloc(0), payloadBlob: blob(1, 1_000) }), f.submit()];
    expect(f.trySubmit()).toMatchObject(refused);
    for (const seq of [large, small]) settle(f, seq);
    expect(used(restored(f)).bytes).toBe(1_000);
    f.advance(f.core.settings.retentionMs);
    expect(used(f).bytes).toBe(0);
  });

  it('lets a waiting payload shrink, but not grow', () => {
    const f = limited({ bytes: BODY });
    const id = idOf(f, f.submit(unique({ replace: true })));
    const update = (value: string) =>
      run(f, updateJob({ namespace, id, ifRevision: 0, payload: { value: Buffer.from(value) } }));
    expect(update('too long')).toMatchObject(refused);
    expect(f.trySubmit(unique({ replace: true }, { payload: Buffer.from('too long') }))).toMatchObject(
      refused,
    );
    expect(update('a').refusal).toBeNull();
    expect(f.trySubmit(unique({ replace: true }, { payload: Buffer.from('ab') })).disposition).toBe(
      'replaced',
    );
    expect(used(f).bytes).toBe(6);
  });

  it('gives results a room of their own, so that a full namespace can finish its jobs', () => {
    let f = limited({ bytes: 1_000 });
    f.open(9);
    const [first, second] = [f.submit(), f.submit({ payloadBlob: blob(1, 1_000 - 2 * BODY) })];
    settle(f, first, withResult(2, 600));
    expect(f.state(first)).toBe('succeeded');
    f = restored(f);
    const report = (size: number) =>
      f.outcome(0, withResult(3, size)(second, f.token(second))).outcomes.get(0)!.refusal;
    expect([report(401), report(400)]).toEqual(['RESULT_OVER_QUOTA', null]);
  });
});

it.each<[string, Command]>([
  ['pause', pause({ namespace, fn: 'g', paused: true })],
  ['moveJobs', moveJobs({ namespace, fn: 'f', to: 'g', seqs: [1] })],
  ['sharedLimitSet', sharedLimitSet({ namespace, name: 'api', reach: null, functions: ['g'], change: {} })],
  ['sessionFunctions', sessionFunctions({ session: 1, epoch: 1, functions: [asFunction('g')] })],
])('%s creates no function above the quota', (_, command) => {
  const f = limited({ functions: 1 });
  f.open(0);
  f.submit();
  expect(run(f, command)).toMatchObject({
    refusal: 'LIMIT_REACHED',
    limit: 'quota/functions/default',
    limitValue: 1,
  });
  expect(used(f).functions).toBe(1);
});

describe('the quota on running jobs', () => {
  it('gives a free slot to the function with the fewest running jobs, also after a restore', () => {
    let f = limited({ running: 2 });
    for (const fn of 'fg') f.open(9, [fn]);
    for (const fn of 'ffffgg') f.submit({ function: fn });
    expect(f.core.job(5)!.held).toMatchObject({ reason: 'quota-running', used: 2, max: 2 });
    const order = [1, 2];
    for (const seq of order) {
      f = restored(f);
      order.push(...assigned(f.outcome(f.core.job(seq)!.session, complete(seq, f.token(seq)), 20)));
    }
    expect(order).toEqual([1, 2, 5, 3, 6, 4]);
  });

  it('lets running jobs continue when it is lowered, and starts jobs when it is raised or lifted', () => {
    const f = limited({});
    f.open(9);
    for (const _ of [1, 2]) f.submit();
    limit(f, { running: 1 });
    for (const _ of [3, 4, 5]) f.submit();
    expect([settle(f, 1), heldBy(f, 3), settle(f, 2)]).toEqual([[], 'quota-running', [3]]);
    const change = (running: number) => assigned(f.do((b) => setQuota({ namespace, running }).encode(b)));
    expect([change(2), change(0)]).toEqual([[4], [5]]);
    expect(f.core.queue(namespace, 'f')!.flow).toBeUndefined();
  });

  it('limits the demand, and keeps no unused function', () => {
    const f = limited({ running: 2 });
    for (const _ of [1, 2, 3]) f.submit({ retentionMs: 0 });
    expect(f.core.queue(namespace, 'f')!.demand).toBe(2);
    for (const seq of [1, 2, 3]) cancelJob(f, seq);
    expect(f.core.unusedFunctions(9)).toBe(1);
  });
});

it.each([{ retainedJobsMax: 10 }, { retainedBytesMax: 200 }])(
  'evicts results of the namespace that has the most, even if they are in many functions (%j)',
  (settings) => {
    const f = limited({ jobs: 100 }, { retentionMs: 3_600_000, ...settings });
    const functions = [...'abcdefghijkl'];
    f.open(99, ['f'], true, 'quiet');
    f.open(99, functions);
    const quiet = [1, 2, 3, 4].map(() => f.trySubmit({}, 'quiet').seq);
    for (const seq of quiet) settle(f, seq);
    for (const fn of functions) settle(f, f.submit({ function: fn }));
    f.advance(60_000);
    expect(quiet.map((seq) => f.state(seq))).toEqual(Array(4).fill('succeeded'));
    expect(f.core.evictions.some(({ jobs }) => jobs > 0)).toBe(true);
  },
);

it('limits the number of namespaces with quotas, and stores nothing after the last one is lifted', () => {
  const f = limited({});
  const setAll = (jobs: number) =>
    f.do((b) => {
      for (let i = 0; i < QUOTAS_MAX; i++) setQuota({ namespace: `n${i}`, jobs }).encode(b);
    });
  setAll(1);
  expect([limit(f, { jobs: 1 }).limit, limit(f, { jobs: 2 }, 'n7').limit]).toEqual(['quotasMax', '']);
  setAll(0);
  expect([...f.core.pageHashes().keys()].filter((key) => key.startsWith('quotas'))).toEqual([]);
  expect(f.core.inspector.namespaces()).toEqual([]);
});
