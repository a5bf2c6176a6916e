import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { FunctionState } from '../../../../src/cluster/state/functions.js';
import type { QueueName } from '../../../../src/cluster/state/index.js';
import { COLUMNS, QueueCounters, viewAt } from '../../../../src/cluster/state/inspect/tally.js';
import { FunctionOrder } from '../../../../src/cluster/state/tables/function-order.js';
import { COST_RATIO_MAX, costRatio } from './cost.js';
import { CoreFixture } from './fixture.js';

/**
 * Goal: the cost of a page of queues depends on its size only, and all pages together show each queue once, even if functions are
 * added and removed.
 */

const create = (fixture: CoreFixture, names: readonly string[], namespace = 'default') =>
  fixture.do((b) => {
    for (const name of names) b.queueCreate(namespace, name);
  });

function names(fixture: CoreFixture, namespace: string | null = null): string[] {
  return fixture.core.queues(namespace).map((queue) => `${queue.namespace}/${queue.function}`);
}

describe('the order of functions', () => {
  it('is that of a sorted list while functions are added and removed, and can be read from any name', () => {
    const step = fc.record({ key: fc.nat(2_000), isNew: fc.integer({ min: 0, max: 3 }) });
    fc.assert(
      fc.property(fc.array(step, { minLength: 500, maxLength: 3_000 }), fc.nat(2_000), (steps, from) => {
        const order = new FunctionOrder();
        const model = new Map<string, FunctionState>();
        const nameOf = (key: number) => ({ namespace: `n${key % 3}`, name: `f${key}` });
        const keyOf = (fn: { namespace: string; name: string }) => `${fn.namespace} ${fn.name}`;
        for (const { key, isNew } of steps) {
          const fn = nameOf(key) as FunctionState;
          const there = model.get(keyOf(fn));
          if (there === undefined && isNew > 0) {
            model.set(keyOf(fn), fn);
            order.add(fn);
          } else if (there !== undefined && isNew === 0) {
            model.delete(keyOf(fn));
            order.remove(there);
          }
        }
        const sorted = [...model.keys()].sort();
        const seen: string[] = [];
        order.visit('', '', (fn) => seen.push(keyOf(fn)) > 0);
        expect(seen).toEqual(sorted);
        const { namespace, name } = nameOf(from);
        const behind: string[] = [];
        order.visit(namespace, name, (fn) => behind.push(keyOf(fn)) < 5);
        expect(behind).toEqual(sorted.filter((key) => key > `${namespace} ${name}`).slice(0, 5));
      }),
      { numRuns: 20 },
    );
  });

  it('is the same after a restore, without functions that were dropped', () => {
    const fixture = new CoreFixture();
    create(fixture, ['c', 'a', 'b', 'd']);
    create(fixture, ['z'], 'another');
    fixture.do((b) => b.queueDrop('default', 'b'));
    const replica = fixture.replica();
    for (const one of [fixture, replica]) {
      expect(names(one)).toEqual(['another/z', 'default/a', 'default/c', 'default/d']);
      expect(names(one, 'default')).toEqual(['default/a', 'default/c', 'default/d']);
      create(one, ['b']);
      expect(names(one, 'default')[1]).toBe('default/b');
    }
  });
});

describe('a page of queues', () => {
  it('costs about as much with 10,000 queues as with 50', async () => {
    const lastPageOf = (count: number) => {
      const fixture = new CoreFixture({ functionsMax: count });
      const functions = Array.from({ length: count }, (_, i) => `f${i}`).sort();
      for (const fn of functions) fixture.submit({ function: fn });
      const query = {
        namespace: 'default',
        after: { namespace: 'default', function: functions.at(-21)! },
        pageSize: 20,
      };
      expect(fixture.core.listQueues(query).queues).toHaveLength(20);
      return () => fixture.core.listQueues(query);
    };
    expect(await costRatio(lastPageOf(50), lastPageOf(10_000))).toBeLessThan(COST_RATIO_MAX);
  });

  it('continues after the previous page, so that all queues are listed in order', () => {
    const fixture = new CoreFixture();
    for (let i = 0; i < 600; i++) fixture.submit({ function: `f${i}` });
    const seen: string[] = [];
    let after: QueueName | null = null;
    do {
      const page = fixture.core.listQueues({ namespace: 'default', after, pageSize: 20 });
      seen.push(...page.queues.map((queue) => queue.function));
      after = page.next;
    } while (after !== null);
    expect(seen).toHaveLength(600);
    expect(seen).toEqual([...seen].sort());
  });

  it('continues correctly after a removed queue, and shows new queues that follow it', () => {
    const fixture = new CoreFixture();
    create(fixture, ['b', 'd', 'f', 'h']);
    const list = (after: QueueName | null) =>
      fixture.core.listQueues({ namespace: 'default', after, pageSize: 2 });
    const first = list(null);
    expect(first).toMatchObject({ queues: [{ function: 'b' }, { function: 'd' }], next: { function: 'd' } });
    fixture.do((b) => b.queueDrop('default', 'd'));
    create(fixture, ['a', 'e']);
    const second = list(first.next);
    expect(second).toMatchObject({ queues: [{ function: 'e' }, { function: 'f' }], next: { function: 'f' } });
    fixture.do((b) => b.queueDrop('default', 'h'));
    expect(list(second.next)).toEqual({ queues: [], next: null });
  });
});

describe('the counters of all queues', () => {
  it('are complete, even if they are read in several steps', () => {
    const fixture = new CoreFixture();
    fixture.open(3);
    for (let i = 0; i < 40; i++) fixture.submit({ function: `f${i % 7}`, priority: (i % 3) as 0 | 1 | 2 });
    fixture.submit({ function: 'f', delayMs: 1_000 });
    fixture.do((b) => b.pause('default', 'f3', true));
    fixture.do((b) => b.queueLimits('default', 'f4', [7, 8, 9]));
    const tally = new QueueCounters(1);
    while (fixture.core.readQueueCounters(tally, 3));
    const views = tally.functions.map((fn, row) =>
      viewAt(tally.counters, row * COLUMNS, tally.namespaces[row]!, fn),
    );
    expect(views).toHaveLength(8);
    expect(views).toEqual(fixture.core.queues(null));
  });
});
