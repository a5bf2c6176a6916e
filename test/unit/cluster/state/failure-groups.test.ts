import { expect, it } from 'vitest';
import { acknowledgeJob, failuresDelivered } from '../../../../src/cluster/state/commands/jobs.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { atRepairLevel, failure, restored, run } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { withOldLevels } from './fixture.js';
import { idOf, settle, submitKeys, submitMany, take, withFlow } from './flow-fixture.js';

const groups = (f: CoreFixture) =>
  f.core
    .failureGroups(() => true)
    .map(({ signature, jobs, unacknowledged }) => [signature, jobs, unacknowledged]);
const acknowledge = (f: CoreFixture, seq: number) =>
  run(f, acknowledgeJob({ namespace: 'default', id: idOf(f, seq) }));
const queueOf = (f: CoreFixture) => f.core.queue('default', 'f')!;

function failAll(f: CoreFixture, messages: readonly string[], foreground = false): void {
  submitMany(f, messages.length, () => ({ foreground }));
  for (const [i, seq] of take(f, messages.length).entries()) settle(f, seq, failure(messages[i]!));
}

it('a failed job is unacknowledged until it is acknowledged, retried, deleted or expired', () => {
  const f = atRepairLevel({ failedRetentionMs: 1_000 });
  failAll(f, ['port 1', 'port 2', 'port 3', 'port 4', 'full']);
  expect(groups(f)).toEqual([
    ['E: port *', 4, 4],
    ['E: full', 1, 1],
  ]);
  expect([acknowledge(f, 1).value, acknowledge(f, 1).value]).toEqual([1, 0]);
  f.do((b) => b.retry('default', idOf(f, 4)));
  f.do((b) => b.delete('default', idOf(f, 5)));
  expect(acknowledge(f, 4).refusal).toBe('WRONG_STATE');
  for (const one of [f, restored(f)]) {
    expect(groups(one)).toEqual([['E: port *', 3, 2]]);
    expect(one.core.failureGroups(() => true)[0]!.exampleId).toBe(idOf(f, 3));
    expect(queueOf(one).unacknowledged).toBe(2);
  }
  f.advance(1_000);
  expect([groups(f), queueOf(f).unacknowledged]).toEqual([[], 0]);
});

it('an acknowledgement holds only for the failure that was delivered', () => {
  const f = atRepairLevel();
  failAll(f, ['down'], true);
  const delivered = failuresDelivered([{ seq: 1, revision: f.core.job(1)!.revision }]);
  run(f, delivered);
  expect(f.core.job(1)!.unacknowledged).toBe(false);
  f.do((b) => b.retry('default', idOf(f, 1)));
  take(f, 1);
  settle(f, 1, failure('down'));
  run(f, delivered);
  expect(f.core.job(1)!.unacknowledged).toBe(true);
});

it('of the failures from below the level, only those of background jobs are unacknowledged', () => {
  withOldLevels();
  const f = withFlow();
  failAll(f, ['background']);
  failAll(f, ['foreground'], true);
  f.do((b) => b.level(SINCE.jobRepairs));
  expect(groups(f)).toEqual([
    ['E: background', 1, 1],
    ['E: foreground', 1, 0],
  ]);
});

it('signatures above the limit share a group, which stays correct when room appears', () => {
  const f = atRepairLevel();
  const word = (i: number): string => `w${String(i).replace(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!)}`;
  failAll(
    f,
    Array.from({ length: 103 }, (_, i) => word(i)),
  );
  expect(groups(f)).toHaveLength(101);
  expect(groups(f)[0]).toEqual(['various other errors', 3, 3]);
  for (const seq of [1, 2]) f.do((b) => b.delete('default', idOf(f, seq)));
  failAll(f, [word(102), word(103)]);
  f.do((b) => b.delete('default', idOf(f, 103)));
  expect(groups(f)).toEqual(
    expect.arrayContaining([
      ['various other errors', 3, 3],
      [`E: ${word(103)}`, 1, 1],
    ]),
  );
  for (const seq of [3, 104]) f.do((b) => b.delete('default', idOf(f, seq)));
  failAll(f, [word(102)]);
  expect(groups(f)).toContainEqual([`E: ${word(102)}`, 1, 1]);
  f.do((b) => b.purge('default', 'f', ['failed']));
  expect([groups(f), queueOf(f).unacknowledged]).toEqual([[], 0]);
});

it('evicted failed jobs are counted, but not deleted or succeeded ones', () => {
  const f = atRepairLevel({ retainedJobsMax: 2 });
  submitKeys(f, '---');
  for (const seq of take(f, 3)) settle(f, seq);
  f.do((b) => b.purge('default', 'f', ['succeeded']));
  failAll(f, ['a', 'a', 'a', 'a', 'a']);
  f.do((b) => b.purge('default', 'f', ['failed']));
  expect(queueOf(restored(f)).totals.failedEvicted).toBe(3);
});
