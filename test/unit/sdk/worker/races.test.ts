import { once } from 'node:events';
import { expect, it, vi } from 'vitest';
import { defineJob } from '../../../../src/sdk/client/index.js';
import { runSteps } from '../../../../src/sdk/testing/index.js';
import { NonRetryableError, type StepError, type Steps } from '../../../../src/sdk/worker/index.js';

const DAY = 86_400_000;
const timeoutMs = 30 * DAY;
const run = (handler: (step: Steps) => Promise<unknown>, options = {}) =>
  runSteps(defineJob('order'), (_, step) => handler(step), undefined, options);
const refuse = () => Promise.reject(new NonRetryableError('no', { code: 'NO' }));

it('keeps the winner, and the work of a loser up to its end, in each replay', async () => {
  const report = await run(
    async (step) => {
      const notes: unknown[] = [];
      const read = async () => {
        for (let turn = 0; ; turn++) notes.push(await step.call(`read-${turn}`, 'read', turn));
      };
      const { winner } = await step.race('race', { read, stop: () => step.wait('stop', { timeoutMs }) });
      await step.sleep(`after ${winner} ${notes}`, 9 * DAY);
      return notes;
    },
    { children: { read: String }, childMs: { read: DAY }, signals: { stop: { afterMs: 2.5 * DAY } } },
  );
  expect(report).toMatchObject({ result: ['0', '1'], logs: [], elapsedMs: 11.5 * DAY });
  expect(report.steps.slice(-3)).toEqual(['read-2', 'race', 'after stop 0,1']);
});

it('aborts a losing action, waits for its end, and does not retry it', async () => {
  const events: string[] = [];
  const slow = async ({ signal }: { signal: AbortSignal }) => {
    await once(signal, 'abort');
    await new Promise(setImmediate);
    events.push('aborted');
    throw signal.reason;
  };
  const report = await run(async (step) => {
    const { value } = await step.race('race', {
      slow: () => step.run('slow', slow),
      quick: () => step.run('quick', () => 7),
    });
    await step.run('next', () => events.push('next'));
    await step.sleep('replay', 1);
    return value;
  });
  expect([report.result, events]).toEqual([7, ['aborted', 'next']]);
});

it('does not repeat a failed action whose rival has ended meanwhile', async () => {
  const answer = vi.fn(() => Promise.reject(new Error('503')));
  const report = await run((step) =>
    step.race('race', { answer: () => step.run('answer', answer), stop: () => step.sleep('stop', 0) }),
  );
  expect([report.result, answer.mock.calls.length]).toEqual([{ winner: 'stop' }, 1]);
});

it('lets an error win, or be handled, while a rival has a child', async () => {
  const report = await run(
    async (step) => {
      const race = (name: string, fail: () => Promise<unknown>) =>
        step.race(name, { fail, child: () => step.call(`${name}-child`, 'f') });
      return [
        await race('a', () => step.run('x', refuse)).catch(({ code }: StepError) => code),
        await race('b', () => step.run('y', refuse).catch(() => step.run('z', () => 'fallback'))),
        await step.sleep('replay', 1),
      ];
    },
    { children: { f: () => 1 }, childMs: { f: DAY } },
  );
  expect(report).toMatchObject({ result: ['NO', { winner: 'fail', value: 'fallback' }, null], elapsedMs: 1 });
});

it.each([0, 1.5 * DAY])('loses no message to a loser (after %i ms)', async (afterMs) => {
  const report = await run(
    async (step) => {
      const got: unknown[] = [];
      for (let turn = 0; turn < 3; turn++) {
        const receive = (name: string) => () => step.receive(`${name}-${turn}`, name, { timeoutMs });
        const tick = () => step.sleep(`tick-${turn}`, DAY);
        got.push((await step.race(`race-${turn}`, { a: receive('a'), b: receive('b'), tick })).winner);
      }
      return got.sort();
    },
    { messages: ['a', 'b'].map((name) => ({ name, afterMs })) },
  );
  expect(report.result).toEqual(['a', 'b', 'tick']);
});

it('runs the clean-up that a loser has registered', async () => {
  const undo = vi.fn();
  const book = (step: Steps) => {
    step.onCancel(() => step.run('undo', undo));
    return step.sleep('slow', 9);
  };
  await run(
    (step) =>
      step
        .race('race', { book: () => book(step), late: () => step.sleep('late', 1) })
        .then(() => step.sleep('rest', DAY)),
    { cancelAfterMs: 99 },
  );
  expect(undo).toHaveBeenCalledOnce();
});

let starts = 0;
it.each<[string, (step: Steps) => Promise<unknown>]>([
  ['expected an object with functions', (step) => step.race('race', {})],
  ['expected an object with functions', (step) => step.race('race', { a: step.sleep('a', 1) as never })],
  ['it is inside a race', (step) => step.race('race', { a: () => step.restart(1) })],
  ['it is inside the step', (step) => step.run('a', () => step.race('race', { a: () => 1 }))],
  ['step "a": no', (step) => [step.race('race', { a: () => step.run('a', refuse) }), step.sleep('b', 1)][1]!],
  ['another winner', (step) => step.race('race', { [++starts]: () => 1 }).then(() => step.sleep('a', 1))],
])('fails the job: %s', async (text, handler) => {
  expect((await run((step) => handler(step).catch(() => {}))).error?.message).toContain(text);
});
