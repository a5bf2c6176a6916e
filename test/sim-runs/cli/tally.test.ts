import { describe, expect, it } from 'vitest';
import { FAULT_KINDS, planOf } from '../../simulator/plan.js';
import type { Outcome } from './messages.js';
import { regressions, regressionsOf } from './regressions.js';
import { Tally } from './tally.js';

const [ONE, OTHER] = FAULT_KINDS;

function outcome(more: Partial<Outcome>): Outcome {
  return {
    plan: { ...planOf(1), nodes: 3, faults: [ONE, OTHER] },
    traceHash: '0',
    violations: [],
    faults: {} as Outcome['faults'],
    states: {},
    operations: 10,
    acknowledged: 8,
    virtualMs: 60_000,
    events: 1,
    cpuMs: 500,
    ...more,
  };
}

describe('Tally', () => {
  it('reports the enabled kinds of faults that never had an effect', () => {
    const tally = new Tally();
    const faults = { [ONE]: { injected: 3, effective: 0 }, [OTHER]: { injected: 2, effective: 1 } };
    tally.add(outcome({ faults: faults as Outcome['faults'] }));
    tally.add(outcome({ faults: faults as Outcome['faults'] }));
    expect(tally.withoutEffect).toEqual([ONE]);
    expect(tally.report(60_000)).toContain(`kinds of faults without any effect: ${ONE}\n`);
    expect(tally.report(60_000)).toMatch(new RegExp(`^${OTHER} +4 +2$`, 'm'));
  });

  it('reports an enabled kind that was never injected as a kind without effect', () => {
    const tally = new Tally();
    tally.add(outcome({}));
    expect(tally.withoutEffect).toEqual([ONE, OTHER]);
  });

  it('reports the ratio of simulated time to real time', () => {
    const tally = new Tally();
    for (let i = 0; i < 120; i++) tally.add(outcome({ states: { elections: i % 2 } }));
    expect(tally.hoursPerMinute(60_000)).toBe(2);
    expect(tally.minutesPerCpuSecond).toBe(2);
    expect(tally.report(60_000)).toMatch(/^elections +60 +60$/m);
  });
});

describe('the reader of regressions.json', () => {
  it('accepts the file in the repository', () => {
    // `regressions` throws if an entry is invalid.
    expect(regressions().length).toBeGreaterThan(0);
  });

  it('combines a seed with the fields that differ from its plan', () => {
    const text = JSON.stringify([{ defect: 'a job was lost', seed: 5, clients: 1, faults: [ONE] }]);
    expect(regressionsOf(text)).toEqual([
      { defect: 'a job was lost', plan: { ...planOf(5), clients: 1, faults: [ONE] } },
    ]);
  });

  it.each([
    ['[{"defect": "x", "seed": 1, "level": 9}]', 'nodes serve only from level'],
    ['{}', 'must contain a list'],
    ['[{"seed": 1}]', '"defect"'],
    ['[{"defect": "x"}]', '"seed"'],
    ['[{"defect": "x", "seed": 1, "hours": 3}]', '"hours"'],
    ['[{"defect": "x", "seed": 1, "faults": ["flood"]}]', 'unknown fault "flood"'],
  ])('rejects %s', (text, why) => {
    expect(() => regressionsOf(text)).toThrow(why);
  });
});
