/** Goal: nothing but a retry by its id starts a job again that may have done its work, or that a newer job has overtaken. */
import { describe, expect, it } from 'vitest';
import { changeJobs } from '../../../../src/cluster/state/commands/change-jobs.js';
import { cancel, retry } from '../../../../src/cluster/state/commands/jobs.js';
import { moveJobs } from '../../../../src/cluster/state/commands/move-jobs.js';
import { queueDefaults } from '../../../../src/cluster/state/commands/queues.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { AT_MOST_ONCE, ENDLESS_RETRY, type FlowChange } from '../../../../src/cluster/state/types.js';
import { flowViolations } from '../../../simulator/flow-invariants.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import { asFunction, type CoreFixture, release } from './fixture.js';
import { assigned, idOf, settle, submitKeys, take } from './flow-fixture.js';
import { unique } from './group-fixture.js';

const namespace = 'default';
const ONCE = { retry: { ...ENDLESS_RETRY, maxAttempts: AT_MOST_ONCE, fallbacks: 0 } };
const down = failure('down');

function fixture(flow: FlowChange = {}): CoreFixture {
  const f = atRepairLevel({ initialBackoffMs: 1_000 }, flow);
  f.do((b) => b.level(SINCE.overtakenJobs));
  return f;
}

/** Returns the jobs that were retried. A replica from a snapshot must retry the same ones. */
function retryInBulk(f: CoreFixture, ...seqs: number[]): number[] {
  const conditions = { revisionMax: f.core.appliedIndex, errorCode: '', errorSignature: '' };
  const cancelling = { reason: '', graceMs: 0, sparesHolders: false };
  const command = changeJobs({
    action: 'retry',
    seqs,
    states: ['failed', 'cancelled'],
    ...conditions,
    ...cancelling,
  });
  const copy = restored(f);
  for (const one of [copy, f]) run(one, command);
  expect(copy.core.stateHash()).toBe(f.core.stateHash());
  return seqs.filter((seq) => ['queued', 'running'].includes(f.state(seq)));
}

const retryById = (f: CoreFixture, seq: number) => run(f, retry({ namespace, id: idOf(f, seq) })).refusal;
const becomeOnce = (f: CoreFixture) =>
  run(f, queueDefaults({ namespace, fn: 'f', defaults: { atMostOnce: true }, clear: [] }));

describe('a job that has become at most once does not start again', () => {
  const interrupted = { state: 'failed', error: { code: 'INTERRUPTED' } };

  it.each([{}, { ordered: true }])('after its backoff, and its neighbour gets the worker (%o)', (flow) => {
    const f = fixture(flow);
    submitKeys(f, 'ordered' in flow ? 'a' : '-');
    take(f, 1);
    settle(f, 1, failure('timeout after the charge', undefined, true));
    becomeOnce(f);
    take(f, 1);
    for (const one of [restored(f), f]) {
      expect(assigned(one.advance(1_000))).toEqual([]);
      expect(one.core.job(1)).toMatchObject({ ...interrupted, attempt: 1 });
      expect(assigned(submitKeys(one, 'ordered' in flow ? 'a' : '-'))).toEqual([2]);
      expect(flowViolations(one.core)).toEqual([]);
    }
  });

  it('when a worker with that definition comes, also after an attempt that was not counted', () => {
    const f = fixture();
    submitKeys(f, '---');
    take(f, 2);
    settle(f, 1, failure('timeout after the charge', undefined, true));
    settle(f, 2, release);
    f.advance(1_000);
    for (const one of [restored(f), f]) {
      one.open(9, [{ ...asFunction('f'), atMostOnce: true }]);
      expect([1, 2, 3].map((seq) => one.core.job(seq))).toMatchObject([
        interrupted,
        interrupted,
        { state: 'running' },
      ]);
      expect([retryById(one, 2), one.state(2)]).toEqual([null, 'running']);
    }
  });

  it('in a long poll, which goes on waiting', () => {
    const f = fixture();
    f.submit();
    take(f, 1);
    settle(f, 1, failure('down', undefined, true));
    becomeOnce(f);
    f.lease('poll', 1);
    f.advance(1_000);
    expect([f.state(1), f.state(f.submit())]).toEqual(['failed', 'running']);
  });
});

describe('a bulk retry skips', () => {
  it('an at-most-once job that has started, but not one that never ran', () => {
    const f = fixture();
    for (const spec of [ONCE, ONCE, {}, ONCE]) f.submit(spec);
    take(f, 3);
    settle(f, 1, release);
    settle(f, 2, down);
    settle(f, 3, down);
    run(f, cancel({ namespace, id: idOf(f, 4), reason: '', graceMs: 0 }));
    expect(retryInBulk(f, 1, 2, 3, 4)).toEqual([3, 4]);
    expect(retryById(f, 1)).toBeNull();
  });

  it('an event after which a newer one has succeeded, even if that is deleted', () => {
    const f = fixture({ ordered: true });
    submitKeys(f, 'aaab');
    take(f, 9);
    for (const seq of [1, 4]) settle(f, seq, down);
    settle(f, 2);
    settle(f, 3, down);
    f.advance(3_600_000);
    expect([f.state(2), retryInBulk(f, 1, 3, 4)]).toEqual(['gone', [3, 4]]);
    expect(retryById(f, 1)).toBeNull();
  });

  it.each([1, 2])('an event behind which a newer one waits or runs (%i slots)', (slots) => {
    const f = fixture({ ordered: true });
    submitKeys(f, 'aa');
    take(f, slots);
    settle(f, 1, down);
    expect(retryInBulk(f, 1)).toEqual([]);
  });

  it('an event whose successor was moved to another function', () => {
    const f = fixture({ ordered: true });
    submitKeys(f, 'aa');
    take(f, 1);
    settle(f, 1, down);
    f.do((b) => {
      b.pause(namespace, 'f', true);
      b.queueFlow(namespace, 'g', { ordered: true });
    });
    expect(run(f, moveJobs({ namespace, fn: 'f', to: 'g', seqs: [2] })).value).toBe(1);
    expect(retryInBulk(f, 1)).toEqual([]);
  });

  it('no event of an outage, and runs them in their order', () => {
    const f = fixture({ ordered: true });
    submitKeys(f, 'aaa');
    f.submit({ key: 'a', delayMs: 60_000 });
    take(f, 3);
    for (const seq of [1, 2, 3]) settle(f, seq, down);
    expect(retryInBulk(f, 1, 2, 3)).toEqual([1, 2, 3]);
    expect([take(f, 3), settle(f, 1), settle(f, 2)]).toEqual([[1], [2], [3]]);
  });

  it('no job that stops its key, and none whose key is not ordered', () => {
    for (const flow of [{ ordered: true, stopAfterFailure: true }, {}]) {
      const f = fixture(flow);
      submitKeys(f, 'aa');
      take(f, 1);
      settle(f, 1, down);
      expect(retryInBulk(f, 1)).toEqual([1]);
    }
  });

  it.each([
    ['a debounce', unique({ waiting: true, replace: true })],
    ['a unique key', { uniqueKey: 'u' }],
  ])('all but the newest job of %s', (_, spec) => {
    const f = fixture();
    take(f, 9);
    for (const seq of [1, 2, 3]) {
      f.submit(spec);
      settle(f, seq, down);
    }
    expect(retryInBulk(f, 1, 2, 3)).toEqual([3]);
    settle(f, 3, down);
    settle(f, f.submit({ ...spec, retentionMs: 0 }));
    expect([f.state(4), retryInBulk(f, 1, 2, 3)]).toEqual(['gone', []]);
  });

  it('a debounced job that failed while its successor waited', () => {
    const f = fixture();
    take(f, 9);
    for (const _ of [1, 2]) f.submit(unique({ waiting: true, replace: true }));
    settle(f, 1, down);
    settle(f, 2);
    expect(retryInBulk(f, 1)).toEqual([]);
  });
});
