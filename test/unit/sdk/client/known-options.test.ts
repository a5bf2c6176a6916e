/** Goal: an option that a call does not have is never ignored in silence, and the message names the one that was meant. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Client } from '../../../../src/sdk/client/index.js';
import { NonRetryableError, RetryAfter, Worker } from '../../../../src/sdk/worker/index.js';
import { JOB_OPTIONS, rejectUnknown } from '../../../../src/shared/model/known-options.js';

const endpoints = '127.0.0.1:1';
/** The calls of these tests end before they connect. */
const signal = AbortSignal.abort();
let warnings: string[];

beforeEach(() => {
  warnings = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)));
});
afterEach(() => vi.restoreAllMocks());

it.each([
  [{ delay: 1 }, 'options.delay: unknown field: did you mean delayMs?'],
  [{ attempts: 1 }, 'did you mean retry.maxAttempts?'],
  [{ maxAttempts: 1 }, 'did you mean retry.maxAttempts?'],
  [{ backoff: {} }, 'did you mean retry.initialBackoffMs?'],
  [{ jobId: 'a' }, 'did you mean idempotencyKey (for any text) or id (for a ULID)?'],
  [{ removeOnComplete: true }, 'did you mean resultRetentionMs?'],
  [{ repeat: {} }, 'use client.schedules.create'],
  [{ unique_key: 'a' }, 'did you mean uniqueKey?'],
  [{ priorty: 'low' }, 'did you mean priority?'],
  [{ retry: { attempts: 1 } }, 'options.retry.attempts: unknown field: did you mean maxAttempts?'],
  [{ retry: 3 }, 'options.retry: expected an object with any of maxAttempts,'],
  [{ foo: undefined }, 'options.foo: unknown field; expected id, contentType,'],
  [{ constructor: 1 }, 'options.constructor: unknown field'],
])('rejects %j with advice', (options, message) => {
  expect(() => rejectUnknown<object>('options', options, JOB_OPTIONS)).toThrow(message);
});

it('warns once for each call and name, and not of absent values', async () => {
  const client = new Client({ endpoints });
  const options = { signal, delay: 1, timeout: 1, lifo: undefined, retry: { maxAttempts: 2 } };
  for (let i = 0; i < 2; i++) await client.submit('f', '', options).catch(() => {});
  await client.close();
  expect(warnings).toEqual([
    'client.submit ignores delay: unknown field: did you mean delayMs?',
    'client.submit ignores timeout: unknown field: did you mean runTimeoutMs (for an attempt) or timeoutMs (for this call)?',
  ]);
});

it('warns in every released call', async () => {
  const odd = { signal, odd: 1 };
  const client = new Client({ endpoints, order: 'first' as 'listed' });
  const grant = { principal: 'anonymous', role: 'viewer' } as const;
  const calls: Record<string, Record<string, unknown[]>> = {
    client: {
      submit: ['f', ''],
      submitMany: [[]],
      run: ['f', ''],
      watch: ['j'],
      download: ['j', 'result'],
      get: ['j'],
      list: [],
      cancel: ['j'],
      retry: ['j'],
      delete: ['j'],
    },
    queues: {
      list: [],
      get: ['f'],
      pause: ['f'],
      resume: ['f'],
      purge: ['f', []],
      limit: ['f', {}],
      limitKey: ['f', 'k', {}],
      keys: ['f'],
      getKey: ['f', 'k'],
      drop: ['f'],
    },
    schedules: {
      create: [{}, 'f', ''],
      update: ['s', {}],
      pause: ['s'],
      resume: ['s'],
      trigger: ['s'],
      backfill: ['s', { from: new Date() }],
      preview: ['s'],
      list: [],
      get: ['s'],
      delete: ['s'],
    },
    cluster: {
      get: [],
      transferLeadership: [''],
      getSettings: [],
      changeSettings: [{}],
      raiseFeatureLevel: [],
      recover: ['n'],
      replace: ['n'],
    },
    access: {
      createToken: ['t'],
      rotateToken: ['t'],
      revokeToken: ['t'],
      listTokens: [],
      grant: [grant],
      ungrant: [grant],
      listGrants: [],
      setEnforced: [true],
      whoAmI: [],
      listAudit: [],
    },
  };
  expect(warnings.splice(0)).toEqual(['new Client ignores order: expected listed or random or leader']);
  for (const [part, methods] of Object.entries(calls)) {
    const target = part === 'client' ? client : Reflect.get(client, part);
    for (const [method, args] of Object.entries(methods)) {
      const made = target[method](...args, odd);
      await Promise.allSettled([made.next?.() ?? made]);
      expect(warnings.splice(0)).toEqual([expect.stringContaining(`${part}.${method} ignores odd:`)]);
    }
  }
  await client.close();
});

it('warns of the fields of other arguments, and in the worker', async () => {
  const client = new Client({ endpoints });
  await Promise.allSettled([
    client.submitMany([{ function: 'f', data: 1 } as never], { signal }),
    client.schedules.create({ hour: 1, minutes: 5 } as never, 'f', '', { signal }),
    client.schedules.update('s', { job: { retry: { attempts: 1 } } } as never, { signal }),
    client.schedules.backfill('s', { from: new Date(), too: 1 } as never, { signal }),
    client.queues.limit('f', { high: 1, lov: 1 } as never, { signal }),
    client.access.grant({ principal: 'anonymous', role: 'viewer', functions: 'f' } as never, { signal }),
  ]);
  await client.close();
  const worker = new Worker({ endpoints, lockDuration: 1 } as never);
  await worker.handle('f', () => {}, { runTimeout: 1 } as never).stop({ timeout: 1 } as never);
  new NonRetryableError('', { detail: 1 } as never);
  new RetryAfter(1, '', { pausekey: true } as never);
  expect(warnings.map((text) => /mean (.*)\?/.exec(text)?.[1]).join(' ')).toBe(
    'payload minute maxAttempts to low function blockedMsMax runTimeoutMs timeoutMs details pauseKey',
  );
});
