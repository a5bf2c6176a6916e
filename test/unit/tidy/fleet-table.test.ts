import { expect, it } from 'vitest';
import { ANSWER_CELLS, SMALL_ANSWERS } from '../../fleet/bytes/answers.js';
import { CALLS } from '../../fleet/bytes/calls.js';

it('the table of bytes has a cell for the answers of each call, or declares them small', () => {
  const large = new Set(ANSWER_CELLS.flatMap(({ answersOf = [] }) => answersOf));
  expect([...large, ...SMALL_ANSWERS].sort()).toEqual([...CALLS].sort());
});
