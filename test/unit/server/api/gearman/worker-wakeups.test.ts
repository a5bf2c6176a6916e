import { expect, it } from 'vitest';
import { WorkerWakeups } from '../../../../../src/server/api/gearman/worker-wakeups.js';
import { newWorld, pass } from '../../../cluster/node/parts.js';

/** Creates sleeping workers. The first `busy` of them never respond, and the others after `answerMs`. */
function sleepers(count: number, busy: number, answerMs = 1) {
  const world = newWorld();
  const clock = world.clock(0);
  const wakeups = new WorkerWakeups(clock);
  const [woken, withdrawn] = [new Set<number>(), new Set<number>()];
  for (let i = 0; i < count; i++) {
    const worker = {
      lastReadMs: -1,
      isWaitingFor: (fn: string) => fn === 'f' && !withdrawn.has(i),
      withdrawCredit: () => void withdrawn.add(i),
      wake(): void {
        woken.add(i);
        if (i < busy) return;
        clock.setTimer(answerMs, () => {
          worker.lastReadMs = clock.monotonicMs();
          wakeups.answered(answerMs);
          if (withdrawn.delete(i)) wakeups.credited(worker);
        });
      },
    };
    wakeups.credited(worker);
  }
  return { world, wakeups, woken, withdrawn };
}

it.each([0, 1, 10, 500])(
  'a missed reservation wakes few of 2,000 workers beyond the %i busy ones before them',
  async (busy) => {
    const { world, wakeups, woken, withdrawn } = sleepers(2_000, busy);
    wakeups.missed('f');
    await pass(world, 50);
    expect(withdrawn.size).toBe(busy);
    expect(woken.size).toBeGreaterThan(busy);
    expect(woken.size).toBeLessThanOrEqual(2 * busy + 3);
  },
);

it('workers that all answer after 40 ms get more time, and keep their credit from then on', async () => {
  const { world, wakeups, woken, withdrawn } = sleepers(2_000, 0, 40);
  wakeups.missed('f');
  await pass(world, 200);
  expect(wakeups.allowanceMs).toBe(80);
  woken.clear();
  wakeups.missed('f');
  await pass(world, 39);
  expect([woken.size, withdrawn.size]).toEqual([3, 0]);
});

it('the late answers of busy workers give no more time while any worker answers quickly', () => {
  const { wakeups } = sleepers(0, 0);
  for (let i = 0; i < 100; i++) {
    wakeups.answered(i % 10 === 9 ? 0.2 : 5_000);
    expect(wakeups.allowanceMs).toBe(0);
  }
});
