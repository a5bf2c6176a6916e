/** Goal: an input, result or checkpoint arrives as it was sent, or an error or a warning has the path of the part that is lost. */
import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { type Client, defineJob } from '../../../../src/sdk/client/index.js';
import { RecordingClient, runHandler, runSteps } from '../../../../src/sdk/testing/index.js';
import { encodeCheckpoint } from '../../../../src/sdk/worker/checkpoints.js';
import { readJson, writeJson } from '../../../../src/shared/model/jobs/schema.js';
import {
  decodePayload,
  decodeText,
  encodePayload,
  ownPayload,
} from '../../../../src/shared/model/payload.js';
import { seeds } from '../../../support/tier.js';

class Money {
  readonly #cents = 5;
  get cents(): number {
    return this.#cents;
  }
}

class Ping {
  send(): void {}
}

const CHANGED = [
  ...[Number.NaN, -Infinity, Symbol('s'), new Date('never'), new Uint8Array(1), new Float32Array(1)],
  ...[new Ping(), new Set(), Object.assign(new Error('e'), { code: 'E' })],
];
const GONE = [
  ...[new Map([[1, 2]]), new Set([1]), /x/, new Error('e'), Promise.resolve(), new ArrayBuffer(1)],
  ...[new Blob(['x']), Readable.from([]), new URLSearchParams('a=1'), new FormData(), new Response('x')],
  ...[new Money(), new (class extends Money {})(), [1].values(), runInNewContext('new Map([[1, 2]])')],
];
const LOSSY = [1n, ...CHANGED, ...GONE];
const STRICT = { subject: 'f', part: 'payload', isStrict: true } as const;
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
  input: (value) => writeJson('f', 'input', value, true),
  payload: (value) => decodeText(ownPayload(value, undefined, STRICT).bytes),
  checkpoint: (value) => decodeText(encodeCheckpoint(value, 'f', true).value),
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

  it('strictValues rejects each loss with its path', async () => {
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
          expect((await runHandler('f', () => value, '', { strictValues: true })).error?.message).toContain(
            `result${path}: `,
          );
        }),
        { seed, numRuns: 5 },
      );
  });
});

it('strictValues rejects a cycle and half of a character', () => {
  const cycle: unknown[] = [];
  cycle.push(cycle, cycle);
  expect(() => encodePayload(cycle)).toThrow('circular');
  expect(() => ownPayload('😀'.slice(1), undefined, STRICT)).toThrow('payload: ');
});

it('strictValues rejects an integer that would be rounded, unless the schema drops it', () => {
  const text = '{"text":"\\" 9007199254740993","exact":9007199254740994,"ids":[-9007199254740993]}';
  expect(() => readJson('f', 'input', undefined, text, true)).toThrow('input.ids[0]: ');
  expect(readJson('f', 'input', z.object({ exact: z.number() }), text, true)).toEqual({ exact: 2 ** 53 + 2 });
});

function warnings(): string[] {
  const all: string[] = [];
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => void all.push(String(text)));
  onTestFinished(() => spy.mockRestore());
  return all;
}

it('rejects only an input whose content would be gone, whatever its other fields are', () => {
  warnings();
  expect(writeJson('f', 'input', CHANGED)).toBe(JSON.stringify(CHANGED));
  for (const gone of GONE)
    for (const other of [1, CHANGED])
      expect(() => writeJson('f', 'input', { other, gone })).toThrow('input.gone: ');
});

it('keeps finished work, and warns once of each loss', async () => {
  const warned = warnings();
  for (const [i, lossy] of [...CHANGED, ...GONE].entries()) {
    for (const id of ['a', 'b']) {
      const value = { [id]: lossy };
      const report = await runSteps(`lossy${i}`, async (_job, step, ctx) => {
        await step.run(id, () => value);
        await ctx.checkpoint(value);
        return value;
      });
      const stored = JSON.parse(JSON.stringify(value));
      expect([report.result, report.checkpoint, report.steps]).toEqual([stored, stored, [id]]);
    }
    expect(warned.splice(0)).toEqual(
      [', step "a": .* result', ': .* checkpoint', ': .* result'].map((part) =>
        expect.stringMatching(new RegExp(`^lossy${i}${part}.a: `)),
      ),
    );
  }
  for (const id of ['9007199254740993', '9007199254740995'])
    readJson('rounded', 'input', undefined, `{"id":${id}}`);
  expect(warned).toEqual([expect.stringContaining('input.id: ')]);
});

it.each(['f', defineJob<object>('f') as never])('applies strictValues to each value of %j', async (fn) => {
  const client: Client = new RecordingClient({ strictValues: true });
  const payload = { n: Number.NaN };
  const handled = async (handler: Parameters<typeof runSteps<string>>[1]) => {
    throw (await runSteps(fn, handler, {}, { strictValues: true })).error;
  };
  for (const call of [
    () => client.submit(fn, payload),
    () => client.run(fn, payload),
    () => client.submitMany([{ function: fn, payload }]),
    () => client.submitInTransaction({ query: async () => {} }, fn, payload),
    () => client.update('id', { payload }),
    () => client.signal('id', 's', payload),
    () => client.workflow('w').job('a', fn, payload),
    () => client.schedules.create({ everyMs: 1_000 }, fn, payload),
    () => client.schedules.update('id', { payload }),
    () => client.schedules.apply('set', [{ name: 'a', everyMs: 1_000, function: fn, payload }]),
    () => handled(async () => payload),
    () => handled((_job, step) => step.run('a', () => payload)),
    () => handled(async (_job, step) => void (await step.call('a', fn, payload))),
    () => handled((_job, _step, ctx) => ctx.checkpoint(payload)),
  ])
    await expect(async () => call(), String(call)).rejects.toThrow('.n: cannot be written');
});

it('sends the bytes and the type of a Blob', async () => {
  const client = new RecordingClient().handle(
    'f',
    (job) => new Blob([job.text(), job.contentType], { type: 'text/csv' }),
  );
  const result = await client.run('f', new File(['%PDF '], 'a.pdf', { type: 'application/pdf' })).result;
  expect([await result.text(), result.contentType]).toEqual(['%PDF application/pdf', 'text/csv']);
});
