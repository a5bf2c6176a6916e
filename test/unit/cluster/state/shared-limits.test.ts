import { expect, it } from 'vitest';
import { sharedLimitDelete, sharedLimitSet } from '../../../../src/cluster/state/commands/shared-limits.js';
import { COST_KEY, type LimitUse, type SharedSettings } from '../../../../src/cluster/state/types.js';
import { CoreFixture, complete } from './fixture.js';
import { assigned, heldBy, settle } from './flow-fixture.js';

const NAMED = { namespace: 'default', name: 'api', reach: null };

function set(f: CoreFixture, change: Partial<SharedSettings>, more: object = {}) {
  return f.do((b) => sharedLimitSet({ ...NAMED, functions: ['f', 'g'], change, ...more }).encode(b));
}

/** Each letter of `jobs` is the function of a job. */
function limited(change: Partial<SharedSettings>, jobs = ''): CoreFixture {
  const f = new CoreFixture({ ackTimeoutMs: 1e9 });
  set(f, change);
  for (const fn of jobs) f.submit({ function: fn });
  return f;
}

const costly = (cost: number, fn = 'f') => ({ function: fn, metadata: [[COST_KEY, `${cost}`] as const] });
const usedCost = (f: CoreFixture) => f.core.queue('default', 'f')!.flow!.shared!.cost;
const report = (f: CoreFixture, seq: number, use: Partial<LimitUse>) =>
  settle(f, seq, (_, token) => ({ ...complete(seq, token), limitUse: { pauseMs: 0, ...use } }));

it.each([[['f', 'g']], [['fg']]])(
  'the functions take turns with the workers %j, also after a restore',
  (workers) => {
    let f = limited({ runningMax: 1 }, 'fffggg');
    for (const functions of workers) f.open(9, [...functions]);
    const order = [1];
    for (const seq of order) {
      f = f.replica();
      order.push(...assigned(f.outcome(f.core.job(seq)!.session, complete(seq, f.token(seq)), 9)));
    }
    expect(order).toEqual([1, 4, 2, 5, 3, 6]);
  },
);

it('lets a priority, and the older job of another function, come before a turn', () => {
  const f = limited({ runningMax: 1 }, 'fhg');
  const session = f.open(1, ['f', 'g', 'h']);
  f.submit({ priority: 0 });
  const order = [1];
  for (const seq of order)
    order.push(...assigned(f.outcome(session, complete(seq, f.token(seq)), order.length + 1)));
  expect(order).toEqual([1, 4, 2, 3]);
});

it('keeps the room of a large job free, and rejects one that can never fit', () => {
  let f = limited({ costMax: 100, perMs: 1_000 });
  f.open(9, ['f', 'g']);
  for (const job of [costly(30), costly(90, 'g'), costly(20)]) f.submit(job);
  expect(f.core.job(3)!.held).toMatchObject({
    reason: 'shared-cost',
    sharedLimit: 'api',
    used: 30,
    max: 100,
  });
  expect(f.trySubmit(costly(101)).refusal).toBe('LIMIT_REACHED');
  f = f.replica();
  expect([999, 1].map((ms) => assigned(f.advance(ms)))).toEqual([[], [2]]);
  set(f, { costMax: 10 });
  expect(assigned(f.advance(1_000))).toEqual([3]);
});

it('corrects the cost, but refunds only what still counts', () => {
  const f = limited({ costMax: 100, perMs: 1_000 });
  f.open(9);
  for (const cost of [50, 40, 40]) f.submit(costly(cost));
  f.advance(500);
  expect(report(f, 1, { cost: 20 })).toEqual([3]);
  f.advance(500);
  report(f, 2, { cost: 0 });
  expect(usedCost(f)).toBe(40);
  report(f, 3, { cost: 70 });
  expect(usedCost(f)).toBe(70);
  expect(f.core.nextDue().elapsedUs).toBe(f.elapsedUs + 500_000);
});

it('counts the leases of a joining function, refunds nothing for them, and frees a leaving one', () => {
  const f = limited({ runningMax: 2, costMax: 100, perMs: 1_000 });
  f.open(9, ['f', 'g', 'h']);
  for (const fn of 'hf') f.submit(costly(30, fn));
  set(f, {}, { functions: ['f', 'g', 'h'] });
  for (const fn of 'ghh') f.submit(costly(0, fn));
  expect(heldBy(f, 3)).toBe('shared-running');
  expect([report(f, 1, { cost: 0 }), usedCost(f)]).toEqual([[3], 30]);
  expect(assigned(set(f, {}))).toEqual([4, 5]);
  expect(f.core.queue('default', 'h')!.flow).toBeUndefined();
});

it('pauses all functions, also through a repeated declaration, until the limit is deleted', () => {
  const f = limited({ runningMax: 1 }, 'fgf');
  f.open(9, ['f', 'g']);
  expect([report(f, 1, { pauseMs: 5_000 }), assigned(set(f, { runningMax: 1 }))]).toEqual([[], []]);
  expect([heldBy(f, 2), f.core.queue('default', 'g')!.demand]).toEqual(['shared-paused', 0]);
  expect(assigned(f.do((b) => sharedLimitDelete(NAMED).encode(b)))).toEqual([2, 3]);
  expect(assigned(f.replica().advance(5_000))).toEqual([]);
});

it('divides the demand, and asks for a worker of a function that waits for its turn', () => {
  const f = limited({ runningMax: 6 }, 'ffffffffgg');
  const demands = () => ['f', 'g'].map((fn) => f.core.queue('default', fn)!.demand);
  expect(demands()).toEqual([4, 2]);
  f.open(9);
  expect(demands()).toEqual([6, 1]);
});

it.each([
  [1, 200, 4],
  [500, 1, 100],
  [200, 10, 80],
])('after a job with the cost %i, 100 jobs with the cost %i have the demand %i', (last, cost, demand) => {
  const f = limited({ costMax: 1_000, perMs: 60_000 });
  f.open(1);
  report(f, f.submit(costly(last)), {});
  for (let i = 0; i < 100; i++) f.submit(costly(cost));
  expect(f.core.queue('default', 'f')!.demand).toBe(demand);
  f.open(200);
  expect(f.core.counts().running).toBe(demand);
});

it('gives the demand for a cheap job to no function with a costly one', () => {
  const f = limited({ costMax: 100, perMs: 60_000 });
  f.open(1);
  for (const spec of [costly(75), costly(60), costly(7, 'g')]) f.submit(spec);
  expect(['f', 'g'].map((fn) => f.core.queue('default', fn)!.demand)).toEqual([1, 1]);
});

it('refuses a change as a whole, and deletes the limit with its last queue', () => {
  const f = limited({ runningMax: 1 });
  const refusal = (change: object, more: object) => set(f, change, more).results.get(0)!.refusal;
  expect(refusal({}, { name: 'other', functions: ['h', 'g'] })).toBe('WRONG_STATE');
  expect(refusal({}, { functions: ['h'], reach: ['h', 'f'] })).toBe('NOT_FOUND');
  expect(refusal({ costMax: 5 }, { functions: ['h'] })).toBe('INVALID_FIELD');
  expect(f.core.queue('default', 'h')).toBeNull();
  for (const fn of 'fg') f.do((b) => b.queueDrop('default', fn));
  expect(refusal({}, { functions: [] })).toBe('NOT_FOUND');
});
