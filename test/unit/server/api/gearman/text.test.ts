import { describe, expect, it } from 'vitest';
import { functionName } from '../../../../../src/server/api/gearman/submissions.js';
import { nameFromBytes, nameInLine, nameToBytes } from '../../../../../src/server/api/gearman/text.js';

const UUID = '9f86d081884c7d659a2feaa0c55ad015';

describe('names and ids', () => {
  it.each([
    ['text', 'größe 1-a', 'größe 1-a'],
    ['empty', '', ''],
    ['U+FFFD itself', '\ufffd', '\ufffd'],
    ['a text that starts with the prefix alone', 'hex:', 'hex:'],
    ['a text that looks like the hex: form of a text', 'hex:6162', 'hex:6162'],
    ['a text that looks like the hex: form of other bytes', 'hex:ff', 'hex:6865783a6666'],
    ['a UUID', Buffer.from(UUID, 'hex'), `hex:${UUID}`],
    ['Latin-1', Buffer.from('größe', 'latin1'), 'hex:6772f6df65'],
    ['control characters', 'a\nb', 'hex:610a62'],
  ])('are kept as text and converted back: %s', (_, given, kept) => {
    const bytes = Buffer.from(given as string);
    expect(nameFromBytes(bytes)).toBe(kept);
    expect(Buffer.from(nameToBytes(kept) as string)).toEqual(bytes);
  });

  it('with different bytes are kept as different texts', () => {
    const texts = new Set<string>();
    const pairs = Array.from({ length: 65_536 }, (_, i) => Buffer.of(i >> 8, i & 255));
    for (const bytes of pairs) {
      const text = nameFromBytes(bytes);
      texts.add(text);
      if (!Buffer.from(nameToBytes(text) as string).equals(bytes)) expect.unreachable(text);
    }
    expect(texts.size).toBe(pairs.length);
  });

  it('cannot break a line or a packet', () => {
    expect(nameInLine('größe')).toBe(Buffer.from('größe').toString('latin1'));
    expect(nameInLine('hex:6772f6df65')).toBe('größe');
    expect(nameInLine('hex:610a62')).toBe('hex:610a62');
    expect(nameInLine('a\nb')).toBe('hex:610a62');
    expect(nameToBytes('a\0b')).toBe('hex:610062');
  });

  it('have a length limit that applies to the stored text, not to the original bytes', () => {
    expect(functionName(Buffer.alloc(255, 'x'))).toBe('x'.repeat(255));
    expect(functionName(Buffer.alloc(256, 'x'))).toMatchObject({ code: 'ARGUMENT_TOO_LARGE' });
    expect(functionName(Buffer.alloc(125, 0xff))).toBe(`hex:${'ff'.repeat(125)}`);
    expect(functionName(Buffer.alloc(126, 0xff))).toMatchObject({
      code: 'ARGUMENT_TOO_LARGE',
      text: expect.stringContaining('125 for a name that is not text'),
    });
  });
});
