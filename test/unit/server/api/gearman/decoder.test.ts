import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Decoder, type DecoderLimits } from '../../../../../src/server/api/gearman/decoder.js';
import { ARGUMENTS_BYTES_MAX } from '../../../../../src/server/api/gearman/limits.js';
import {
  argumentsOf,
  HEADER_BYTES,
  PACKET_TYPE,
  packet,
  packetTypeName,
  REQUEST_MAGIC,
  RESPONSE_MAGIC,
  responseHead,
} from '../../../../../src/server/api/gearman/packets.js';
import { OPTIONS } from '../../../../../src/server/config/options.js';

/**
 * Goal: the result does not depend on how the byte stream is split. Packets and text lines may be mixed, only received
 * bytes use memory, and invalid input ends only its own connection.
 */
const LIMITS: DecoderLimits = { bodyBytesMax: 1_000, argumentsBytesMax: 256, lineBytesMax: 100 };

type Found = readonly [kind: string, ...values: unknown[]];

/** True for the types whose large packets the test streams. Other large packets are skipped. */
const isStreamed = (type: number): boolean => type % 2 === 0;

class DecoderFixture {
  readonly found: Found[] = [];
  streamedBytes = 0;
  readonly decoder: Decoder;

  constructor(limits = LIMITS) {
    const { found } = this;
    this.decoder = new Decoder(
      {
        packet: (type, body) => found.push(['packet', type, body.toString('latin1')]),
        text: (line) => found.push(['text', line]),
        large: (type, size, head) => {
          if (!isStreamed(type)) return null;
          const parts = [Buffer.from(head)];
          return {
            chunk: (bytes) => {
              this.streamedBytes += bytes.length;
              parts.push(Buffer.from(bytes));
            },
            end: () => found.push(['large', type, size, Buffer.concat(parts).toString('latin1')]),
          };
        },
        responseMagic: (type) => found.push(['response', type]),
        tooLarge: (type, size, head) => found.push(['too large', type, size, head.toString('latin1')]),
        broken: (why) => found.push(['broken', why]),
      },
      limits,
    );
  }
}

function split(bytes: Buffer, cuts: readonly number[]): Buffer[] {
  const at = [...new Set(cuts.map((cut) => cut % (bytes.length + 1)))].sort((a, b) => a - b);
  return [...at, bytes.length].map((end, i) => bytes.subarray(i === 0 ? 0 : at[i - 1], end));
}

function header(magic: number, type: number, size: number): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES);
  bytes.writeUInt32BE(magic, 0);
  bytes.writeUInt32BE(type, 4);
  bytes.writeUInt32BE(size, 8);
  return bytes;
}

describe('the decoder', () => {
  const unit = fc.oneof(
    fc.record({
      type: fc.constantFrom(...Object.values(PACKET_TYPE)),
      body: fc.uint8Array({ maxLength: LIMITS.bodyBytesMax + 300 }),
      magic: fc.constantFrom(REQUEST_MAGIC, REQUEST_MAGIC, RESPONSE_MAGIC),
    }),
    fc.record({
      line: fc.string({ maxLength: 30 }).map((line) => line.replace(/[\0\r\n]/g, '')),
      end: fc.constantFrom('\n', '\r\n'),
    }),
  );

  it('gives the same result for every split of packets and lines', () => {
    fc.assert(
      fc.property(fc.array(unit, { maxLength: 8 }), fc.array(fc.nat(), { maxLength: 30 }), (units, cuts) => {
        const expected: Found[] = [];
        const parts: Buffer[] = [];
        for (const one of units) {
          if ('line' in one) {
            parts.push(Buffer.from(one.line + one.end));
            expected.push(['text', one.line]);
            continue;
          }
          const body = Buffer.from(one.body);
          parts.push(packet(one.magic, one.type, [body]));
          if (one.magic === RESPONSE_MAGIC) expected.push(['response', one.type]);
          else if (body.length <= LIMITS.bodyBytesMax)
            expected.push(['packet', one.type, body.toString('latin1')]);
          else if (isStreamed(one.type))
            expected.push(['large', one.type, body.length, body.toString('latin1')]);
          else expected.push(['too large', one.type, body.length, body.toString('latin1', 0, 256)]);
        }
        const fixture = new DecoderFixture();
        for (const piece of split(Buffer.concat(parts), cuts)) fixture.decoder.push(piece);
        expect(fixture.found).toEqual(expected);
        expect(fixture.decoder.idle).toBe(true);
        expect(fixture.decoder.heldBytes).toBe(0);
      }),
      { numRuns: 500 },
    );
  });

  it('gives the same result byte by byte', () => {
    const bytes = Buffer.concat([
      packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, ['reverse', '', 'test']),
      Buffer.from('status\r\n'),
      packet(REQUEST_MAGIC, PACKET_TYPE.GRAB_JOB),
    ]);
    const fixture = new DecoderFixture();
    for (const byte of bytes) fixture.decoder.push(Buffer.from([byte]));
    expect(fixture.found).toEqual([
      ['packet', PACKET_TYPE.SUBMIT_JOB, 'reverse\0\0test'],
      ['text', 'status'],
      ['packet', PACKET_TYPE.GRAB_JOB, ''],
    ]);
  });

  it('holds only the received bytes, whatever length the header declares', () => {
    const fixture = new DecoderFixture({ ...LIMITS, bodyBytesMax: 2 ** 32 });
    fixture.decoder.push(header(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, 0xffff_ffff));
    fixture.decoder.push(Buffer.from('abc'));
    expect(fixture.decoder.heldBytes).toBe(3);
    expect(fixture.found).toEqual([]);
  });

  it('keeps only the head of a packet over the limit', () => {
    const fixture = new DecoderFixture();
    fixture.decoder.push(header(REQUEST_MAGIC, PACKET_TYPE.WORK_COMPLETE, 2_000_000));
    for (let i = 0; i < 2_000; i++) {
      fixture.decoder.push(Buffer.alloc(1_000, 'x'));
      expect(fixture.decoder.heldBytes).toBeLessThanOrEqual(256);
    }
    fixture.decoder.push(Buffer.from('version\n'));
    expect(fixture.found).toEqual([
      ['too large', PACKET_TYPE.WORK_COMPLETE, 2_000_000, 'x'.repeat(256)],
      ['text', 'version'],
    ]);
  });

  it('streams a large packet without keeping its parts', () => {
    const fixture = new DecoderFixture();
    fixture.decoder.push(header(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB_BG, 0xffff_ffff));
    for (let i = 0; i < 255; i++) fixture.decoder.push(Buffer.from('h'));
    expect([fixture.decoder.heldBytes, fixture.streamedBytes]).toEqual([255, 0]);
    fixture.decoder.push(Buffer.from('hb'));
    for (let i = 0; i < 100; i++) fixture.decoder.push(Buffer.alloc(1_000));
    expect([fixture.decoder.heldBytes, fixture.streamedBytes]).toEqual([0, 100_001]);
    expect(fixture.decoder.idle).toBe(false);
    expect(fixture.found).toEqual([]);
  });

  it('finds large packets among small ones at every split point', () => {
    const large = (type: number) => packet(REQUEST_MAGIC, type as 7, [Buffer.alloc(1_001, 'l')]);
    const bytes = Buffer.concat([
      packet(REQUEST_MAGIC, PACKET_TYPE.GRAB_JOB),
      large(PACKET_TYPE.SUBMIT_JOB_BG),
      large(PACKET_TYPE.SUBMIT_JOB),
      Buffer.from('status\n'),
    ]);
    const whole = new DecoderFixture();
    whole.decoder.push(bytes);
    expect(whole.found.map(([kind]) => kind)).toEqual(['packet', 'large', 'too large', 'text']);
    for (let cut = 0; cut <= bytes.length; cut++) {
      const fixture = new DecoderFixture();
      fixture.decoder.push(bytes.subarray(0, cut));
      fixture.decoder.push(bytes.subarray(cut));
      expect(fixture.found).toEqual(whole.found);
    }
  });

  it.each([
    ['another magic', header(0x00524542, 1, 0)],
    ['type 0', header(REQUEST_MAGIC, 0, 0)],
    ['type 43', header(REQUEST_MAGIC, 43, 0)],
    ['a line without end', Buffer.alloc(101, 'a')],
    ['a line over the limit', Buffer.from(`${'a'.repeat(101)}\n`)],
  ])('stops at %s', (_, bytes) => {
    const fixture = new DecoderFixture();
    fixture.decoder.push(bytes);
    fixture.decoder.push(Buffer.from('version\n'));
    expect(fixture.found).toHaveLength(1);
    expect(fixture.found[0]![0]).toBe('broken');
    expect(fixture.decoder.heldBytes).toBe(0);
  });

  it('survives 100,000 mutated packets', () => {
    const seed = packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB_EPOCH, ['reverse', 'key', '1', 'payload']);
    let state = 1;
    const next = (below: number): number => {
      state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
      return Math.floor((state / 2 ** 32) * below);
    };
    let events = 0;
    for (let i = 0; i < 100_000; i++) {
      const bytes = Buffer.from(seed);
      for (let n = next(4); n >= 0; n--) bytes[next(bytes.length)] = next(256);
      const fixture = new DecoderFixture();
      fixture.decoder.push(bytes.subarray(0, next(bytes.length)));
      fixture.decoder.push(bytes);
      expect(fixture.decoder.heldBytes).toBeLessThanOrEqual(LIMITS.bodyBytesMax + HEADER_BYTES);
      events += fixture.found.length;
    }
    expect(events).toBeGreaterThan(50_000);
  });
});

describe('packets', () => {
  it('have room for the largest allowed payload and its arguments', () => {
    const bytes = 4_095 * 2 ** 20;
    const { parse } = OPTIONS['limits.blob-bytes-max'];
    expect([parse(String(bytes)), parse(String(bytes + 1))]).toEqual([bytes, undefined]);
    const before = 'x'.repeat(ARGUMENTS_BYTES_MAX);
    const head = responseHead(PACKET_TYPE.JOB_ASSIGN_ALL, [before], bytes);
    expect(head.readUInt32BE(8)).toBe(before.length + 1 + bytes);
  });

  it('are encoded as in the protocol document', () => {
    const submit = packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, ['reverse', '', 'test']);
    expect(submit.toString('hex')).toBe('00524551000000070000000d72657665727365000074657374');
    expect(packet(RESPONSE_MAGIC, PACKET_TYPE.NOOP).toString('hex')).toBe('005245530000000600000000');
  });

  it('decode to the encoded arguments, and the last one may contain any bytes', () => {
    const texts = fc.array(
      fc.string().map((text) => text.replaceAll('\0', '')),
      { maxLength: 4 },
    );
    fc.assert(
      fc.property(texts, fc.uint8Array(), (args, last) => {
        const body = packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, [...args, last]).subarray(HEADER_BYTES);
        const found = argumentsOf(body, args.length + 1)!;
        expect(found.slice(0, -1).map(String)).toEqual(args);
        expect(Buffer.from(last).equals(found.at(-1)!)).toBe(true);
      }),
    );
    expect(argumentsOf(Buffer.from('one\0two'), 3)).toBeNull();
  });

  it('have a head that can be encoded when only the length of the last argument is known', () => {
    const whole = packet(RESPONSE_MAGIC, PACKET_TYPE.JOB_ASSIGN, ['handle', 'function', 'payload']);
    const head = responseHead(PACKET_TYPE.JOB_ASSIGN, ['handle', 'function'], 7);
    expect(Buffer.concat([head, Buffer.from('payload')])).toEqual(whole);
  });

  it('have names for their types', () => {
    expect([packetTypeName(7), packetTypeName(5), packetTypeName(42), packetTypeName(43)]).toEqual([
      'SUBMIT_JOB',
      'type 5',
      'STATUS_RES_UNIQUE',
      'type 43',
    ]);
  });
});

it.each(['POST / HTTP/1.1', 'GET /a%20b HTTP/1.1', 'OPTIONS * HTTP/1.1'])(
  'nothing after %s is decoded',
  (line) => {
    const { decoder, found } = new DecoderFixture();
    const request = Buffer.from(`${line}\r\nHost: localhost\r\n\r\ncancel job H:1\n`);
    for (const byte of [...request, ...packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB_BG, ['f', '', ''])])
      decoder.push(Buffer.of(byte));
    expect(found.map(([kind]) => kind)).toEqual(['broken']);
  },
);
