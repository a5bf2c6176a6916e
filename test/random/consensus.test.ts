import { describe, expect, test } from 'vitest';
import { createConsensus, messageFromWire, messageToWire } from '../../src/cluster/consensus/index.js';
import { byTier, seeds } from '../support/tier.js';
import { type FuzzReport, fuzz } from '../unit/cluster/consensus/fuzz.js';

const codec = { toWire: messageToWire, fromWire: messageFromWire };
const steps = Number(process.env.CONSENSUS_FUZZ_STEPS ?? 5_000);
const SEEDS = seeds(byTier(10, 25), 300);

const kinds = [
  { name: 'three nodes', voters: [1, 2, 3], membership: false },
  { name: 'five nodes', voters: [1, 2, 3, 4, 5], membership: false },
  { name: 'three nodes with membership changes', voters: [1, 2, 3], membership: true },
  { name: 'five nodes with membership changes', voters: [1, 2, 3, 4, 5], membership: true },
];

describe('randomised runs', () => {
  for (const { name, voters, membership } of kinds) {
    test(name, () => {
      const sum: FuzzReport = {
        committed: 0,
        crashes: 0,
        leaders: 0,
        snapshots: 0,
        memberships: 0,
        reads: 0,
        readBack: 0,
      };
      for (const seed of SEEDS) {
        let report: FuzzReport;
        try {
          report = fuzz({ factory: createConsensus, codec, seed, voters, steps, membership });
        } catch (error) {
          throw new Error(`seed ${seed}: repeat with TEST_SEED=${seed}`, {
            cause: error,
          });
        }
        for (const key of Object.keys(sum) as (keyof FuzzReport)[]) sum[key] += report[key];
      }
      // Ensures that the runs had enough commits and crashes to be meaningful.
      expect(sum.committed).toBeGreaterThan(SEEDS.length * 20);
      expect(sum.crashes).toBeGreaterThan(SEEDS.length * 3);
      expect(sum.leaders).toBeGreaterThan(SEEDS.length * 3);
      expect(sum.snapshots).toBeGreaterThan(SEEDS.length);
      expect(sum.reads).toBeGreaterThan(SEEDS.length * 3);
      expect(sum.readBack).toBeGreaterThan(SEEDS.length * 3);
      if (membership) expect(sum.memberships).toBeGreaterThan(SEEDS.length);
      if (process.env.CONSENSUS_FUZZ_PRINT !== undefined) console.log(name, sum);
    });
  }
});
