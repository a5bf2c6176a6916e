import fc from 'fast-check';
import { expect, it } from 'vitest';
import { doubledMs } from '../../../../src/shared/common/doubling.js';

const delay = fc.integer({ min: 1, max: 3_600_000 });
/** From 1,024 doublings on, the power is infinite. */
const failures = fc.oneof(fc.nat(30), fc.nat(2_000));

it('doubles a delay until it reaches its maximum', () => {
  expect([0, 1, 2, 3, 4].map((times) => doubledMs(100, times, 500))).toEqual([100, 200, 400, 500, 500]);
  expect(doubledMs(100, 10)).toBe(102_400);
});

it('gives the same delays to a caller that counts failures and to one that stores its latest delay', () => {
  fc.assert(
    fc.property(delay, delay, failures, (firstMs, maxMs, times) => {
      let storedMs = Math.min(firstMs, maxMs);
      for (let i = 0; i < times; i++) storedMs = doubledMs(storedMs, 1, maxMs);
      expect(doubledMs(firstMs, times, maxMs)).toBe(storedMs);
    }),
    { seed: 1 },
  );
});

it('returns twice the previous delay or the maximum, after any number of failures', () => {
  fc.assert(
    fc.property(delay, delay, failures, (firstMs, maxMs, times) => {
      const [before, after] = [doubledMs(firstMs, times, maxMs), doubledMs(firstMs, times + 1, maxMs)];
      expect(before).toBeLessThanOrEqual(maxMs);
      expect(after).toBe(Math.min(before + before, maxMs));
    }),
    { seed: 1 },
  );
});
