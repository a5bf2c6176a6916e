import { expect, it } from 'vitest';
import { byTier, ONLY_SEED, seeds } from '../support/tier.js';
import { RelationHistory } from './relation-history.js';

const seen = new Set<string>();
/** A seed in which a job is superseded in the function to which it was moved. */
const MOVED_AND_SUPERSEDED = 80_600_988;

it.each([...seeds(byTier(3, 6), 24), ...(ONLY_SEED === undefined ? [MOVED_AND_SUPERSEDED] : [])])(
  'groups, conditions, unique keys and moves follow their model, also on a restored replica (seed %i)',
  (seed) => {
    const history = new RelationHistory(seed);
    for (let step = 0; step < 300; step++) history.next();
    history.end();
    for (const one of history.seen) seen.add(one);
  },
);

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
