/** Values and handlers of the kinds that applications have. */
import fc from 'fast-check';
import type * as workers from '../../../src/sdk/worker/index.js';
import { byTier, PROPERTY_SEED } from '../../support/tier.js';

class Order {
  constructor(readonly id: number) {}
  get link(): string {
    return `/orders/${this.id}`;
  }
}

class Filter {
  declare tenant?: string;
  matches(tenant: string): boolean {
    return (this.tenant ?? tenant) === tenant;
  }
}

class Money {
  readonly #cents = 5;
  get cents(): number {
    return this.#cents;
  }
}

const SAMPLES = fc.sample(
  fc.record({
    n: fc.nat(),
    text: fc.string({ unit: 'grapheme' }),
    json: fc.jsonValue({ maxDepth: 2 }),
    nesting: fc.array(fc.boolean(), { minLength: 1, maxLength: 3 }),
  }),
  { seed: PROPERTY_SEED, numRuns: byTier(2, 20) },
);

const KINDS: Record<string, (sample: (typeof SAMPLES)[number]) => unknown[]> = {
  JSON: ({ json, text, n }) => [json, text, n / 7, 2 ** 70, null],
  'omitted field': () => [undefined, { a: undefined, f() {}, s: Symbol('s') }],
  toJSON: ({ n }) => [
    new Date(n),
    new URL(`https://example.com/${n}`),
    { toJSON: () => n, map: new Map([[1, 2]]) },
  ],
  'invalid Date': () => [new Date('never')],
  NaN: () => [Number.NaN, Math.min()],
  'cut text': ({ text }) => [`${text}😀`.slice(0, -1)],
  bytes: ({ text, n }) => [Buffer.from(text), Uint8Array.of(n), Float32Array.of(n)],
  instance: ({ n }) => [new Order(n), new Filter()],
  'empty collection': () => [new Map(), new Set()],
  'system error': () => [Object.assign(new Error('no such file'), { code: 'ENOENT' })],
  'hidden content': ({ n, text }) => [
    new Map([[text, n]]),
    new Set([n]),
    new Money(),
    new Response(text),
    [{ status: 'rejected', reason: new Error(text) }],
    { sent: Promise.resolve() },
    { file: new Blob(['x']) },
  ],
  Blob: () => [new Blob(['x'])],
  BigInt: ({ n }) => [BigInt(n)],
};

/** Each value by the name of its case. Those of the first sample stand alone, the others are nested in random JSON. */
export const VALUES = new Map(
  Object.entries(KINDS).flatMap(([kind, make]) =>
    SAMPLES.flatMap((sample, i) =>
      make(sample).map((value, j): [string, unknown] => [
        `${kind} #${i}.${j}`,
        i === 0
          ? value
          : sample.nesting.reduce(
              (inner, isList) => (isList ? [sample.json, inner] : { other: sample.json, inner }),
              value,
            ),
      ]),
    ),
  ),
);

/** How a handler ends its first attempt. A second attempt succeeds. */
export const HANDLERS: Record<string, (sdk: typeof workers) => unknown> = {
  'throws an error': () => Promise.reject(new TypeError('e')),
  'throws a text': () => Promise.reject('e'),
  'throws NonRetryableError': (sdk) => Promise.reject(new sdk.NonRetryableError('e')),
  'throws RetryAfter': (sdk) => Promise.reject(new sdk.RetryAfter(1)),
  'wraps NonRetryableError': (sdk) =>
    Promise.reject(new Error('e', { cause: new sdk.NonRetryableError('e') })),
  'returns a caught error': () => new Error('e'),
  'returns NonRetryableError': (sdk) => new sdk.NonRetryableError('e'),
  'returns settled promises': (sdk) =>
    Promise.allSettled([1, Promise.reject(new sdk.NonRetryableError('e'))]),
  'returns a response': () => fetch('data:,sent'),
  'returns a stream': async function* () {
    yield 'text';
  },
};
