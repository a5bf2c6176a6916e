/** Encoding of payloads and results: the content is preserved, and common content types take no space. */
import { describe, expect, it } from 'vitest';
import {
  bodyLength,
  readResult,
  readSubmission,
  writeResult,
  writeSubmission,
} from '../../../../src/cluster/state/encoding/bodies.js';
import { ByteWriter, MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { CoreFixture } from './fixture.js';

const COMMON_TYPES = [
  'application/octet-stream',
  'text/plain; charset=utf-8',
  'application/json',
  'text/plain',
];
const TYPES = ['', ...COMMON_TYPES, 'image/png', 'APPLICATION/JSON', 'application/json '];
const body = Buffer.from('0123456789');
const fixture = new CoreFixture();

function submission(contentType: string, traceparent = '', metadata: [string, string][] = []): Buffer {
  const writer = new ByteWriter();
  writeSubmission(writer, fixture.spec({ payload: body, contentType, traceparent, metadata }));
  return writer.take();
}

function result(contentType: string): Buffer {
  const writer = new ByteWriter();
  writeResult(writer, contentType, body);
  return writer.take();
}

describe('the body of a job', () => {
  it.each(TYPES)('keeps the content type %o', (contentType) => {
    const encoded = submission(contentType);
    expect(readSubmission(encoded)).toEqual({ contentType, traceparent: '', metadata: [], payload: body });
    expect(bodyLength(encoded)).toBe(body.length);
    expect(readResult(result(contentType))).toEqual({ contentType, result: body });
    expect(bodyLength(result(contentType))).toBe(body.length);
    const isShort = contentType === '' || COMMON_TYPES.includes(contentType);
    expect(encoded.length === body.length + 4).toBe(isShort);
    expect(result(contentType).length === body.length + 4).toBe(isShort);
  });

  it.each(TYPES)('with the content type %o keeps its traceparent and metadata', (contentType) => {
    for (const [traceparent, metadata] of [
      ['00-trace', []],
      ['', [['key', 'value']]],
      ['00-trace', [['key', '']]],
    ] as [string, [string, string][]][]) {
      const encoded = submission(contentType, traceparent, metadata);
      expect(readSubmission(encoded)).toEqual({ contentType, traceparent, metadata, payload: body });
      expect(bodyLength(encoded)).toBe(body.length);
    }
  });

  it('is stored if it has a content type, even with an empty payload', () => {
    for (const contentType of TYPES) {
      const seq = fixture.submit({ payload: Buffer.alloc(0), contentType });
      expect(fixture.core.job(seq)).toMatchObject({ contentType });
      expect(fixture.core.job(seq)!.payload.length).toBe(0);
    }
    expect(fixture.payloads.count).toBe(TYPES.length - 1);
  });

  it('uses these fixed numbers for common content types in all logs and snapshots', () => {
    const heads = COMMON_TYPES.map((contentType) => submission(contentType).readUInt32LE(0));
    expect(heads).toEqual([0x80000000, 0x80000001, 0x80000002, 0x80000003]);
  });

  it('is refused if the number of its content type is unknown', () => {
    const encoded = Buffer.from([9, 0, 0, 0x80, 1, 2]);
    for (const read of [readSubmission, readResult, bodyLength]) {
      expect(() => read(encoded)).toThrow(MalformedBytesError);
    }
  });
});
