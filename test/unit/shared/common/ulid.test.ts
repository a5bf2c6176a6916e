import { expect, test } from 'vitest';
import { UlidSource } from '../../../../src/shared/common/ulid.js';

test('ids of one millisecond count up with a carry, also if the clock goes back', () => {
  const bytes = Uint8Array.of(0x80, 0, 0, 0, 0, 0, 0, 0, 0x03, 0xfe);
  const ulids = new UlidSource({ below: () => 0, bytes: () => bytes });
  expect([33, 33, 32, 33, 34].map((wallMs) => ulids.next(wallMs))).toEqual([
    '000000001100000000000000ZY',
    '000000001100000000000000ZZ',
    '00000000110000000000000100',
    '00000000110000000000000101',
    '000000001200000000000000ZY',
  ]);
});
