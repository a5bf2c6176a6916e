/**
 * Goal: whatever a handler throws, returns or passes to its context, only its own job fails, with that error. The
 * worker and its other jobs continue. Finished work is not repeated for a value that cannot be sent.
 */

import { afterEach, beforeEach, expect, test } from 'vitest';
import { OutcomeKind } from '../../../../proto/gen/gearmesh/v1/worker.js';
import {
  type Handler,
  type JobReport,
  NonRetryableError,
  RetryAfter,
  Worker,
} from '../../../../src/sdk/worker/index.js';
import { wholeProgress } from '../../../../src/sdk/worker/progress.js';
import { INVALID_RESULT_TYPE } from '../../../../src/shared/common/invalid-result.js';
import { ScriptedNode } from '../client/scripted-node.js';
import { assignment, result, WorkSession } from './work-session.js';

let server: ScriptedNode;
let worker: Worker;

beforeEach(async () => {
  server = await ScriptedNode.start();
  worker = new Worker({ endpoints: [server.address], name: 'w' });
});

afterEach(async () => {
  server.kill();
  await worker.stop({ timeoutMs: 0 });
});

/** Runs one job with the handler and another with a handler that succeeds. Resolves with the outcome of the first job. */
async function ending(handler: Handler) {
  const reports: JobReport[] = [];
  worker.on('job', (report) => reports.push(report));
  worker.handle('odd', handler).handle('plain', () => 'fine');
  const started = worker.start();
  const node = await WorkSession.welcome(server);
  await started;
  const outcomeOf = async (token: number, fn: string) => {
    node.send({ assignments: [assignment(token, { function: fn })] });
    for (;;) {
      const { outcomes } = await node.next();
      if (outcomes.length === 0) continue;
      expect(outcomes.map((outcome) => outcome.leaseToken)).toEqual([token]);
      node.send({ outcomeResults: [result(token)] });
      return outcomes[0]!;
    }
  };
  const outcome = await outcomeOf(1, 'odd');
  expect((await outcomeOf(2, 'plain')).kind).toBe(OutcomeKind.COMPLETE);
  return { outcome, reports };
}

async function failure(handler: Handler) {
  const { outcome: failed, reports } = await ending(handler);
  expect(failed.kind).toBe(OutcomeKind.FAIL);
  const report = reports.find(({ type }) => type === 'failed');
  expect(report?.error).toBeInstanceOf(Error);
  expect(typeof report?.error?.message).toBe('string');
  return failed;
}

const broken = (): never => {
  throw new Error('broken getter');
};
const hostile = new Proxy(
  {},
  { get: broken, has: broken, getPrototypeOf: broken, ownKeys: broken, getOwnPropertyDescriptor: broken },
);
const circular: Record<string, unknown> = {};
circular.self = circular;
const revoked = Proxy.revocable({}, {});
revoked.revoke();

test.each<[string, unknown, string, string | RegExp]>([
  ['null', null, 'Error', 'null'],
  ['undefined', undefined, 'Error', 'undefined'],
  ['a string', 'no luck', 'Error', 'no luck'],
  ['a BigInt', 10n, 'Error', '10'],
  ['a symbol', Symbol('s'), 'Error', 'Symbol(s)'],
  ['an object', { status: 404 }, 'Error', '{ status: 404 }'],
  ['an object without a prototype', Object.create(null), 'Error', /Object/],
  ['a circular object', circular, 'Error', /Circular/],
  ['a frozen error', Object.freeze(new TypeError('cold')), 'TypeError', 'cold'],
  [
    'an error whose message is an object',
    Object.assign(new Error('x'), { message: { a: 1 } }),
    'Error',
    '{ a: 1 }',
  ],
  ['an error without a message', Object.assign(new Error('x'), { message: undefined }), 'Error', ''],
  ['an error without a name', Object.assign(new Error('x'), { name: undefined }), 'ERROR', 'x'],
  [
    'an error whose getters throw',
    Object.defineProperty(new Error('x'), 'message', { get: broken }),
    'Error',
    '',
  ],
  [
    'an error with invalid code and details',
    Object.assign(new Error('x'), { code: { a: 1 }, details: new Proxy(new Uint8Array(1), {}) }),
    'Error',
    'x',
  ],
  ['a proxy whose traps throw', hostile, 'Error', /./],
  ['a revoked proxy', revoked.proxy, 'Error', /./],
  [
    'a RetryAfter with an invalid delay',
    Object.assign(new RetryAfter(1, 'x'), { delayMs: 'soon' }),
    'RETRY_AFTER',
    'x',
  ],
])('a handler fails only its own job if it rejects with %s', async (_, thrown, code, message) => {
  const failed = await failure(async () => {
    throw thrown;
  });
  expect(failed.error?.code).toBe(code);
  if (message instanceof RegExp) expect(failed.error?.message).toMatch(message);
  else expect(failed.error?.message).toBe(message);
  expect(failed.retryable).toBe(true);
});

test('a NonRetryableError is not retried, whatever its message', async () => {
  const thrown = Object.assign(new NonRetryableError('x', { code: 'GONE' }), { message: { a: 1 } });
  const failed = await failure(() => {
    throw thrown;
  });
  expect(failed).toMatchObject({ retryable: false, error: { code: 'GONE', message: '{ a: 1 }' } });
});

test('a retry delay is limited to the longest one that the cluster accepts', async () => {
  const failed = await failure(() => {
    throw new RetryAfter(Number.MAX_VALUE);
  });
  expect(failed.retryAfter).toEqual({ seconds: 365 * 86_400, nanos: 0 });
});

test.each<[string, (...given: Parameters<Handler>) => unknown]>([
  ['a circular object', () => circular],
  ['an object whose toJSON throws', () => ({ toJSON: broken })],
  ['a symbol', () => Symbol('s')],
  [
    'an object whose getter throws null',
    () => ({
      get a() {
        throw null;
      },
    }),
  ],
  [
    'a text with an object as its media type',
    (_job, ctx) => {
      ctx.resultContentType = { type: 'text/plain' } as never;
      return 'x';
    },
  ],
])('a job succeeds with the cause as its result if its handler returns %s', async (_, value) => {
  const { outcome } = await ending(value as Handler);
  expect(outcome).toMatchObject({ kind: OutcomeKind.COMPLETE, resultContentType: INVALID_RESULT_TYPE });
});

test.each<[string, () => unknown]>([
  ['a proxy whose traps throw', () => hostile],
  ['a thenable that throws', () => Object.defineProperty({}, 'then', { get: broken })],
  ['a function that does not return a stream', () => () => 5],
  [
    'a stream that throws a hostile value',
    () =>
      // biome-ignore lint/correctness/useYield: the stream breaks before its first chunk
      async function* () {
        throw hostile;
      },
  ],
  [
    'a long stream that throws a hostile value',
    () =>
      async function* () {
        yield new Uint8Array(300 << 10);
        throw hostile;
      },
  ],
  [
    'a stream with an invalid chunk',
    () =>
      async function* () {
        yield 5;
      },
  ],
])('a handler fails only its own job if it returns %s', async (name, value) => {
  const failed = await failure(value as Handler);
  // These values run code of the handler, which throws.
  const isThrown = /traps|thenable|hostile/.test(name);
  expect([failed.retryable, failed.error?.code === 'INVALID_RESULT']).toEqual([isThrown, !isThrown]);
});

test.each<[string, Handler, RegExp]>([
  ['a chunk of data', (_job, ctx) => ctx.data({ length: 1 } as never) as Promise<never>, /chunk of data/],
  [
    'a chunk of data whose buffer it has transferred',
    async (_job, ctx) => {
      // An empty chunk is valid.
      await ctx.data(new Uint8Array(0)).catch(() => expect.unreachable());
      const gone = new Uint8Array(10);
      structuredClone(gone, { transfer: [gone.buffer] });
      await ctx.data(gone);
    },
    /has been transferred/,
  ],
])(
  'a handler fails only its own job if it passes an object to its context as %s',
  async (_, handler, message) => {
    expect(await failure(handler)).toMatchObject({
      retryable: false,
      error: { message: expect.stringMatching(message) },
    });
  },
);

test.each<[unknown, unknown, number, number]>([
  [3, 4, 3, 4],
  [33.3, 100, 33, 100],
  [99.9, 100, 99, 100],
  [0.29, 1, 29, 100],
  [2.5, 2.5, 100, 100],
  [1_500.6, 2_000.4, 1_501, 2_000],
  [1.6, undefined, 2, 0],
  [Number.NaN, Number.POSITIVE_INFINITY, 0, 0],
  [-1, 5, 0, 5],
  [1e300, 1e-300, 0, 100],
  [1e300, 1, Number.MAX_SAFE_INTEGER, 1],
  ['3', 4n, 3, 4],
  [Symbol('s'), null, 0, 0],
])('progress number %# becomes whole', (numerator, denominator, ...whole) => {
  expect(wholeProgress(numerator, denominator)).toEqual(whole);
});

test('odd reports do not fail a job, and handlers may share a buffer', async () => {
  await worker.stop();
  worker = new Worker({ endpoints: [server.address], concurrency: 3 });
  const buffer = Buffer.alloc(1);
  worker.handle('f', async (_job, ctx) => {
    ctx.progress(33.3, 100, circular as never);
    void ctx.data(new Uint8Array(1 << 20));
    void ctx.data(buffer.fill(10 * ctx.leaseToken));
    buffer.fill(ctx.leaseToken);
    if (ctx.leaseToken === 2) throw new NonRetryableError('\ud800'.repeat(5_000), { details: buffer });
    return buffer;
  });
  void worker.start();
  const node = await WorkSession.welcome(server);
  node.send({ assignments: [1, 2, 3].map((token) => assignment(token, { function: 'f' })) });
  const frames = [];
  while (frames.flatMap(({ outcomes }) => outcomes).length < 3) frames.push(await node.next());
  const outcomes = frames.flatMap((frame) => frame.outcomes);
  expect(outcomes.map((one) => (one.error?.details ?? one.result)[0])).toEqual([1, 2, 3]);
  expect(Buffer.byteLength(outcomes[1]!.error!.message)).toBeLessThanOrEqual(4_096);
  expect(frames.flatMap(({ data }) => data.map(({ chunks }) => chunks[0]![0]))).toEqual([10, 20, 30]);
  expect(frames.flatMap(({ progress }) => progress)[0]?.progress).toMatchObject({
    numerator: 33,
    message: expect.stringContaining('Circular'),
  });
});

test('handle throws for an invalid function name, handler or limit', () => {
  const handler = () => undefined;
  expect(() => worker.handle(5 as never, handler)).toThrow(/name of a function/);
  expect(() => worker.handle('f', 'g' as never)).toThrow(/handler of 'f'/);
  expect(() => worker.handle('f', handler, { runTimeoutMs: Number.NaN })).toThrow(/runTimeoutMs/);
});
