/**
 * Crash tests of the log, the snapshots and the identity. After a crash, acknowledged data has the same bytes, term and vote. The
 * data of a pending call is either complete or missing, except that an append to the log may keep only its first entries. A
 * second start finds the same state as the first.
 */
import { expect, it } from 'vitest';
import { byTier } from '../support/tier.js';
import { noFigures, tortureByCrashes } from './crashes.js';
import { LIMIT_MS, report, seeds } from './seeds.js';

it(
  'acknowledged data survives a power failure or a killed process at any operation, and nothing else appears',
  async () => {
    const figures = noFigures();
    for (const seed of seeds(byTier(1, 5), 0.7)) await tortureByCrashes({ seed, figures });
    report('crashes', {
      workloads: figures.workloads,
      'disk operations': figures.operations,
      'crash points': figures.crashPoints,
      'crash points after another crash': figures.crashPointsAfterCrashes,
      'disks after a power failure (subsets, torn writes)': figures.subsets,
      'disks after a killed process': figures.kills,
      'workloads that continued after a crash': figures.continued,
    });
    expect(figures.crashPoints).toBeGreaterThan(50);
    expect(figures.subsets).toBeGreaterThan(figures.crashPoints * 4);
  },
  LIMIT_MS,
);
