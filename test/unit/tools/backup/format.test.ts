import { randomBytes } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  baseOfFile,
  indexOfLogBlob,
  logBlobName,
  logName,
  newBaseName,
  partName,
  rangeOfLog,
} from '../../../../src/tools/backup/names.js';
import { parseKey, seal, unseal } from '../../../../src/tools/backup/seal.js';
import { seeds } from '../../../support/tier.js';

const KEY = Buffer.alloc(32, 7);

describe.each([
  ['without a key', null],
  ['with a key', KEY],
])('an envelope %s', (_, key) => {
  const content = Buffer.from('the payload of a job');

  it('is invalid after any changed or missing byte, under another label, and with another key', async () => {
    const sealed = await seal(key, 'a/log', content);
    expect(await unseal(key, 'a/log', sealed)).toEqual(content);
    for (let at = 0; at < sealed.length; at++) {
      const changed = Buffer.from(sealed);
      changed[at]! ^= 1;
      expect(await unseal(key, 'a/log', changed), `byte ${at}`).toBeNull();
      expect(await unseal(key, 'a/log', sealed.subarray(0, at)), `length ${at}`).toBeNull();
    }
    expect(await unseal(key, 'b/log', sealed)).toBeNull();
    expect(await unseal(Buffer.alloc(32, 8), 'a/log', sealed)).toBeNull();
  });
});

it('equal content is encrypted to different bytes', async () => {
  const content = randomBytes(64);
  const [a, b] = [await seal(KEY, 'a', content), await seal(KEY, 'a', content)];
  expect(a.includes(b.subarray(48, 64))).toBe(false);
});

it('a key is 32 bytes in hex or base64, and an error does not quote the file', () => {
  expect(parseKey('k', `${KEY.toString('hex')}\n`)).toEqual(KEY);
  expect(parseKey('k', ` ${KEY.toString('base64')}\r\n`)).toEqual(KEY);
  for (const text of ['', 'a password', KEY.toString('hex').slice(2), `${KEY.toString('hex')}00`]) {
    expect(() => parseKey('k', text)).toThrow(
      /^k contains no key: expected 32 random bytes in hex or base64$/,
    );
  }
});

it.each(seeds(1, 5))(
  'names are read as they were written, and unfinished log files are ignored (seed %i)',
  (seed) => {
    const index = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
    const time = fc.integer({ min: 0, max: Date.UTC(9999, 0) });
    const holds = fc.property(index, index, time, fc.string(), (first, last, until, other) => {
      const name = logName({ first, last, until });
      const base = newBaseName(until);
      const blob = `${logBlobName(first, 'a'.repeat(32))}-1`;
      expect([rangeOfLog(name), baseOfFile(partName(base, 1)), indexOfLogBlob(blob)]).toEqual([
        { first, last, until },
        base,
        first,
      ]);
      for (const wrong of [other, `${name}.0badf00d.tmp`, `${blob}.0badf00d.tmp`]) {
        expect([rangeOfLog(wrong), baseOfFile(wrong), indexOfLogBlob(wrong)]).toEqual([null, null, null]);
      }
    });
    fc.assert(holds, { seed });
  },
);
