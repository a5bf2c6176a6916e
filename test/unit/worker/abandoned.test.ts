import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { JobSpec } from '../../../proto/gen/gearmesh/v1/job.js';
import { attempt } from '../../../src/testing/attempt.js';
import { runSteps } from '../../../src/testing/index.js';
import { MadeUpJournal } from '../../../src/testing/made-up-journal.js';
import { type Handler, Snooze, type Steps } from '../../../src/worker/index.js';
import { Abandoned } from '../../../src/worker/steps/abandoned.js';
import { withSteps } from '../../../src/worker/steps/steps.js';

const down = () => Promise.reject(new Error('503'));

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'setTimeout', 'clearTimeout', 'performance'] });
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** Returns a function that starts the first attempt of a job, on one worker. */
function workerOf(handler: (step: Steps) => Promise<unknown>, unwind?: boolean) {
  const wrapped = withSteps(
    'f',
    (_: unknown, step: Steps) => handler(step),
    new Abandoned(unwind),
  ) as Handler;
  return async (id: string) =>
    (await attempt(JobSpec.create({ id, function: 'f' }), 'default', wrapped, {}, new MadeUpJournal({})))
      .report;
}

function limiter(places: number) {
  const line: (() => void)[] = [];
  const state = { free: places };
  const limit = async (work: () => Promise<unknown>) => {
    if (state.free > 0) state.free--;
    else await new Promise<void>((resolve) => line.push(resolve));
    try {
      return await work();
    } finally {
      if (line.length > 0) line.shift()!();
      else state.free++;
    }
  };
  return { limit, state };
}

it.each([new Error('503'), new Snooze(1)])('shows a handler no passing failure: %s', async (error) => {
  const events: string[] = [];
  const ship = vi.fn(() => events.push('shipped')).mockRejectedValueOnce(error);
  await runSteps('f', async (_, step) => {
    try {
      await step.run('ship', ship);
    } catch {
      events.push('refunded');
    } finally {
      events.push('ended');
    }
  });
  expect(events).toEqual(['shipped', 'ended']);
});

it('warns of a lock that a waiting handler has kept', async () => {
  const { limit } = limiter(1);
  const start = workerOf((step) => limit(() => step.sleep('pack', 9)));
  await start('a');
  void start('b');
  await vi.advanceTimersByTimeAsync(70_000);
  expect(vi.mocked(process.emitWarning).mock.calls.join()).toContain(
    'A lock around a wait is never released',
  );
});

it('unwinds at once with the option, also a branch that is not awaited yet and wraps its errors later', async () => {
  const { emit } = process;
  let [locks, tries] = [0, 0];
  const report = await runSteps(
    'f',
    async (_, step) => {
      const locked = async (work: () => Promise<unknown>) => {
        locks++;
        await work().finally(() => locks--);
      };
      const later = locked(() => step.sleep('slow', 9)).catch(async () => {
        await sleep(1);
        throw new Error('no preview');
      });
      await locked(() => step.run('flaky', () => ++tries > 2 || down()));
      await later;
    },
    '',
    { unwind: true, maxAttempts: 2 },
  );
  await sleep(5);
  expect([report.outcome, locks, tries, process.emit]).toEqual(['failed', 0, 2, emit]);
});

it.each([
  ['same', 5_000],
  ['other', 61_000],
])('frees all places of a limiter when the %s job stalls', async (id, ms) => {
  const { limit, state } = limiter(2);
  const action = vi.fn(down);
  const start = workerOf((step) => limit(() => step.run('ask', action)));
  await start('same');
  await start('same');
  const stalled = start(id);
  await vi.advanceTimersByTimeAsync(ms - 1);
  expect(action).toHaveBeenCalledTimes(2);
  await vi.advanceTimersByTimeAsync(100);
  expect((await stalled).logs).toEqual([expect.stringContaining('set the option unwind')]);
  await start('next');
  expect(state.free).toBe(2);
});

it('keeps only the latest abandoned handlers', async () => {
  const { limit, state } = limiter(100);
  const start = workerOf((step) => limit(() => step.run('ask', down)));
  for (let i = 0; i < 100; i++) await start('job');
  const stalled = start('job');
  await vi.advanceTimersByTimeAsync(6_000);
  await stalled;
  await new Promise(setImmediate);
  expect(state.free).toBe(64);
});

it.each([
  ['after the abandoned step', 0, 0, 600_000, undefined],
  ['as in the abandoned attempt', 30_000, 30_000, 0, undefined],
  ['with unwind: false', 0, 600_000, 0, false],
])('takes slow work for no stall: %s', async (_, firstMs, beforeMs, afterMs, unwind) => {
  const refund = vi.fn();
  const ship = vi.fn(() => 1).mockImplementationOnce(down as never);
  const work = (ms: number) => ms > 0 && new Promise((resolve) => setTimeout(resolve, ms));
  const start = workerOf(async (step) => {
    await work(ship.mock.calls.length === 0 ? firstMs : beforeMs);
    await step.run('ship', ship).catch(refund);
    await work(afterMs);
  }, unwind);
  for (const outcome of ['failed', 'succeeded']) {
    let ended: string | undefined;
    void start('job').then((report) => (ended = report.outcome));
    while (ended === undefined) await vi.advanceTimersByTimeAsync(1_000);
    expect(ended).toBe(outcome);
  }
  expect(refund).not.toHaveBeenCalled();
});
