import type { Client } from '../../../src/sdk/client/index.js';
import type { DurableHandler } from '../../../src/sdk/worker/index.js';
import type { SeededRandom } from '../../simulator/random.js';

export const DURABLE = 'stepping';

/** Returns a handler that takes each kind of step, and fails at random. `child` is the function of its children. */
export function randomSteps(random: SeededRandom, child: string): DurableHandler {
  return async (_job, step) => {
    step.onCancel(() => step.run('undo', () => random.below(100)));
    await step.run('run', () =>
      random.chance(200) ? Promise.reject(new Error('by chance')) : random.below(100),
    );
    await Promise.all([
      step.sleep('sleep', 1 + random.below(300)),
      step.wait('go', { timeoutMs: 1 + random.below(1_000) }),
    ]);
    const message = await step.receive('next', 'said', { timeoutMs: 1 + random.below(500) });
    if (!message.timedOut) await step.restart('again');
    await step.race('race', {
      child: () => step.call('racing', child, 'r'),
      message: () => step.receive('interruption', 'said', { timeoutMs: 1 + random.below(1_000) }),
      rest: () => step.sleep('patience', 1 + random.below(500)),
    });
    await step.map('children', child, ['a', 'b'], { timeoutMs: 1 + random.below(2_000) });
  };
}

/** Makes a random call for durable jobs, shared limits or workflows. */
export function randomDurableCall(
  random: SeededRandom,
  client: Client,
  fn: string,
  jobId: string,
): Promise<unknown> {
  const uniqueKey = `order ${random.below(8)}`;
  const groupId = `g${1 + random.below(4)}`;
  const budget = { running: random.below(6), cost: 50 + random.below(200), perMs: 100 + random.below(500) };
  const start = () => client.submit(DURABLE, 'x', { uniqueKey });
  return random.pick<() => Promise<unknown>>([
    start,
    start,
    () => client.signal({ function: DURABLE, uniqueKey }, 'go', random.below(2)),
    () => client.send({ function: DURABLE, uniqueKey }, 'said', 'x', { id: `m${random.below(20)}` }),
    () =>
      client.sendOrStart({ function: DURABLE, uniqueKey, payload: 'x' }, 'said', 'x', {
        id: `m${random.below(20)}`,
      }),
    () => client.cancelMany({ function: DURABLE, states: ['scheduled'] }),
    () =>
      client.retryMany({
        function: random.pick([fn, DURABLE]),
        states: [random.pick(['failed', 'scheduled'] as const)],
      }),
    () => client.limits.set('shared', { functions: [fn, DURABLE], ...budget, pauseMs: random.below(200) }),
    () => client.limits.delete('shared'),
    () => client.submit(fn, 'x', { cost: random.below(60) }),
    () => client.submit(fn, 'x', { retry: { atMostOnce: true } }),
    () => client.submit(fn, 'x', { groupId, uniqueKey: 'red' }),
    () => client.submit(fn, 'x', { after: { jobId, on: 'undo' } }),
    () => client.groups.cancel(groupId, { cleanUp: true }),
  ])();
}
