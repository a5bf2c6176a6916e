/** Goal: files have the same checksums with and without the optional package. */
import { randomBytes } from 'node:crypto';
import { crc32 as builtIn } from 'node:zlib';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { crc32, nativeCrc32 } from '../../../../src/shared/base/crc32.js';

test.skipIf(process.platform !== 'linux')(
  'the package has the results of zlib for any part and initial value',
  () => {
    expect(nativeCrc32()).not.toBeNull();
    const all = randomBytes(100_000);
    const property = fc.property(fc.nat(100), fc.nat(90_000), fc.nat(2 ** 32 - 1), (from, length, before) => {
      const bytes = all.subarray(from, from + length);
      expect(crc32(bytes, before)).toBe(builtIn(bytes, before));
    });
    fc.assert(property, { seed: 1, numRuns: 500 });
  },
);
