/** Goal: an input, result or checkpoint arrives as it was sent, or an error has the path of the part that is lost. */
import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { type Client, defineJob } from '../../../../src/sdk/client/index.js';
import { RecordingClient, runHandler, runSteps } from '../../../../src/sdk/testing/index.js';
import { encodeCheckpoint } from '../../../../src/sdk/worker/checkpoints.js';
import { checkpointOf } from '../../../../src/sdk/worker/job.js';
import { readJson, writeJson } from '../../../../src/shared/model/jobs/schema.js';
import {
  decodeOwn,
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

const SENT = new WeakSet();
class Ping {
  get isSent(): boolean {
    return SENT.has(this);
  }
}

class Price extends Money {
  readonly currency = 'EUR';
}

const LOSSY = [
  ...[Number.NaN, -Infinity, Symbol('s'), new Date('never'), new Uint8Array(1), new Float32Array(1)],
  ...[new Ping(), new Set(), Object.assign(new Error('e'), { code: 'E' })],
  ...[new Map([[1, 2]]), new Set([1]), /x/, new Error('e'), Promise.resolve(), new ArrayBuffer(1)],
  ...[new Blob(['x']), Readable.from([]), new URLSearchParams('a=1'), new FormData(), new Response('x')],
  ...[new Money(), new Price(), [1].values(), runInNewContext('new Map([[1, 2]])')],
];
const KEPT = [
  new Date(0),
  new URL('https://example.com'),
  Buffer.of(1),
  undefined,
  new (class {
    matches(): void {}
  })(),
  new (class {
    a = 1;
    get b(): number {
      return this.#twice();
    }
    #twice(): number {
      return 2 * this.a;
    }
  })(),
  runInNewContext('({ a: {} })'),
];
const WRITERS: Record<string, (value: never) => string | undefined> = {
  input: (value) => writeJson('f', 'input', value),
  payload: (value) => decodeText(ownPayload(value, undefined, 'payload').bytes),
  checkpoint: (value) => decodeText(encodeCheckpoint(value).value),
};
const json = fc.jsonValue({ stringUnit: 'binary' }).map((value) => JSON.parse(JSON.stringify(value)));

describe.each(seeds(1, 20))('with the seed %i', (seed) => {
  it('JSON values arrive unchanged', () => {
    fc.assert(
      fc.property(json, (value) => {
        const { bytes, contentType } = encodePayload(value);
        expect(decodePayload(bytes, contentType)).toEqual(value);
        expect(readJson('f', 'result', undefined, writeJson('f', 'result', value))).toEqual(value);
        for (const write of Object.values(WRITERS))
          expect(JSON.parse(write([value, KEPT] as never)!)).toEqual(
            JSON.parse(JSON.stringify([value, KEPT])),
          );
      }),
      { seed, numRuns: 300 },
    );
  });

  it('large integers and numbers keep their values and types, also beside texts that look like them', async () => {
    const digits = fc.bigInt(-(10n ** 30n), 10n ** 30n);
    const large = digits.filter((one) => String(Number(one)) !== String(one));
    const text = digits.chain((one) => fc.constantFrom(`${one}`, `" ${one} ,`, `\\`, `:${one}\\"`));
    const parts = [large, digits.map(Number), fc.double({ noNaN: true, noDefaultInfinity: true }), text];
    const list = fc.array(fc.oneof(...parts).map((one) => (Object.is(one, -0) ? 0 : one)));
    await fc.assert(
      fc.asyncProperty(list, text, fc.bigInt(), async (parts, key, any) => {
        const value = { [key]: parts };
        expect(readJson('f', 'input', undefined, writeJson('f', 'input', value))).toEqual(value);
        expect(decodePayload(encodePayload(value).bytes, 'application/json')).toEqual(value);
        const own = [value, any];
        let replayed: unknown;
        const { checkpoint } = await runSteps('f', async (_, step, ctx) => {
          replayed = await step.run('a', () => own);
          await ctx.checkpoint(own);
          await step.sleep('b', 1);
        });
        expect([replayed, checkpoint]).toEqual([own, own]);
      }),
      { seed, numRuns: 100 },
    );
  });

  it('rejects each loss with its path', async () => {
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
          expect((await runHandler('f', () => value)).error?.message).toContain(`result${path}: `);
        }),
        { seed, numRuns: 5 },
      );
  });
});

it('rejects a cycle, half of a character, and bytes that are not UTF-8', () => {
  const cycle: unknown[] = [];
  cycle.push(cycle, cycle);
  expect(() => encodePayload(cycle)).toThrow('circular');
  expect(() => encodePayload('😀'.slice(1))).toThrow('payload: ');
  const latin1 = Buffer.from('"Zoë"', 'latin1');
  expect(() => readJson('f', 'input', undefined, latin1)).toThrow(
    'input: is not JSON: the bytes are not UTF-8',
  );
  expect(() => decodePayload(latin1, 'text/plain')).toThrow('not UTF-8');
});

it('a schema gets a large integer as a bigint, and as a number only with the same digits', () => {
  const read = (id: z.ZodType, digits: string) =>
    readJson('f', 'input', z.object({ id }), `{"id":${digits}}`);
  for (const digits of ['7', '1234567890123456789', '1234567890123456768', '1234567890123456800'])
    expect(read(z.coerce.bigint(), digits)).toEqual({ id: BigInt(digits) });
  expect(() => read(z.any(), '9'.repeat(4_301))).toThrow('more than 4300 digits');
  expect(read(z.number(), '1152921504606847000')).toEqual({ id: 2 ** 60 });
  expect(() => read(z.number(), '1234567890123456789')).toThrow(/input\.id: .*z\.coerce\.bigint/);
});

it('reads the steps and checkpoints of release 0.8.0 as that release did', () => {
  const stored = '{"ns":1152921504606847000,"set":{},"nan":null,"text":"1 ,","cut":"\\ud83d","n":[1e+21,5]}';
  const value = { ns: 2 ** 60, set: {}, nan: null, text: '1 ,', cut: '\ud83d', n: [1e21, 5] };
  expect(decodeOwn(Buffer.from(stored))).toEqual(value);
  expect(checkpointOf({ value: Buffer.from(stored), contentType: 'application/json' })).toEqual(value);
});

describe('a result that cannot be sent', () => {
  const INVALID = { reason: 'INVALID_RESULT', message: expect.stringMatching(/has succeeded.*a Map/) };
  const totals = () => new Map() as never;

  it.each(['f', defineJob('f') as never])('of %j lets the job succeed, and fails its reader', async (fn) => {
    expect(await runHandler(fn, totals)).toMatchObject({ outcome: 'succeeded', error: INVALID });
    const read = async () => (await new RecordingClient().handle(fn, totals).run(fn).result).text();
    await expect(read()).rejects.toMatchObject(INVALID);
  });

  it('fails a parent only if it uses the result, and runs no undo', async () => {
    const parent = (use: (value: never) => unknown) =>
      runSteps(
        'f',
        async (_, step) => {
          try {
            use((await step.call('charge', 'child')) as never);
          } catch {
            await step.run('refund', () => 1);
          }
        },
        '',
        { children: { child: totals } },
      );
    expect(await parent(() => {})).toMatchObject({ outcome: 'succeeded', steps: ['charge'] });
    for (const use of [({ id }: { id: 1 }) => id, Object.keys, JSON.stringify, String])
      expect(await parent(use)).toMatchObject({
        willRetry: false,
        error: { code: 'INVALID_RESULT' },
        steps: ['charge'],
      });
  });
});

it.each(['f', defineJob<object>('f') as never])('checks each value of %j', async (fn) => {
  const client: Client = new RecordingClient();
  const payload = { n: Number.NaN };
  const handled = async (handler: Parameters<typeof runSteps<string>>[1]) => {
    throw (await runSteps(fn, handler, {})).error;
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
