/** Goal: the control of an overload keeps guarantee 14 with each kind of client. The planted bugs name the seeds that need their rules. */
import { expect, it } from 'vitest';
import { describeModel, drawModelPlan } from '../fleet/overload/model/plan.js';
import { runModel } from '../fleet/overload/model/trial.js';

it.each([6, 7, 8, 11, 14, 18, 28, 39, 44, 47, 60, 75, 78, 102, 108])(
  'the model recovers - seed %d,',
  (seed) => {
    const plan = drawModelPlan(seed);
    expect(runModel(plan, seed).problems, describeModel(plan)).toEqual([]);
  },
);

it('a seed determines its trial', () => {
  const [first, second] = [0, 1].map(() => runModel(drawModelPlan(9), 9).trial);
  expect(first).toEqual(second);
});
