import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { defineJob } from '../../../../src/sdk/client/index.js';
import { runSteps } from '../../../../src/sdk/testing/index.js';
import { NonRetryableError, Snooze, type StepError, type Steps } from '../../../../src/sdk/worker/index.js';

const DAY = 86_400_000;
const order = defineJob('order');
const run = (handler: (step: Steps) => Promise<unknown>, options = {}) =>
  runSteps(order, (_, step) => handler(step), undefined, options);
const failing = (times: number, error: Error = new Error('down')) => {
  const action = vi.fn(() => (action.mock.calls.length > times ? 'up' : Promise.reject(error)));
  return action;
};

it('runs each step once over days, and hides the waits from catch and finally', async () => {
  const [charge, cleanUp] = [vi.fn(() => new Date(0)), vi.fn()];
  const report = await run(
    async (step) => {
      try {
        const charged = await step.run('charge', charge);
        await step.sleep('pause', 3 * DAY);
        const wait = (name: string) => step.wait(name, { signals: ['yes', 'no'], timeoutMs: DAY });
        return [
          charged.length,
          await wait('first'),
          await wait('second'),
          await step.map('labels', 'label', [1, 2]),
        ];
      } finally {
        cleanUp();
      }
    },
    {
      signals: { yes: { afterMs: 4.6 * DAY }, no: { afterMs: 4.5 * DAY, value: 7 } },
      children: { label: (n: number) => -n },
    },
  );
  expect(report).toMatchObject({
    result: [24, { timedOut: true }, { signal: 'no', value: 7 }, [-1, -2]],
    elapsedMs: 4.5 * DAY,
  });
  expect([charge, cleanUp].map(({ mock }) => mock.calls.length)).toEqual([1, 1]);
});

it('gives each step all attempts, and replays a caught failure', async () => {
  const actions = [
    failing(2),
    failing(2),
    failing(5, new Snooze(10)),
    failing(3),
    failing(1, new NonRetryableError('no', { code: 'NO' })),
  ];
  const report = await run(
    async (step) => {
      const results: unknown[] = [];
      for (const [i, action] of actions.entries())
        results.push(
          await step.run(`s${i}`, action).catch((error: StepError) => `${error.code} ${error.message}`),
        );
      await step.sleep('replay', 1);
      return results;
    },
    { maxAttempts: 3 },
  );
  expect(report.result).toEqual(['up', 'up', 'up', 'Error step "s3": down', 'NO step "s4": no']);
  expect(actions.map(({ mock }) => mock.calls.length)).toEqual([3, 3, 6, 3, 1]);
});

it('stores a parallel step before the attempt fails or waits', async () => {
  const slow = vi.fn(() => sleep(20, 1));
  const flaky = failing(1);
  const report = await run((step) =>
    Promise.all([step.run('slow', slow), step.run('flaky', flaky), step.sleep('nap', 5).then(() => 2)]),
  );
  expect([report.result, slow.mock.calls.length]).toEqual([[1, 'up', 2], 1]);
});

const soldOut = () => Promise.reject(new NonRetryableError('sold out'));

it.each<[string, string, (step: Steps, flaky: () => unknown) => Promise<unknown>]>([
  ['runs', 'book undo mail', (step) => step.run('b', () => sleep(20))],
  ['is retried', 'undo mail', (step, flaky) => step.run('b', () => sleep(5).then(flaky))],
  ['has a child', 'undo mail', (step) => step.call('b', 'f')],
  ['sleeps', 'undo mail', (step) => step.sleep('b', 1)],
  ['waits', 'undo mail', (step) => step.wait('b', { timeoutMs: 1 })],
])('a parallel branch that %s books nothing after the undo', async (_, expected, first) => {
  for (const combine of ['all', 'allSettled'] as const) {
    const [done, flaky, refuse] = [[] as string[], failing(2), vi.fn(soldOut)];
    const report = await run(
      async (step) => {
        const act = (name: string) => step.run(name, () => done.push(name));
        const branches = [
          step.run('before', () => 1).then(() => step.run('a', refuse)),
          first(step, flaky).then(() => act('book')),
        ];
        await (combine === 'all' ? Promise.all(branches).catch(() => {}) : Promise.allSettled(branches));
        await act('undo');
        await step.sleep('pause', DAY);
        await act('mail');
      },
      { children: { f: () => 1 } },
    );
    expect(refuse).toHaveBeenCalledOnce();
    expect([report.outcome, done.join(' ')]).toEqual([
      'succeeded',
      combine === 'all' ? expected : 'book undo mail',
    ]);
  }
});

it.each([true, false])(
  'runs a step that a deploy has put before a stored failure (still called: %s)',
  async (isKept) => {
    let starts = 0;
    const report = await run(async (step) => {
      if (++starts > 1) await step.run('new', () => 1);
      if (starts === 1 || isKept) await step.run('a', soldOut).catch(() => {});
      await step.sleep('pause', 1);
      return step.run('last', () => 2);
    });
    expect(report).toMatchObject({ result: 2, steps: ['a', 'pause', 'new', 'last'] });
  },
);

it.each([true, { by: 'sales' }])('rejects a signal that is only its value: %j', async (yes) => {
  await expect(run(async () => {}, { signals: { yes } })).rejects.toThrow('signals.yes');
});

it.each<[string, (step: Steps) => Promise<unknown>]>([
  ['sleep', (step) => step.sleep('b', 1)],
  ['action', (step) => step.run('b', () => 1)],
])('a race keeps its winner: %s', async (_, fast) => {
  const report = await run(async (step) => {
    const winner = await Promise.race([step.sleep('a', 9).then(() => 'a'), fast(step).then(() => 'b')]);
    await step.sleep(`after-${winner}`, DAY);
    return winner;
  });
  expect(report).toMatchObject({ result: 'b', steps: ['a', 'b', 'after-b'] });
});

it.each([
  [[3, 1, 2, 1], { result: [-3, -1, -2, -1] }],
  [[6, 7, 8, 9], { error: { code: 'STEP_CHANGED' } }],
  [[1, 1, 2, 9], { outcome: 'failed' }],
])('finds the children of the inputs %j in a replay', async (later, expected) => {
  const first = [[1, 1, 2, 3]];
  const children = { f: (n: number) => -n };
  expect(await run((step) => step.map('all', 'f', first.pop() ?? later), { children })).toMatchObject(
    expected,
  );
});

let replays = 0;
it.each<[string, (step: Steps) => Promise<unknown>]>([
  ['the name occurs twice', (step) => step.run('a', () => 1).then(() => step.run('a', () => 2))],
  ['it is inside the step "outer"', (step) => step.run('outer', () => step.sleep('a', 1))],
  ['cannot be stored: result', (step) => step.run('a', () => new Set())],
  ['the result has 1100002 bytes', (step) => step.run('a', () => 'x'.repeat(1_100_000))],
  ['expected a function', (step) => step.run('a', Promise.resolve() as never)],
  ['options', (step) => Reflect.apply(step.run, step, ['a', () => 1, { retry: {} }])],
  ['timeoutMs: expected', (step) => step.wait('a', undefined as never)],
  ['the handler returned before its end', (step) => [step.sleep('a', 9), step.sleep('b', 1)][1]!],
  ['unseen', (step) => [step.run('a', failing(9, new NonRetryableError('unseen'))), sleep(5)][1]!],
  ['it is stored as a sleep', (step) => (replays++ === 0 ? step.sleep('a', 1) : step.run('a', () => 1))],
  ['it began with 2 payloads', (step) => step.map('a', 'f', Array(replays++ === 0 ? 2 : 1).fill(0))],
])('fails the job, whatever the handler catches: %s', async (text, handler) => {
  replays = 0;
  const report = await run((step) => handler(step).catch(() => {}), { children: { f: () => 1 } });
  expect(report).toMatchObject({
    outcome: 'failed',
    error: { message: expect.stringContaining(`step "a": ${text}`) },
  });
});

it('does not record a step that may have given up after an abort', async () => {
  const cancel = new AbortController();
  const report = await runSteps(
    order,
    (_, step, ctx) =>
      step.run('charge', () => {
        cancel.abort();
        return ctx.signal.aborted ? undefined : 'charged';
      }),
    undefined,
    { signal: cancel.signal },
  );
  expect(report).toMatchObject({ outcome: 'failed', steps: [] });
});

it('does not record a step that has caught the refusal of a step inside it', async () => {
  const report = await run((step) => step.run('outer', () => step.run('inner', () => 1).catch(() => 0)));
  expect(report).toMatchObject({ error: { code: 'INVALID_STEP' }, steps: [] });
});
