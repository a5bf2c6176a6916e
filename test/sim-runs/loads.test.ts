import { expect, it } from 'vitest';
import { LOADS, planOf } from '../simulator/plan.js';
import { runPlan } from '../simulator/run.js';

it('limits, rates, order, turns, schedules, repairs and groups hold after a raise of the feature level, with crashes and snapshots', async () => {
  const { violations, states } = await runPlan({
    ...planOf(6),
    nodes: 3,
    chaosMs: 36_000,
    operations: 300,
    faults: ['crash', 'snapshot', 'upgrade'],
    loads: LOADS.filter((load) => load !== 'erasure'),
  });
  expect(violations).toEqual([]);
  const wanted = [
    'featureLevelChanges',
    'snapshotsTaken',
    'keyedLeases',
    'limitChanges',
    'keyPauses',
    'cronJobs',
    'triggeredAndBackfilledJobs',
    'zoneVersions',
    'jobsOfSets',
    'groups',
    'jobsWithConditions',
    'attemptsFromCheckpoints',
    'checkpointsRefused',
    'snoozes',
    'jobUpdates',
    'defaultsChanges',
    'failuresAcknowledged',
    'jobsWithStacks',
    'jobsWithLogs',
    'jobsReservedAhead',
    'jobsReturnedAhead',
    'leasesBesideDrains',
    'leasesBesideRests',
    'retriesElsewhere',
  ];
  expect(wanted.filter((state) => !states[state])).toEqual([]);
});
