import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { attempt } from '../../../../src/sdk/testing/attempt.js';
import { runSteps } from '../../../../src/sdk/testing/index.js';
import { MadeUpJournal } from '../../../../src/sdk/testing/made-up-journal.js';
import { type Handler, Snooze, type Steps } from '../../../../src/sdk/worker/index.js';
import { Abandoned } from '../../../../src/sdk/worker/steps/abandoned.js';
import { withSteps } from '../../../../src/sdk/worker/steps/steps.js';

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

/** Lets time pass until the attempt has ended. */
async function ended<T>(attempt: Promise<T>): Promise<T> {
  let isOver = false;
  void attempt.then(() => (isOver = true));
  while (!isOver) {
    await vi.advanceTimersByTimeAsync(500);
    await new Promise(setImmediate);
  }
  return attempt;
}

const work = (ms: number) => ms > 0 && new Promise((resolve) => setTimeout(resolve, ms));

/** Orders whose id begins with "bad" fail. `around` stands before the step, and gets the id. */
function ordersWith(around: (id: string, ship: () => Promise<unknown>) => Promise<unknown>) {
  const refunded: string[] = [];
  const ids: string[] = [];
  const start = workerOf((step) => {
    const id = ids.shift()!;
    const ship = () => step.run('ship', () => (id.startsWith('bad') ? down() : 1));
    return around(id, () => ship().catch(() => refunded.push(id)));
  });
  const order = (id: string) => {
    ids.push(id);
    return start(id);
  };
  return { refunded, order };
}

const slowly = async (id: string, ship: () => Promise<unknown>) => {
  await work(id.startsWith('slow') ? 600_000 : 0);
  return ship();
};

it('explains a stall after a failed attempt, and runs no catch', async () => {
  const { order, refunded } = ordersWith(slowly);
  for (const id of ['bad', 'slow']) await ended(order(id));
  expect(refunded).toEqual([]);
  expect(vi.mocked(process.emitWarning).mock.calls.join()).toMatch(/may hold a lock.*pass unwind: true/);
});

it('with the option, the failures of other jobs do not fill a limiter', async () => {
  const { limit, state } = limiter(2);
  const ship = vi.fn(() => 1);
  for (let i = 0; i < 3; i++) ship.mockImplementationOnce(down as never);
  const start = workerOf((step) => limit(() => step.run('ship', ship)), true);
  const outcomes: string[] = [];
  for (const id of ['a', 'b', 'c', 'd']) outcomes.push((await ended(start(id))).outcome);
  expect([outcomes, state.free]).toEqual([['failed', 'failed', 'failed', 'succeeded'], 2]);
});

it('runs no catch if the retry of the same job is slow', async () => {
  const refund = vi.fn();
  const ship = vi.fn(() => 1).mockImplementationOnce(down as never);
  const start = workerOf(async (step) => {
    await work(ship.mock.calls.length * 600_000);
    await step.run('ship', ship).catch(refund);
  });
  for (const outcome of ['failed', 'succeeded']) expect((await ended(start('job'))).outcome).toBe(outcome);
  expect(refund).not.toHaveBeenCalled();
});
