import { expect, it } from 'vitest';
import { judge, type Trial } from '../../fleet/overload/judge.js';
import { NO_COUNTS, type Span } from '../../fleet/overload/load.js';
import { drawPlan, EDGES, TRIGGERS } from '../../fleet/overload/plan.js';

const span = (counts: Partial<Span>): Span => ({ ...NO_COUNTS, seconds: 1, waiting: 0, speed: 1, ...counts });
const well = span({ accepted: 65 });
const after = (seconds: number, ill: Partial<Span>) => [...Array(seconds).fill(span(ill)), well, well, well];
const passing: Trial = {
  plan: { ...drawPlan(0), trigger: 'burst' },
  capacity: 100,
  burst: span({ done: 50, bystanderServed: 5, bystanderFailed: 5 }),
  after: after(30, { accepted: 65, failed: 10 }),
  total: NO_COUNTS,
  failedProbes: [],
  sick: [],
  elections: 0,
};

it.each<[Partial<Trial>, string | null]>([
  [{}, null],
  [{ burst: span({ done: 49 }) }, 'only 0.49'],
  [{ burst: span({ done: 98, speed: 2 }) }, 'only 0.49'],
  [{ burst: span({ done: 25, speed: 0.5 }) }, null],
  [{ burst: span({ done: 50, bystanderFailed: 1 }) }, 'bystander'],
  [{ after: after(31, { accepted: 65, failed: 10 }) }, 'within 30 s'],
  [{ after: after(31, { accepted: 65, waiting: 100 }) }, 'within 30 s'],
  [{ after: after(31, { accepted: 65, waiting: 50, speed: 0.5 }) }, 'within 30 s'],
  [{ after: after(31, {}) }, 'within 30 s'],
  [{ total: span({ aborted: 1 }) }, 'aborted'],
  [{ total: span({ repeated: 1 }) }, 'started again'],
  [{ total: span({ aborted: 1, repeated: 1 }), plan: { ...drawPlan(0), trigger: 'restart' } }, null],
  [{ total: span({ tooLarge: 1 }) }, 'too large'],
  [{ failedProbes: ['/livez'] }, '/livez'],
  [{ elections: 1 }, 'elections'],
  [{ sick: ['link'] }, 'sick'],
])('judges trial %#', (changes, problem) => {
  expect(judge({ ...passing, ...changes })).toEqual(problem ? [expect.stringContaining(problem)] : []);
});

it('any eight seeds have a burst at each edge, and each trigger', () => {
  for (let from = 0; from < 50; from++) {
    const plans = Array.from({ length: 8 }, (_, i) => drawPlan(from + i));
    const bursts = plans.filter(({ trigger }) => trigger === 'burst');
    expect(new Set(bursts.map(({ edge }) => edge))).toEqual(new Set(EDGES));
    expect(new Set(plans.map(({ trigger }) => trigger))).toEqual(new Set(TRIGGERS));
  }
});
