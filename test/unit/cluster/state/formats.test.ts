import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { declare } from '../../../../src/cluster/state/commands/declare.js';
import { createBatchBuilder } from '../../../../src/cluster/state/encoding/batch-builder.js';
import { outcomesBytes } from '../../../../src/cluster/state/encoding/batch-outcome.js';
import { specBytes } from '../../../../src/cluster/state/encoding/batch-spec.js';
import {
  BATCH_HEAD_BYTES,
  UnknownCommandError,
  variants,
} from '../../../../src/cluster/state/encoding/codec.js';
import {
  bool,
  bytes,
  count,
  type Format,
  f64,
  hex,
  list,
  oneOf,
  optional,
  repeated,
  text,
  u8,
  u32,
} from '../../../../src/cluster/state/encoding/format.js';
import {
  bit,
  dependent,
  flags,
  record,
  storedIf,
  unless,
} from '../../../../src/cluster/state/encoding/record-format.js';
import type { State } from '../../../../src/cluster/state/state.js';
import { ENDLESS_RETRY, type Outcome } from '../../../../src/cluster/state/types.js';
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { CoreFixture } from './fixture.js';

const RUNS = { seed: 29, numRuns: 300 };
const anyText = fc.string({ unit: 'grapheme' });

/** Uses every kind of format. */
const SAMPLE = record(
  { name: text, id: hex(2), colour: oneOf('colour', ['red', 'green']), sizes: list(count, u8) },
  flags({ hasBody: bit, weight: unless(1, u32) }),
  { note: optional(text, null), inner: record({ on: bool }) },
  dependent('weights', ({ sizes }: { sizes: number[] }) => repeated(f64, sizes.length)),
  storedIf('hasBody', 'body', bytes),
);

const samples = fc
  .record({
    name: anyText,
    id: fc.constantFrom('00ff', 'a1b2'),
    colour: fc.constantFrom('red' as const, 'green' as const),
    sizes: fc.array(fc.maxSafeNat()),
    weight: fc.nat(3),
    note: fc.option(anyText),
    inner: fc.record({ on: fc.boolean() }),
    body: fc.option(fc.uint8Array().map((array) => Buffer.from(array))),
  })
  .map((one) => ({ ...one, hasBody: one.body !== null, weights: one.sizes.map((size) => -size - 0.5) }));

function written<W>(format: Format<unknown, W>, value: W): Buffer {
  const writer = new ByteWriter(16);
  format.write(writer, value);
  return writer.take();
}

describe('a format', () => {
  it('stores its fields in the order of their declaration, whatever their order in the value', () => {
    const value = {
      body: Buffer.of(9),
      weights: [],
      inner: { on: true },
      note: null,
      weight: 2,
      hasBody: true,
      sizes: [],
      colour: 'green',
      id: 'a1b2',
      name: 'x',
    } as const;
    expect(written(SAMPLE, value).toString('hex')).toBe(
      '0100000078 a1b2 01 00 03 02000000 00 01 0100000009'.replaceAll(' ', ''),
    );
  });

  it('reads what it wrote, and keeps no view on the bytes', () => {
    const check = fc.property(samples, (value) => {
      const stored = written(SAMPLE, value);
      const reader = new ByteReader(stored);
      const read = SAMPLE.read(reader);
      stored.fill(0xff);
      expect([read, reader.left]).toEqual([value, 0]);
    });
    fc.assert(check, RUNS);
  });

  it('rejects bytes that end early', () => {
    const check = fc.property(samples, fc.nat(), (value, cut) => {
      const stored = written(SAMPLE, value);
      expect(() => SAMPLE.read(new ByteReader(stored, 0, cut % stored.length))).toThrow(MalformedBytesError);
    });
    fc.assert(check, RUNS);
  });

  it('throws only MalformedBytesError for changed bytes', () => {
    const check = fc.property(samples, fc.nat(), fc.nat(255), (value, at, byte) => {
      const stored = written(SAMPLE, value);
      stored[at % stored.length] = byte;
      try {
        SAMPLE.read(new ByteReader(stored));
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedBytesError);
      }
    });
    fc.assert(check, RUNS);
  });

  it('numbers variants from the first number on, and stops at an unknown one', () => {
    const shape = variants('shape', 3, { dot: record({}), line: record({ length: u8 }) });
    expect([...written(shape, { kind: 'line', length: 7 })]).toEqual([4, 7]);
    expect(shape.read(new ByteReader(Buffer.of(4, 7)))).toEqual({ kind: 'line', length: 7 });
    for (const number of [2, 5])
      expect(() => shape.read(new ByteReader(Buffer.of(number)))).toThrow(UnknownCommandError);
  });
});

describe('a declared command', () => {
  const applied: unknown[] = [];
  const sample = declare({
    number: 200,
    level: 3,
    fields: SAMPLE,
    answers: ({ sizes }) => sizes.length,
    apply: (_, fields) => applied.push(fields),
  });

  it('has the size and the number of answers that it takes in a batch, and is applied with its fields', () => {
    const check = fc.property(samples, (value) => {
      const builder = createBatchBuilder();
      const command = sample(value);
      expect([command.encode(builder), command.encode(builder)]).toEqual([0, value.sizes.length]);
      const batch = builder.finish(1, 1);
      expect([batch.length, batch[BATCH_HEAD_BYTES]]).toEqual([BATCH_HEAD_BYTES + 2 * command.bytes, 200]);
      sample.readAndApply({ level: 3 } as State, new ByteReader(batch, BATCH_HEAD_BYTES + 1));
      expect(applied.splice(0)).toEqual([value]);
    });
    fc.assert(check, RUNS);
  });

  it('is unknown below its level', () => {
    const apply = () => sample.readAndApply({ level: 2 } as State, new ByteReader(Buffer.of()));
    expect(apply).toThrow('command 200 is not known to this version');
  });
});

describe('the hand-written commands fit their stated sizes', () => {
  const blob = { id: 'a'.repeat(32), size: 1, digest: Buffer.alloc(32) };

  it('a submission with all fields', () => {
    const fixture = new CoreFixture();
    const check = fc.property(anyText, fc.nat(40), (word, pairs) => {
      const spec = fixture.spec({
        function: word,
        uniqueKey: `u${word}`,
        key: `k${word}`,
        contentType: word,
        traceparent: word,
        metadata: Array(pairs).fill([word, word]),
        payloadBlob: blob,
        retry: { ...ENDLESS_RETRY, maxAttempts: 3 },
        runAtWall: 1,
        delayMs: 1,
        runTimeoutMs: 1,
        startDeadlineWall: 1,
        retentionMs: 1,
      });
      const builder = createBatchBuilder();
      builder.submit(word, spec);
      expect(builder.length - BATCH_HEAD_BYTES).toBeLessThanOrEqual(specBytes(word, spec, Buffer.byteLength));
    });
    fc.assert(check, RUNS);
  });

  it('outcomes of each kind', () => {
    const check = fc.property(anyText, fc.uint8Array({ maxLength: 500 }), (word, data) => {
      const lease = { seq: 1, token: 1, pauseKeyMs: 1, dataCount: 1 };
      const outcomes: Outcome[] = [
        { ...lease, kind: 'complete', result: data, resultContentType: word, resultBlob: blob },
        {
          ...lease,
          kind: 'fail',
          retryable: true,
          retryAfterMs: 1,
          error: { code: word, message: word, details: data },
        },
        { ...lease, kind: 'release', reason: word },
      ];
      for (const outcome of outcomes) {
        const many = Array(20).fill(outcome);
        const builder = createBatchBuilder();
        builder.outcomes(1, 1, 1, many);
        expect(builder.length - BATCH_HEAD_BYTES).toBeLessThanOrEqual(outcomesBytes(many));
      }
    });
    fc.assert(check, RUNS);
  });
});
