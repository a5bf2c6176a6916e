/** Goal: random workflows have the properties that their authors rely on. No test here computes which conditions are met. */

import { expect, it } from 'vitest';
import { seeds } from '../../../support/tier.js';
import { groupState, onGroup } from './group-fixture.js';
import { type Form, type PlannedStep, randomSteps, WorkflowRun } from './workflow-run.js';

function property(title: string, check: (steps: PlannedStep[], seed: number) => void): void {
  it(title, () => {
    for (const seed of seeds(40, 400)) {
      try {
        check(randomSteps(seed), seed);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${JSON.stringify(randomSteps(seed))}`, { cause });
      }
    }
  });
}

/** True for a step that needs a failure, or the success of such a step. */
function isFailureBranch(steps: readonly PlannedStep[], at: number): boolean {
  return steps[at]!.after.some(
    ([step, on]) => on === 'failed' || (on === 'succeeded' && isFailureBranch(steps, step)),
  );
}

function ancestors(steps: readonly PlannedStep[], at: number): number[] {
  return steps[at]!.after.flatMap(([step]) => [step, ...ancestors(steps, step)]);
}

const mainPath = (steps: readonly PlannedStep[]): boolean[] =>
  steps.map(({ form }, at) => form !== 0 && !isFailureBranch(steps, at));

/** A plain run, one with `failFast`, and one that is cancelled with clean-up. */
function endings(steps: readonly PlannedStep[], seed: number): WorkflowRun[] {
  const cancelled = new WorkflowRun(steps).work(seed, seed % 4);
  onGroup(cancelled.f, 'windDown', 'w');
  return [new WorkflowRun(steps), new WorkflowRun(steps, { failFast: true }), cancelled].map((run) =>
    run.work(seed),
  );
}

property('replacing a job by a map changes nothing', (steps, seed) => {
  const outcome = (form?: Form) => {
    const { ran, f } = new WorkflowRun(steps.map((step) => ({ ...step, form: form ?? step.form }))).work(
      seed,
    );
    return [ran.filter((_, at) => steps[at]!.form !== 0), groupState(f, 'w')];
  };
  const ofJobs = outcome('job');
  expect([outcome(1), outcome()]).toEqual([ofJobs, ofJobs]);
});

property('without a failure, all steps run except the failure branches', (steps, seed) => {
  const { ran, f } = new WorkflowRun(steps.map((step) => ({ ...step, fails: false }))).work(seed);
  expect([ran, groupState(f, 'w')]).toEqual([mainPath(steps), 'succeeded']);
});

property('no step runs before the work that it waits for', (planned, seed) => {
  const merge: PlannedStep = { form: 'job', fails: false, after: planned.map((_, at) => [at, 'succeeded']) };
  const steps: PlannedStep[] = [...planned, merge, { ...merge, after: [[planned.length, 'ended']] }];
  for (const { turns } of endings(steps, seed)) {
    for (const [at, [first = Infinity]] of turns.entries())
      expect(ancestors(steps, at).filter((step) => turns[step]!.at(-1)! >= first)).toEqual([]);
  }
});

property('a clean-up of several steps runs to its end', (steps, seed) => {
  const cleanUp = ([2, 'job', 0, 'computed', 'job'] as const).map(
    (form, i): PlannedStep => ({
      form,
      fails: false,
      after: [[steps.length - 1 + i, i === 0 ? 'ended' : 'succeeded']],
    }),
  );
  for (const { ran, f } of endings([...steps, ...cleanUp], seed)) {
    expect(ran.at(-1)).toBe(true);
    expect(groupState(f, 'w')).not.toBe('closed');
  }
});

property('after a timely repair, no failure branch runs', (planned, seed) => {
  // A map without payloads has no job that could be delayed.
  const steps = planned.map((step) => ({ ...step, form: step.form || 1 }));
  const run = new WorkflowRun(steps, { reactionMs: 1_000 }).work(seed, Infinity, true);
  run.f.advance(2_000);
  expect([run.work(seed).ran, groupState(run.f, 'w')]).toEqual([mainPath(steps), 'succeeded']);
});
