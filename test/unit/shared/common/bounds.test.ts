import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Lexer } from 'yaml';
import { parseBounded, yamlExcess } from '../../../../src/shared/common/bounds.js';

const depthOf = (value: unknown): number =>
  typeof value === 'object' && value !== null ? 1 + Math.max(0, ...Object.values(value).map(depthOf)) : 0;
const tricky = fc.string({ unit: fc.constantFrom('[', ']', '{', '}', '"', '\\', ',', '-', ':', 'x') });
const values = fc.oneof(fc.jsonValue(), fc.array(fc.dictionary(tricky, tricky)));

test('the bound of the depth is exact, whatever the strings contain', () => {
  fc.assert(
    fc.property(values, fc.integer({ min: 1_000, max: 1_001 }), (value, depth) => {
      const outer = depth - depthOf(value);
      const text = '['.repeat(outer) + JSON.stringify(value) + ']'.repeat(outer);
      const expected = depth > 1_000 ? 'is nested more than 1000 levels deep' : null;
      expect(yamlExcess(new Lexer().lex(text))).toBe(expected);
      if (expected === null) parseBounded(text);
      else expect(() => parseBounded(text)).toThrow(expected);
    }),
    { seed: 1 },
  );
});

test('every JSON text of 512 KiB is within the bound of the count, and a longer one is not parsed', () => {
  expect(parseBounded(`[${'0,'.repeat(2 ** 18 - 2)}0]`)).toHaveLength(2 ** 18 - 1);
  expect(() => parseBounded(`[${'{},'.repeat(200_000)}`)).toThrow(RangeError);
});

test.each([
  ['- '.repeat(1_001), /nested/],
  ['? '.repeat(1_001), /nested/],
  ['- x\n'.repeat(70_000), /more than 65536 values/],
  ['a: b\n'.repeat(70_000), /more than 65536 values/],
  [`${'- a: b\r\n'.repeat(2_000)}# ${'['.repeat(2_000)}`, /^$/],
])('YAML without brackets has the bounds too (%#)', (text, problem) => {
  expect(yamlExcess(new Lexer().lex(text)) ?? '').toMatch(problem);
});
