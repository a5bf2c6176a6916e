import { expect, it } from 'vitest';
import { planOf } from '../simulator/plan.js';
import { runPlan } from '../simulator/run.js';

it('all accepted jobs end while one node is down, and that node has the same jobs after its return', async () => {
  const lines: string[] = [];
  const plan = {
    ...planOf(1),
    nodes: 3,
    chaosMs: 4_000,
    operations: 100,
    faults: ['silent-node'],
    loads: [],
  } as const;
  const report = await runPlan(plan, { onLine: (line) => lines.push(line) });
  expect(report.violations).toEqual([]);
  const died = lines.findIndex((line) => line.endsWith('stays down until all work has ended'));
  const [, name] = lines[died]!.split(' ');
  const ends = report.history.events.filter(({ type }) => type === 'last');
  expect(ends.some((event) => 'node' in event && event.node === name)).toBe(true);
  // The other nodes declared the dead node down, so they completed the jobs of its workers without it.
  expect(lines.slice(died).some((line) => line.includes('member.down') && line.includes(name!))).toBe(true);
});
