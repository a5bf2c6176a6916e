import { expect, it } from 'vitest';
import {
  checkFeed,
  checkHandlers,
  checkPeriods,
  type EndEvent,
  type FeedPageSeen,
} from '../../checker/journal/ends.js';

const ended = (id: string, more = {}): EndEvent => ({
  type: 'ended',
  id,
  namespace: 'n',
  function: 'f',
  state: 'failed',
  errorCode: 'E',
  isOld: false,
  ...more,
});
const notice = (id: string): EndEvent => ({
  type: 'accepted',
  id: `of ${id}`,
  function: 'alert',
  payload: JSON.stringify({ id, function: 'f', error: { code: 'E' } }),
});
const entry = (index: number, ...events: EndEvent[]) => ({
  index,
  at: 0,
  elapsedUs: 0,
  wall: 10 * index,
  hasWorkLeft: false,
  events,
});

function read(ids: string, page: Partial<FeedPageSeen> = {}, more = {}): string {
  const ends = [...ids].map((id) => ({ id, finishedWall: 10 }));
  const pages = [{ index: 1, ends, missed: 0, isLast: true, ...page }];
  const entries = [entry(1, ended('a', more), ended('b', more), ended('c'))];
  return checkFeed(entries, { namespace: 'n', function: '', state: '', pages })[0]?.text ?? 'right';
}

it.each([
  ['right', read('abc')],
  ['right', read('ac', { missed: 1 })],
  ['right', read('bac', {}, { isOld: true })],
  ['twice', read('aabc', {}, { isOld: true })],
  ['out of order', read('bac', { missed: 1 })],
  ['silently skipped', read('ac', { isLast: false })],
  ['got 2 and missed 0 of 3', read('ab')],
  ['which is stored', read('ac', { missed: 1, stored: [1] })],
  ['was not told', read('abc', { missed: null })],
])('the rule of the feed finds: %s', (text, found) => {
  expect(found).toContain(text);
});

it('a list must not end before an entry of its period', () => {
  const entries = [entry(1), entry(2)];
  expect([20, 21].map((untilWall) => checkPeriods(entries, [{ untilWall, index: 1 }]).length)).toEqual([
    0, 1,
  ]);
});

it('each failure has one job of its handler, and a failure of that job none', () => {
  const violations = (...events: EndEvent[]): number =>
    checkHandlers([entry(1, ...events)], 'n', 'alert').length;
  expect(violations(ended('a'), notice('a'), ended('b', { function: 'alert' }))).toBe(0);
  expect(violations(ended('a'))).toBe(1);
  expect(violations(ended('a'), notice('a'), notice('a'))).toBe(1);
  expect(violations(ended('a', { function: 'alert' }), notice('a'))).toBe(1);
});
