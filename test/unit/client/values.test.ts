/** Durations, job ids, payloads and backoff. */
import { describe, expect, test } from 'vitest';
import { isUlid, ulidTimeMs } from '../../../src/base/ulid.js';
import { backoffMs } from '../../../src/client/connection/backoff.js';
import { decodeJson, decodePayload, decodeText, encodePayload } from '../../../src/client/index.js';
import { toDuration } from '../../../src/client/jobs/convert.js';
import { JobIdGenerator } from '../../../src/client/submission/ulid.js';

describe('a duration', () => {
  test.each([
    [0.57 * 100 * 1000, { seconds: 57, nanos: 0 }],
    [1_500.5, { seconds: 1, nanos: 500_500_000 }],
    [999.9999999999, { seconds: 1, nanos: 0 }],
  ])('of %d ms is converted so that `nanos` stays below one second', (ms, duration) => {
    expect(toDuration(ms)).toEqual(duration);
  });
});

describe('ids', () => {
  test('are ULIDs with the current time, unique and ascending within a millisecond', () => {
    let now = 1_700_000_000_123;
    const ids = new JobIdGenerator(() => now);
    const made: string[] = [];
    for (let i = 0; i < 5_000; i++) {
      if (i % 1_000 === 0) now++;
      made.push(ids.next());
    }
    expect(made.every(isUlid)).toBe(true);
    expect(new Set(made).size).toBe(made.length);
    expect([...made].sort()).toEqual(made);
    expect(ulidTimeMs(made[0]!)).toBe(1_700_000_000_124);
    expect(ulidTimeMs(made.at(-1)!)).toBe(now);
  });

  test('use the time of the cluster once it is known, even if it is earlier', () => {
    const ids = new JobIdGenerator(() => 5_000_000);
    expect(ulidTimeMs(ids.next())).toBe(5_000_000);
    ids.observe(5_000_900); // a difference this small is ignored
    expect(ulidTimeMs(ids.next())).toBe(5_000_000);
    ids.observe(1_000_000);
    expect(ulidTimeMs(ids.next())).toBe(1_000_000);
  });

  test('of two generators are different', () => {
    const [a, b] = [new JobIdGenerator(() => 1), new JobIdGenerator(() => 1)];
    expect(a.next()).not.toBe(b.next());
  });
});

describe('payloads', () => {
  test('are decoded to the same value by their content type', () => {
    for (const value of ['äö', { a: [1, null] }, 5, true, null, '']) {
      const { bytes, contentType } = encodePayload(value);
      expect(decodePayload(bytes, contentType)).toEqual(value);
    }
    const raw = new Uint8Array([0, 255]);
    const { bytes, contentType } = encodePayload(raw);
    expect(contentType).toBe('application/octet-stream');
    expect(decodePayload(bytes, contentType)).toBe(raw);
  });

  test('keep the content type of the caller; +json and text/* types are decoded', () => {
    expect(encodePayload('<a/>', 'text/xml').contentType).toBe('text/xml');
    expect(decodePayload(Buffer.from('{}'), 'Application/Problem+JSON; charset=utf-8')).toEqual({});
    expect(decodeText(Buffer.from('x'))).toBe('x');
    expect(() => decodeJson(Buffer.from('{'))).toThrow(SyntaxError);
  });

  test('that are undefined are encoded as an empty body without a content type', () => {
    expect(encodePayload(undefined)).toEqual({ bytes: new Uint8Array(0), contentType: '' });
    expect(() => encodePayload((() => 1) as never)).toThrow(TypeError);
  });
});

test('the backoff is 0 until every endpoint has failed, then grows from 10 ms to its limit', () => {
  expect([0, 1, 2].map((failures) => backoffMs(failures, 3))).toEqual([0, 0, 0]);
  for (let failures = 3; failures < 60; failures++) {
    const full = Math.min(1_000, 10 * 2 ** (failures - 3));
    const ms = backoffMs(failures, 3);
    expect(ms).toBeGreaterThanOrEqual(full / 2);
    expect(ms).toBeLessThanOrEqual(full);
  }
});
