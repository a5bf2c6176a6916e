import { expect, it } from 'vitest';
import { cutBytes, cutText } from '../../../../src/shared/common/cut-text.js';
import { SeededRandom } from '../../../simulator/random.js';

it('keeps both ends of a text within the limit, splits no character, and counts the cut bytes', () => {
  const random = new SeededRandom(1);
  for (let i = 0; i < 2_000; i++) {
    const text = Array.from({ length: random.below(200) }, () => random.pick(['a', 'ü', '€', '😀'])).join('');
    const [bytes, max] = [Buffer.byteLength(text), random.below(300)];
    const cut = cutText(text, max);
    expect(Buffer.byteLength(cut)).toBeLessThanOrEqual(max);
    if (bytes <= max) expect(cut).toBe(text);
    const [head = '', count, tail = ''] = cut.split(/ \[(\d+) bytes cut\] /);
    expect([text.startsWith(head), text.endsWith(tail)]).toEqual([true, true]);
    if (bytes > max && max > 30) expect(Buffer.byteLength(head + tail) + Number(count)).toBe(bytes);
  }
});

it('cuts bytes that are no text', () => {
  const { length } = cutBytes(Buffer.alloc(1_000, 0x80), 100);
  expect(length).toBeGreaterThan(90);
  expect(length).toBeLessThanOrEqual(100);
});
