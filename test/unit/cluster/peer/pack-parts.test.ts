import { randomBytes } from 'node:crypto';
import fc from 'fast-check';
import { Packr } from 'msgpackr';
import { expect, onTestFinished, test } from 'vitest';
import { encodeParts } from '../../../../src/cluster/peer/codec.js';
import { checkMsgpack } from '../../../../src/cluster/peer/msgpack-check.js';
import { packParts, VIEW_BYTES_MIN } from '../../../../src/cluster/peer/pack-parts.js';
import { Fixture } from './fixture.js';

test('the parts are the MessagePack of the value, and contain its large fields without a copy', () => {
  const packr = new Packr({ useRecords: false });
  const large = randomBytes(VIEW_BYTES_MIN);
  const leaf = fc.oneof(fc.nat(), fc.string(), fc.constantFrom(large, Buffer.from('small')));
  const values = fc.array(fc.oneof(leaf, fc.array(fc.oneof(leaf, fc.array(leaf)), { maxLength: 3 })));
  const property = fc.property(values, (value) => {
    const parts = packParts(packr, value);
    const whole = Buffer.concat(parts);
    expect(checkMsgpack(whole, 10_000, 16)).toBeNull();
    expect(packr.pack(packr.unpack(whole)).equals(packr.pack(value))).toBe(true);
    const count = (all: unknown[]) => all.filter((one) => one === large).length;
    expect(count(parts)).toBe(count(value.flat(2)));
  });
  fc.assert(property, { seed: 48 });
});

test('frames around each limit of the length field arrive intact in both directions', async () => {
  const fixture = new Fixture();
  onTestFinished(() => fixture.close());
  const [a, b] = await fixture.pair();
  const sizes = [110, 65_515].flatMap((from) => Array.from({ length: 16 }, (_, i) => from + i));
  const lengths: number[] = [];
  for (const [number, size] of sizes.entries()) {
    const frame = { type: 'batch', incarnation: 1, number, bytes: randomBytes(size) } as const;
    lengths.push(Buffer.concat(encodeParts(frame)).length);
    a.transport.send('b', 'data', frame);
    b.transport.send('a', 'data', frame);
    for (const node of [a, b])
      await node.frame((one) => one.type === 'batch' && frame.bytes.equals(one.bytes));
  }
  expect(lengths).toEqual(expect.arrayContaining([125, 126, 65_535, 65_536]));
});
