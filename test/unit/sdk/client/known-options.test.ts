/** Goal: an option that a call does not have is rejected, and the message names the one that was meant. */
import { expect, it } from 'vitest';
import { JOB_FILTER } from '../../../../src/sdk/client/administration/job-filter.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { NonRetryableError, RetryAfter, Worker } from '../../../../src/sdk/worker/index.js';
import { JOB_OPTIONS, rejectUnknown } from '../../../../src/shared/model/known-options.js';

const endpoints = '127.0.0.1:1';
/** The calls of these tests end before they connect. */
const signal = AbortSignal.abort();
const grant = { principal: 'anonymous', role: 'viewer' } as const;

const invalid = (message: string) => ({ reason: 'INVALID_FIELD', message: expect.stringContaining(message) });
/** Gives several methods the same arguments before their options. */
const taking = (args: unknown[], methods: string) =>
  Object.fromEntries(methods.split(' ').map((name) => [name, args]));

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

it('rejects an unknown option in every call', async () => {
  const odd = { odd: 1, signal };
  const client = new Client({ endpoints });
  const db = { query: () => expect.unreachable() };
  const calls: Record<string, Record<string, unknown[]>> = {
    client: {
      ...taking([], 'list ends failures'),
      ...taking(['j'], 'watch get cancel retry delete acknowledge workflow'),
      ...taking(['f', ''], 'submit run'),
      ...taking(['j', 'name', 1], 'signal send'),
      ...taking([{ function: 'f' }], 'cancelMany retryMany deleteMany acknowledgeMany'),
      submitMany: [[]],
      submitInTransaction: [db, 'f', ''],
      sendOrStart: [{ function: 'f', uniqueKey: 'k' }, 'name', 1],
      download: ['j', 'result'],
      update: ['j', {}],
      moveMany: [{ function: 'f' }, 'g'],
    },
    queues: {
      ...taking([], 'list pauseAll resumeAll resumeRestored'),
      ...taking(['f'], 'get pause resume keys drop undeclareDefaults'),
      ...taking(['f', {}], 'limit setDefaults'),
      purge: ['f', ['queued']],
      limitKey: ['f', 'k', {}],
      getKey: ['f', 'k'],
    },
    limits: { set: ['l', {}], delete: ['l'], list: [] },
    groups: {
      ...taking([], 'create list'),
      ...taking(['g'], 'close cancel delete get wait watch'),
      closeInTransaction: [db, 'g'],
    },
    schedules: {
      ...taking(['s'], 'pause resume trigger preview get delete'),
      apply: ['set', []],
      create: [{}, 'f', ''],
      update: ['s', {}],
      backfill: ['s', { from: new Date() }],
      list: [],
    },
    cluster: {
      ...taking([], 'get getSettings raiseFeatureLevel requestErasure'),
      ...taking(['n'], 'transferLeadership recover replace promote'),
      ...taking([['n']], 'add remove'),
      changeSettings: [{}],
    },
    access: {
      ...taking([], 'listTokens listGrants whoAmI listAudit listSetUps'),
      recordSetUp: [{ name: 's', version: 0, items: [] }],
      ...taking(['t'], 'createToken rotateToken revokeToken'),
      ...taking([grant], 'grant ungrant'),
      setEnforced: [true],
    },
  };
  const withoutOptions = ['constructor', 'client.use', 'client.close'];
  for (const [part, methods] of Object.entries(calls)) {
    const target = part === 'client' ? client : Reflect.get(client, part);
    for (const method of Object.getOwnPropertyNames(Object.getPrototypeOf(target))) {
      const name = `${part}.${method}`;
      if (withoutOptions.includes(method) || withoutOptions.includes(name)) continue;
      expect(methods, 'this test lacks a call').toHaveProperty(method);
      const call = async () => {
        const made = target[method](...methods[method]!, odd);
        await (made.next?.() ?? made);
      };
      await expect(call(), name).rejects.toMatchObject(invalid('options.odd: unknown field'));
    }
  }
  await client.close();
});

it.each<[string, (client: Client) => Promise<unknown>]>([
  ['mean payload', (client) => client.submitMany([{ function: 'f', data: 1 } as never], { signal })],
  ['mean minute', (client) => client.schedules.create({ hour: 1, minutes: 5 } as never, 'f', '', { signal })],
  [
    'mean maxAttempts',
    (client) => client.schedules.update('s', { job: { retry: { attempts: 1 } } } as never, { signal }),
  ],
  ['mean to', (client) => client.schedules.backfill('s', { from: new Date(), too: 1 } as never, { signal })],
  ['mean low', (client) => client.queues.limit('f', { high: 1, lov: 1 } as never, { signal })],
  ['mean function', (client) => client.access.grant({ ...grant, functions: 'f' } as never, { signal })],
  ['options.view: expected basic or full', (client) => client.get('j', { view: 'all' as 'full', signal })],
  ['states: name at least one', (client) => client.queues.purge('f', [], { signal })],
  [
    'unacknowledged: expected true',
    (client) => client.list({ unacknowledged: false as true, signal }).next(),
  ],
])('checks the other arguments and the values of a call: %s', async (message, call) => {
  await expect(call(new Client({ endpoints }))).rejects.toMatchObject(invalid(message));
});

it.each<[string, () => unknown]>([
  ['mean namespace', () => new Client({ endpoints, prefix: 'staging' } as never)],
  ['options.order: expected listed', () => new Client({ endpoints, order: 'first' as 'listed' })],
  ['mean blockedMsMax', () => new Worker({ endpoints, lockDuration: 1 } as never)],
  ['options.resume.key', () => new Worker({ endpoints, resume: { id: 1, key: '' } } as never)],
  ['mean runTimeoutMs', () => new Worker({ endpoints }).handle('f', () => {}, { runTimeout: 1 } as never)],
  ['mean timeoutMs', () => new Worker({ endpoints }).stop({ timeout: 1 } as never)],
  ['mean details', () => new NonRetryableError('', { detail: 1 } as never)],
  ['mean pauseKey', () => new RetryAfter(1, '', { pausekey: true } as never)],
])('throws in a constructor and in the worker: %s', (message, call) => {
  expect(call).toThrow(message);
});

it.each([[undefined], [null], [''], [[]], [{}]])('rejects a condition with the value %j', async (empty) => {
  const client = new Client({ endpoints });
  const filter = Object.keys(JOB_FILTER).filter((name) => name !== 'withDescendants');
  const calls: [string[], (condition: object) => Promise<unknown>][] = [
    [filter, (condition) => client.list({ ...condition, signal }).next()],
    [filter, (condition) => client.deleteMany({ function: 'f', ...condition }, { signal })],
    [['function'], (condition) => client.failures({ ...condition, signal })],
    [['states', 'name', 'parentId'], (condition) => client.groups.list({ ...condition, signal }).next()],
    [['set'], (condition) => client.schedules.list({ ...condition, signal }).next()],
    [['principal'], (condition) => client.access.listGrants({ ...condition, signal })],
    [['namespace', 'function'], (condition) => client.access.grant({ ...grant, ...condition }, { signal })],
  ];
  for (const [names, call] of calls)
    for (const name of names)
      await expect(call({ [name]: empty })).rejects.toMatchObject(invalid(`.${name} has no value`));
  await client.close();
});
