import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { defineJob } from '../../../../src/sdk/client/index.js';
import { runSteps } from '../../../../src/sdk/testing/index.js';
import {
  type DurableHandler,
  NonRetryableError,
  type StepError,
  type Steps,
} from '../../../../src/sdk/worker/index.js';

const DAY = 86_400_000;
const MONTH = 30 * DAY;
const run = (handler: (step: Steps) => Promise<unknown>, options = {}) =>
  runSteps(defineJob('order'), (_, step) => handler(step), undefined, options);
const codeOf = ({ code }: StepError) => code;
const refuse = () => Promise.reject(new NonRetryableError('no'));

it('carries a subscription of 120 months through a deploy and a cancellation', async () => {
  const subscription = defineJob<number, never>('subscription');
  const [charges, invoices, refunds]: [string[], number[], number[]] = [[], [], []];
  const code =
    (hasInvoices: boolean): DurableHandler<typeof subscription> =>
    async ({ input }, step) => {
      let paid = input;
      step.onCancel(async () => {
        await step.sleep('notice', DAY);
        await step.run('refund', () => refunds.push(paid));
      });
      for (let month = 0; month < 12; month++) {
        await step.run(`charge-${month}`, ({ id }) => charges.push(id));
        paid++;
        if (hasInvoices && step.patched(`invoices-${month}`))
          await step.run(`invoice-${month}`, () => invoices.push(paid));
        await step.sleep(`month-${month}`, MONTH);
      }
      return step.restart(paid);
    };
  const report = await runSteps(subscription, code(false), 0, {
    deploy: { afterMs: 116.5 * MONTH, handler: code(true) },
    cancelAfterMs: 119.5 * MONTH,
  });
  expect(report).toMatchObject({ cancelled: true, elapsedMs: 119.5 * MONTH + DAY });
  expect([charges.length, new Set(charges).size, invoices, refunds]).toEqual([
    120,
    120,
    [118, 119, 120],
    [120],
  ]);
});

it('takes each message once and in order, across restarts', async () => {
  const messages = [0, 0, DAY].map((afterMs, value) => ({ name: 'chat', value, afterMs }));
  const report = await runSteps(
    defineJob<string, string>('chat'),
    async ({ input }, step) => {
      const { timedOut, value } = await step.receive('next', 'chat', { timeoutMs: 2 * DAY });
      return timedOut ? input : step.restart(input + value);
    },
    '>',
    { messages },
  );
  expect(report.result).toBe('>012');
});

it.each([
  ['restart', { result: 'hi' }],
  ['await', { result: 'hi' }],
  ['receive', { error: { code: 'INVALID_STEP' } }],
])('loses no message to the loser of a race (then: %s)', async (then, expected) => {
  const report = await runSteps(
    defineJob<boolean, unknown>('chat'),
    async ({ input: isSecond }, step) => {
      const next = step.receive('next', 'chat', { timeoutMs: MONTH });
      if (isSecond) return (await next).value;
      await Promise.race([next, step.sleep('tick', DAY)]);
      await step.sleep('work', 2 * DAY);
      if (then === 'restart') return step.restart(true);
      const first = then === 'await' ? await next : undefined;
      await step.receive('again', 'chat', { timeoutMs: 0 });
      return first?.value;
    },
    false,
    { messages: [{ name: 'chat', value: 'hi', afterMs: 2 * DAY }] },
  );
  expect(report).toMatchObject(expected);
});

it.each([
  [false, { result: ['ada', 'bob 0'] }],
  [true, { willRetry: false, error: { code: 'STEP_CHANGED', step: '1' } }],
])('copies the input of a child at the call, and fails if a replay changes it: %s', async (changes, end) => {
  let starts = 0;
  const report = await run(
    (step) => {
      const mail = { to: '' };
      const names = ['ada', `bob ${changes ? ++starts : 0}`];
      return Promise.all(names.map((to, i) => step.call(`${i}`, 'echo', Object.assign(mail, { to }))));
    },
    { children: { echo: ({ to }: { to: string }) => to } },
  );
  expect(report).toMatchObject(end);
});

it('spends the cost of a continuation that ends the job', async () => {
  const report = await run((step) => step.sleep('nap', 1));
  expect([report.outcome, report.cost]).toEqual(['succeeded', undefined]);
});

it('keeps a signal that came after its timeout for the next round', async () => {
  const report = await runSteps(
    defineJob<number, number>('plan'),
    async ({ input: month }, step) => {
      if (month === 3 || !(await step.wait('cancel', { timeoutMs: DAY })).timedOut) return month;
      await step.sleep('charge', DAY);
      return step.restart(month + 1);
    },
    0,
    { signals: { cancel: { afterMs: 1.5 * DAY } } },
  );
  expect(report.result).toBe(1);
});

it('times out actions and children, and takes a time in the past as now', async () => {
  const signals: AbortSignal[] = [];
  const report = await run(
    async (step) => [
      await step
        .run('hangs', ({ signal }) => new Promise(() => signals.push(signal)), { timeoutMs: 1 })
        .catch(codeOf),
      await step.map('late', 'f', [1], { timeoutMs: DAY }).catch(codeOf),
      await step.call('timely', 'f', 1, { timeoutMs: 3 * DAY, delayMs: -1 }),
      await step.wait('past', { timeoutMs: -1 }),
    ],
    { maxAttempts: 2, children: { f: () => 7 }, childMs: { f: 2 * DAY } },
  );
  expect(report).toMatchObject({ result: ['TIMEOUT', 'TIMEOUT', 7, { timedOut: true }], elapsedMs: 3 * DAY });
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, true]);
});

it('lets a timer that has won a race win the replay', async () => {
  const report = await run(async (step) => {
    let finish = (_: string): void => {};
    const winner = await Promise.race([
      step.run('slow', () => new Promise<string>((resolve) => (finish = resolve))),
      sleep(20, 'timer'),
    ]);
    await step.run(`after-${winner}`, () => finish('action'));
    await step.sleep('replay', 1);
    return winner;
  });
  expect(report.result).toBe('timer');
});

it('lets a signal win a race after a caught failure', async () => {
  const report = await run(
    async (step) => {
      const stop = step.wait('stop', { timeoutMs: MONTH }).then(() => 'stopped');
      await step.run('tool', refuse).catch(codeOf);
      const winner = await Promise.race([stop, step.sleep('idle', 9 * DAY)]);
      return step.run('bye', () => winner);
    },
    { signals: { stop: { afterMs: DAY } } },
  );
  expect(report).toMatchObject({ result: 'stopped', elapsedMs: DAY });
});

it('reports a full journal before the action runs', async () => {
  const action = vi.fn();
  const report = await run(async (step) => {
    for (let i = 0; ; i++) await step.run(`${i}`, action);
  });
  expect([action.mock.calls.length, report.error?.message]).toEqual([
    1_000,
    expect.stringContaining('limits.journal-steps-max'),
  ]);
});

it('records an action that ends after a cancellation, unless it has read its own signal', async () => {
  const cancel = new AbortController();
  const report = await run(
    (step) =>
      Promise.all([
        step.run('aware', ({ signal }) => sleep(1).then(() => signal.aborted)),
        step.run('charge', () => cancel.abort()),
      ]),
    { signal: cancel.signal },
  );
  expect(report.steps).toEqual(['charge']);
});

it('logs a child that the handler has left behind', async () => {
  const report = await runSteps(
    'f',
    (_, step) => Promise.race([step.call('pay', 'pay', 1), step.sleep('late', 1)]).then(String),
    '',
    {
      children: { pay: () => 1 },
      childMs: { pay: 9 },
    },
  );
  expect(report.logs).toEqual(['warning: step "pay": the handler has ended without its result']);
});
