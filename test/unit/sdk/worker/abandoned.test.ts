import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { attempt } from '../../../../src/sdk/testing/attempt.js';
import { runSteps } from '../../../../src/sdk/testing/index.js';
import { MadeUpJournal } from '../../../../src/sdk/testing/made-up-journal.js';
import { type Handler, NonRetryableError, Snooze, type Steps } from '../../../../src/sdk/worker/index.js';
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

it.each([1, 2])('frees all %i places of a limiter when the same job stalls', async (places) => {
  const { limit, state } = limiter(places);
  const action = vi.fn(down);
  const start = workerOf((step) => limit(() => step.run('ask', action)));
  for (let i = 0; i < places; i++) await start('job');
  expect(await ended(start('job'))).toMatchObject({
    outcome: 'snoozed',
    retryAfterMs: 0,
    logs: [expect.stringContaining('pass unwind: true')],
  });
  expect([state.free, action.mock.calls.length]).toEqual([places, places]);
});

it('frees a lock that is followed by slow work', async () => {
  const { limit, state } = limiter(1);
  const action = vi.fn(() => 1).mockImplementationOnce(down as never);
  const start = workerOf((step) =>
    limit(async () => {
      await work(500);
      await step.run('ask', action);
    }),
  );
  const outcomes: string[] = [];
  for (let i = 0; i < 4; i++) outcomes.push((await ended(start('job'))).outcome);
  expect([outcomes, state.free]).toEqual([['failed', 'snoozed', 'snoozed', 'succeeded'], 1]);
});

/** Orders whose id begins with "bad" fail. `around` stands before the step, and gets the id. */
function ordersWith(
  around: (id: string, ship: () => Promise<unknown>) => Promise<unknown>,
  unwind?: boolean,
) {
  const refunded: string[] = [];
  const ids: string[] = [];
  const start = workerOf((step) => {
    const id = ids.shift()!;
    const ship = () => step.run('ship', () => (id.startsWith('bad') ? down() : 1));
    return around(id, () => ship().catch(() => refunded.push(id)));
  }, unwind);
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

it('only warns if a job is slow after another one has passed', async () => {
  const { order, refunded } = ordersWith(slowly);
  for (const id of ['bad', 'good', 'slow']) await ended(order(id));
  expect(refunded).toEqual([]);
  expect(vi.mocked(process.emitWarning).mock.calls.join()).toMatch(/may hold a lock.*pass unwind: true/);
});

it('unwinds no handler of another job while several are slow, if others pass', async () => {
  const { order, refunded } = ordersWith(slowly);
  await order('bad');
  for (const id of ['slow 1', 'slow 2']) void order(id);
  for (let i = 0; i < 15; i++) {
    await vi.advanceTimersByTimeAsync(30_000);
    await ended(order(`good ${i}`));
  }
  expect(refunded).toEqual([]);
});

it('with unwind: false, a blocked function unwinds nothing', async () => {
  const { order, refunded } = ordersWith(slowly, false);
  for (const id of ['bad', 'slow']) await ended(order(id));
  expect(refunded).toEqual([]);
});

it.each([1, 2])('frees a limiter of %i that other jobs have filled, and keeps it free', async (places) => {
  const { limit, state } = limiter(places);
  const { order } = ordersWith((_, ship) => limit(ship));
  for (let i = 0; i < places; i++) await order(`bad ${i}`);
  expect((await ended(order('good'))).outcome).toBe('succeeded');
  await vi.advanceTimersByTimeAsync(1_000);
  expect(state.free).toBe(places);
  await order('bad again');
  await new Promise(setImmediate);
  expect(state.free).toBe(places);
});

it('frees the lock of one key if all attempts wait for it', async () => {
  const { limit } = limiter(1);
  const { order } = ordersWith((id, ship) => (id.endsWith('acme') ? limit(ship) : ship()));
  await order('bad of acme');
  await vi.advanceTimersByTimeAsync(1_000);
  await order('good of another key');
  await vi.advanceTimersByTimeAsync(1_000);
  const reports = await ended(Promise.all([order('first of acme'), order('second of acme')]));
  expect(reports.map(({ outcome }) => outcome)).toEqual(['succeeded', 'succeeded']);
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

it.each(['takes a step', 'returns', 'throws'])(
  'repeats an attempt that %s after a finally has run beside it',
  async (end) => {
    let [starts, cleanUps, pages] = [0, 0, 0];
    const results: number[] = [];
    const start = workerOf(async (step) => {
      const number = ++starts;
      try {
        pages = 0;
        for (let page = 0; page < 10; page++, pages++) await work(number === 1 ? 0 : 900);
        if (number === 2 && end === 'returns') return pages;
        if (number === 2 && end === 'throws') throw new NonRetryableError('a page is missing');
        return await step.run('pack', () => (number === 1 ? down() : results.push(pages)));
      } finally {
        pages = 0;
        // This outlasts the disturbed attempt.
        await work(number === 1 ? 8_000 : 0);
        pages = 0;
        cleanUps++;
      }
    });
    const outcomes: unknown[] = [];
    for (let i = 0; i < 3; i++) outcomes.push((await ended(start('job'))).outcome);
    expect(outcomes).toEqual(['failed', 'snoozed', 'succeeded']);
    expect([results, cleanUps]).toEqual([[10], end === 'takes a step' ? 2 : 3]);
  },
);

it('keeps only the latest abandoned handlers', async () => {
  const { limit, state } = limiter(100);
  const start = workerOf((step) => limit(() => step.run('ask', down)));
  for (let i = 0; i < 100; i++) await start('job');
  await ended(start('job'));
  expect(state.free).toBe(64);
});

it('does not unwind the handler of a job that has succeeded for a later job with its id', async () => {
  const refund = vi.fn();
  const ship = vi.fn(() => 1).mockImplementationOnce(down as never);
  const start = workerOf(async (step) => {
    await work(ship.mock.calls.length === 2 ? 30_000 : 0);
    await step.run('ship', ship).catch(refund);
  });
  for (const outcome of ['failed', 'succeeded', 'succeeded'])
    expect((await ended(start('job'))).outcome).toBe(outcome);
  expect(refund).not.toHaveBeenCalled();
});

it.each([
  [undefined, 1],
  [true, 0],
  [false, 0],
])('warns once of abandoned handlers, unless unwind is chosen: %s', async (unwind, count) => {
  await runSteps(`unwind-${unwind}`, (_, step) => step.run('ship', down), '', { unwind });
  expect(vi.mocked(process.emitWarning).mock.calls).toEqual(
    Array(count).fill([
      expect.stringMatching(/^unwind-undefined: .* pass unwind: true/),
      { type: 'GearmeshWarning', code: 'GEARMESH_HANDLER_ABANDONED' },
    ]),
  );
});

it.each([
  ['after the abandoned step', 0, 0, 600_000, undefined],
  ['as in the abandoned attempt', 30_000, 30_000, 0, undefined],
  ['with unwind: false', 0, 600_000, 0, false],
])('takes slow work for no stall: %s', async (_, firstMs, beforeMs, afterMs, unwind) => {
  const refund = vi.fn();
  const ship = vi.fn(() => 1).mockImplementationOnce(down as never);
  const start = workerOf(async (step) => {
    await work(ship.mock.calls.length === 0 ? firstMs : beforeMs);
    await step.run('ship', ship).catch(refund);
    await work(afterMs);
  }, unwind);
  for (const outcome of ['failed', 'succeeded']) expect((await ended(start('job'))).outcome).toBe(outcome);
  expect(refund).not.toHaveBeenCalled();
});
