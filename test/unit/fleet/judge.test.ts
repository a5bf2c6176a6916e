import { expect, it } from 'vitest';
import { type FleetRun, type JobEvent, judge, type Period } from '../../fleet/judge.js';
import { drawPlan, EVENTS, type Kind } from '../../fleet/plan.js';

const workers = { go: 1_000, typescript: 0, grpc: 0, http: 0, gearman: 0 };
const period = (event: Period['event'], fromMs: number, connections = 0): Period => ({
  event,
  fromMs,
  untilMs: fromMs + 10,
  connections,
});

/** Each step is `TYPE@MS`. The leader is killed from 100 to 110. */
function problemsOf(kind: Kind, steps: string, changes: Partial<FleetRun> = {}): string[] {
  const jobs = steps.split(' ').map((step) => {
    const [type, atMs] = step.split('@');
    return { type, kind, job: 'job', detail: '', atMs: Number(atMs) } as JobEvent;
  });
  return judge({
    plan: { workers, route: 'list', busyShare: 0.5, events: [] },
    jobs,
    periods: [period('rollout', 0), period('leader kill', 100), period('simultaneous stops', 200)],
    failedProbes: [],
    peakBytes: 1,
    limitBytes: 1,
    ...changes,
  });
}

it.each([
  ['go', 'submitted@1 accepted@2 started@3 finished@4', undefined],
  ['go', 'submitted@1 started@3 aborted@4', 'aborted; the first is job, at "rollout"'],
  [
    'http',
    'submitted@201 started@202 started@203',
    'started again; the first is job, at "simultaneous stops"',
  ],
  ['go', 'submitted@99 started@99 aborted@105 started@150', undefined],
  ['gearman', 'submitted@1 started@2 started@3', undefined],
  ['gearman', 'submitted@1 rejected@2', 'submissions failed'],
  ['gearman', 'submitted@99 accepted@100 started@101', 'never finished'],
] as const)('a job of the kind %s with %s: %s', (kind, steps, problem) => {
  expect(problemsOf(kind, steps)).toEqual(problem === undefined ? [] : [expect.stringContaining(problem)]);
});

it.each([
  [{ failedProbes: ['/livez of n1 failed'] }, '/livez'],
  [{ peakBytes: 2 }, 'used 2 of 1 bytes'],
  [{ periods: [period('pause', 0, 2_500)] }, '"pause" caused 2500 new connections'],
])('a run with %o fails', (changes, problem) => {
  expect(problemsOf('go', 'submitted@1', changes)).toEqual([expect.stringContaining(problem)]);
});

it('any ten consecutive plans have the requested size, and cover each event, route and main kind', () => {
  for (let first = 1; first < 100; first++) {
    const plans = Array.from({ length: 10 }, (_, i) => drawPlan(first + i, 2_000));
    for (const plan of plans) expect(Object.values(plan.workers).reduce((a, b) => a + b)).toBe(2_000);
    expect(new Set(plans.flatMap(({ events }) => events)).size).toBe(EVENTS.length);
    expect(new Set(plans.map(({ route }) => route)).size).toBe(3);
    for (const kind of ['go', 'grpc', 'http', 'gearman'] as const)
      expect(Math.max(...plans.map((plan) => plan.workers[kind]))).toBeGreaterThan(1_000);
  }
});
