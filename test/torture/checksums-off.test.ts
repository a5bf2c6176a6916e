/**
 * Checks that the torture tests detect missing checksums: if every checksum matches, flipped bits are accepted as data, and
 * the tests must report it.
 */
import { expect, it, vi } from 'vitest';
import { Violation } from './examine.js';
import { tortureByFlips } from './flips.js';

// `src/cluster/storage` has no option to disable its checksums, so the test replaces the function that computes all of them.
vi.mock('../../src/shared/base/crc32.js', () => ({ crc32: () => 7 }));

it('the torture tests detect storage without checksum checks', async () => {
  const found = new Set<string>();
  for (let seed = 1; seed <= 12; seed++) {
    await tortureByFlips(seed, 4, new Map()).catch((error) => {
      if (!(error instanceof Violation)) throw error;
      found.add(error.message);
    });
  }
  expect(found.size).toBe(12);
  expect([...found].some((message) => /different data|, expected /.test(message))).toBe(true);
});
