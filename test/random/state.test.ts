import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { JOBS_PER_PAGE, M_FIELDS } from '../../src/cluster/state/jobs/fields.js';
import { NO_MORE } from '../../src/cluster/state/jobs/page.js';
import { SERVED_LEVEL, SUPPORTED_LEVEL } from '../../src/cluster/state/levels.js';
import { byTier, PROPERTY_SEED } from '../support/tier.js';
import { History, KEYS_LEVEL, step } from './history.js';

/** Number of histories. */
const RUNS = byTier(3, 40);

describe('random histories', () => {
  it('have the same effects on a replica that is restored repeatedly, and keep all guarantees', () => {
    let restores = 0;
    let firings = 0;
    let dropped = 0;
    let spills = 0;
    let accessChanges = 0;
    fc.assert(
      fc.property(fc.array(step, { minLength: 50, maxLength: 250, size: 'max' }), (steps) => {
        const history = new History();
        for (const s of steps) history.run(s);
        history.finish();
        restores += history.restores;
        firings += history.fixture.core.counts().firings.created;
        dropped += history.waiting.dropped;
        spills += history.spills;
        accessChanges += history.fixture.core.access.changes;
      }),
      { numRuns: RUNS, endOnFailure: true, seed: PROPERTY_SEED },
    );
    expect(restores).toBeGreaterThan(RUNS / 5);
    expect(firings).toBeGreaterThan(RUNS / 5);
    expect(dropped).toBeGreaterThan(RUNS / 5);
    expect(accessChanges).toBeGreaterThan(RUNS / 5);
    expect(spills).toBeGreaterThan(RUNS);
    // Many pages of jobs share `NO_MORE`, an array of zeros. Checks that no command has written to it.
    for (let at = 0; at < JOBS_PER_PAGE * M_FIELDS; at++) expect(Object.is(NO_MORE[at], 0)).toBe(true);
  });

  it('do the same with keys and with limits that change', () => {
    const runs = Math.ceil(RUNS / 3);
    let held = 0;
    fc.assert(
      fc.property(fc.array(fc.noBias(step), { minLength: 150, maxLength: 250, size: 'max' }), (steps) => {
        const history = new History();
        const { fixture } = history;
        fixture.do((b) => b.level([KEYS_LEVEL, SERVED_LEVEL, SUPPORTED_LEVEL][steps.length % 3]!));
        fixture.do((b) => b.settings({ keysMax: 8 }));
        fixture.do((b) => b.queueFlow('default', 'f', { ordered: true }));
        for (const s of steps) {
          if (s.kind >= 47 && s.kind <= 50) history.changeFlow(s);
          // More snapshots take the place of the changes of access.
          else history.run(s.kind > 50 ? { ...s, kind: 54 } : s);
          if (fixture.core.queues(null).some(({ flow }) => (flow?.held ?? 0) > 0)) held++;
        }
        history.finish();
      }),
      { numRuns: runs, endOnFailure: true, seed: PROPERTY_SEED },
    );
    expect(held).toBeGreaterThan(runs);
  });
});
