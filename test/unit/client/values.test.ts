/** Goal: an input, result or checkpoint arrives as it was sent, or is rejected with the path of the part that would be lost. */
import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { decodePayload, decodeText, encodePayload } from '../../../src/client/common/payload.js';
import { readJson, writeJson } from '../../../src/client/jobs/schema.js';
import { RecordingClient, runHandler } from '../../../src/testing/index.js';
import { encodeCheckpoint } from '../../../src/worker/checkpoints.js';
import { seeds } from '../../support/lane.js';

class Money {
  readonly #cents = 5;
  get cents(): number {
    return this.#cents;
  }
}

const LOSSY = [
  ...[Number.NaN, -Infinity, 1n, Symbol('s'), new Date('never'), new Map([[1, 2]]), new Set([1]), /x/],
  ...[new Error('e'), Promise.resolve(), new Uint8Array(1), new Float32Array(1), new ArrayBuffer(1)],
  ...[new Blob(['x']), Readable.from([]), new URLSearchParams('a=1'), new FormData(), new Response('x')],
  ...[new Money(), [1].values(), runInNewContext('new Map()')],
];
const KEPT = [
  new Date(0),
  new URL('https://example.com'),
  Buffer.of(1),
  undefined,
  new (class {})(),
  new (class {
    a = 1;
  })(),
  runInNewContext('({ a: {} })'),
];
const WRITERS: Record<string, (value: never) => string | undefined> = {
  input: (value) => writeJson('f', 'input', value),
  payload: (value) => decodeText(encodePayload(value).bytes),
  checkpoint: (value) => decodeText(encodeCheckpoint(value).value),
};
const json = fc.jsonValue({ stringUnit: 'binary' }).map((value) => JSON.parse(JSON.stringify(value)));

describe.each(seeds(1, 20))('with the seed %i', (seed) => {
  it('JSON values arrive unchanged, with the bytes of JSON.stringify', () => {
    fc.assert(
      fc.property(json, (value) => {
        const { bytes, contentType } = encodePayload(value);
        expect(decodePayload(bytes, contentType)).toEqual(value);
        expect(readJson('f', 'result', undefined, writeJson('f', 'result', value))).toEqual(value);
        for (const write of Object.values(WRITERS))
          expect(write([value, KEPT] as never)).toBe(JSON.stringify([value, KEPT]));
      }),
      { seed, numRuns: 300 },
    );
  });

  it('each loss is reported with its path', async () => {
    const steps = fc.array(fc.tuple(fc.boolean(), json), { minLength: 1, maxLength: 4 });
    for (const lossy of LOSSY)
      await fc.assert(
        fc.asyncProperty(steps, async (way) => {
          const value = way.reduceRight(
            (inner, [isList, other]) => (isList ? [other, inner] : { other, inner }),
            lossy,
          ) as never;
          const path = way.map(([isList]) => (isList ? '[1]' : '.inner')).join('');
          for (const [name, write] of Object.entries(WRITERS))
            expect(() => write(value)).toThrow(`${name}${path}: `);
          expect((await runHandler('f', () => value, '')).error?.message).toContain(`result${path}: `);
        }),
        { seed, numRuns: 5 },
      );
  });
});

it('rejects a cycle and half of a character', () => {
  const cycle: unknown[] = [];
  cycle.push(cycle, cycle);
  expect(() => encodePayload(cycle)).toThrow('circular');
  expect(() => encodePayload('😀'.slice(1))).toThrow('payload: ');
});

it('rejects an integer that would be rounded, unless the schema drops it', () => {
  const text = '{"text":"\\" 9007199254740993","exact":9007199254740994,"ids":[-9007199254740993]}';
  expect(() => readJson('f', 'input', undefined, text)).toThrow('input.ids[0]: ');
  expect(readJson('f', 'input', z.object({ exact: z.number() }), text)).toEqual({ exact: 2 ** 53 + 2 });
});

it('sends the bytes and the type of a Blob', async () => {
  const client = new RecordingClient().handle(
    'f',
    (job) => new Blob([job.text(), job.contentType], { type: 'text/csv' }),
  );
  const result = await client.run('f', new File(['%PDF '], 'a.pdf', { type: 'application/pdf' })).result;
  expect([await result.text(), result.contentType]).toEqual(['%PDF application/pdf', 'text/csv']);
});
