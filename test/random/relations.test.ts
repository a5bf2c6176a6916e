import { expect, it } from 'vitest';
import { SINCE } from '../../src/cluster/state/levels.js';
import { byTier, ONLY_SEED, seeds } from '../support/tier.js';
import { RelationHistory } from './relation-history.js';

const seen = new Set<string>();

it.each(seeds(byTier(2, 4), 24))(
  'groups, conditions and unique keys follow their model, also on a restored replica (seed %i)',
  (seed) => {
    const history = new RelationHistory(seed);
    for (let step = 0; step < 300; step++) history.next();
    history.end();
    for (const one of history.seen) seen.add(one);
  },
);

it.each(seeds(byTier(1, 2), 24))('moves between functions keep that model (seed %i)', (seed) => {
  const history = new RelationHistory(seed);
  history.fixture.do((b) => b.level(SINCE.movedJobs));
  for (let step = 0; step < 300; step++) history.next();
  history.end();
});

it.skipIf(ONLY_SEED !== undefined)('these histories reach each kind of end, join and refusal', () => {
  const wanted = [
    'skipped',
    'notNeeded',
    'superseded',
    'retried',
    'replaced',
    'coalesced',
    'joined',
    'cycle',
    'abandoned',
    'group-deleted',
  ];
  expect(wanted.filter((one) => !seen.has(one))).toEqual([]);
});
