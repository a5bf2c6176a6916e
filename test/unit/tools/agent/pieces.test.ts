import { expect, test } from 'vitest';
import { HEADER_BYTES, type PacketType, response } from '../../../../src/server/api/gearman/packets.js';
import {
  firstArgument,
  HEAD_BYTES,
  type Piece,
  Splitter,
  TEXT,
} from '../../../../src/tools/agent/process/gearman/pieces.js';
import { Mutations } from '../../../support/gearman-fuzz.js';
import { seeds } from '../../../support/tier.js';

function split(stream: Buffer, random: Mutations): Piece[] {
  const splitter = new Splitter();
  const pieces: Piece[] = [];
  for (let at = 0; at < stream.length; ) {
    const size = 1 + random.below(random.below(2) === 0 ? 20 : 3_000);
    pieces.push(...splitter.push(stream.subarray(at, at + size)));
    at += size;
  }
  return pieces;
}

test.each(seeds(20, 200))('packets and lines do not depend on how the bytes are split, seed %i', (seed) => {
  const random = new Mutations(seed);
  const sent = Array.from({ length: 40 }, (_, i) => {
    const body = '\0\nx'.repeat([0, 1, 339, 340, 2_000][random.below(5)]!);
    if (random.below(5) === 0) return { type: TEXT, text: `status${body.replaceAll('\n', '')}\n` };
    const type = (1 + random.below(42)) as PacketType;
    return { type, text: response(type, random.below(4) === 0 ? [] : [`H:${i}`, body]).toString('latin1') };
  });
  const joined: typeof sent = [];
  let isInside = false;
  for (const piece of split(Buffer.from(sent.map(({ text }) => text).join(''), 'latin1'), random)) {
    expect(piece.isFirst).toBe(!isInside);
    isInside = !piece.isLast;
    if (piece.isFirst && piece.type !== TEXT) {
      expect(firstArgument(piece)).toBe(piece.bytes.length > HEADER_BYTES ? `H:${joined.length}` : '');
      expect(piece.isLast || piece.bytes.length >= HEADER_BYTES + HEAD_BYTES).toBe(true);
    }
    if (piece.isFirst) joined.push({ type: piece.type, text: '' });
    joined.at(-1)!.text += piece.bytes.toString('latin1');
  }
  expect(joined).toEqual(sent);
});

test.each(seeds(20, 200))('invalid bytes pass unchanged, seed %i', (seed) => {
  const random = new Mutations(seed);
  const stream = Buffer.concat(Array.from({ length: 50 }, () => random.next()));
  const passed = Buffer.concat(split(stream, random).map(({ bytes }) => bytes));
  expect(stream.subarray(0, passed.length).equals(passed)).toBe(true);
  expect(stream.length - passed.length).toBeLessThan(HEADER_BYTES + HEAD_BYTES);
});
