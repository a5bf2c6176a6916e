/** Goal: a definition sends checked JSON with its defaults, and schemas and middleware never change the order of submissions. */

import { Readable } from 'node:stream';
import { status } from '@grpc/grpc-js';
import * as v from 'valibot';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { z } from 'zod';
import { Group } from '../../../../proto/gen/gearmesh/v1/group.js';
import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { Client, decodeText, defineJob, GearmeshError } from '../../../../src/sdk/client/index.js';
import { answersOf } from '../../../../src/shared/model/errors.js';
import { Gate } from '../../../support/gate.js';
import { accepted, created, refusal, ScriptedNode } from './scripted-node.js';

const ID = '01JGFJJZ000000000000000000';
let node: ScriptedNode;
let client: Client;
let sent: JobSpec[];

beforeEach(async () => {
  node = await ScriptedNode.start();
  client = new Client({ endpoints: node.address });
  sent = [];
  answer(sent).catch(() => {});
});

afterEach(async () => {
  await client.close();
  node.kill();
});

/** Accepts all jobs, except those of the function `full`. */
async function answer(jobs: JobSpec[]): Promise<void> {
  const stream = await node.submits.next();
  const error = refusal(status.FAILED_PRECONDITION, 'WRONG_STATE');
  for (;;) {
    const frame = await stream.frames.next();
    jobs.push(...frame.jobs);
    const results = frame.jobs.map((job) => created(job.id, job.function === 'full' ? { error } : {}));
    stream.send(accepted(frame, { results, payloadBytesMax: 256 << 10 }));
  }
}

const payloads = (): string[] => sent.map((job) => decodeText(job.payload));
const invalid = (message: string) => ({ reason: 'INVALID_FIELD', message: expect.stringContaining(message) });

/** Returns a definition whose schema accepts the input `slow` only after the gate has opened, and never `bad`. */
function gated(gate: Gate, name = 'f') {
  const check = async (text: string) => (text === 'slow' ? gate.passed.then(() => true) : text !== 'bad');
  return defineJob(name, { input: v.pipeAsync(v.string(), v.checkAsync(check, 'is bad')) });
}

describe('input', () => {
  test('is stored before its transformation; keys see it afterwards', async () => {
    const input = z.object({ at: z.coerce.date(), user: z.string().toLowerCase() });
    const job = defineJob('f', {
      input,
      key: (one) => one.user,
      throttle: { by: (one) => one.at.getTime(), ms: 5 },
    });
    await client.submit(job, { at: new Date(7), user: 'Ada' });
    await client.submit(defineJob<string>('text'), 'a "b"');
    await client.submit(defineJob('none'));
    expect(payloads()).toEqual(['{"at":"1970-01-01T00:00:00.007Z","user":"Ada"}', '"a \\"b\\""', '']);
    expect(sent.map((one) => one.contentType)).toEqual(['application/json', 'application/json', '']);
    expect(sent[0]).toMatchObject({ key: 'ada', uniqueKey: '7', unique: { window: { nanos: 5e6 } } });
  });

  test.each([
    ['zod', z.object({ to: z.array(z.email()) })],
    ['valibot', v.object({ to: v.array(v.pipe(v.string(), v.email())) })],
  ])('that %s rejects is not sent, and the error names the field', async (_, schema) => {
    const job = defineJob<{ to: string[] }>('mail', { input: schema });
    const input = { to: ['ada@example.com', 'bob'] };
    await expect(client.submit(job, input)).rejects.toMatchObject({
      ...invalid('mail: input.to[1]: Invalid email'),
      violations: [{ field: 'input.to[1]' }],
    });
    await expect(
      client.submitMany([{ function: 'f' }, { function: job, payload: input }]),
    ).rejects.toMatchObject(invalid('jobs[1]: mail: input.to[1]'));
    expect(() => client.run(job, input)).toThrow('input.to[1]');
    expect(() => client.workflow('w').map('s', job, [input])).toThrow('payloads[0]: mail: input.to[1]');
    await expect(client.schedules.create({ cron: '@daily' }, job, input)).rejects.toThrow('input.to[1]');
    await expect(
      client.schedules.apply('s', [{ name: 'n', function: job, payload: input }]),
    ).rejects.toMatchObject(invalid('schedules[0]: mail: input.to[1]'));
    await client.close();
    expect([sent, node.calls]).toEqual([[], []]);
  });

  test('that the worker could not read is rejected at the caller', async () => {
    const dated = defineJob('f', { input: z.object({ at: z.date() }) });
    await expect(client.submit(dated, { at: new Date() })).rejects.toThrow('JSON turns a Date into a string');
    const any = defineJob<unknown>('f');
    await expect(client.submit(any, { n: Number.NaN })).rejects.toMatchObject(
      invalid('f: input.n: cannot be written as JSON'),
    );
    await expect(client.submit(any, Promise.resolve(1))).rejects.toThrow('await it first');
  });
});

describe('options', () => {
  test.each<[object, string]>([
    [z.string(), 'pass { input: schema }'],
    [{ attempts: 3 }, 'did you mean retry.maxAttempts?'],
    [{ input: { to: z.string() } }, 'input: expected a Standard Schema'],
    [{ key: 'acme' }, 'key: expected a function of the input'],
    [{ onFailure: '' }, 'onFailure: expected'],
    [{ onFailure: 'f' }, 'onFailure: expected another function'],
    [{ debounce: { ms: 1 } }, 'debounce.by: expected a function'],
    [{ throttle: { by: String } }, 'throttle.ms: expected a number'],
    [{ uniqueKey: String, idempotencyKey: String }, 'uniqueKey cannot be combined with idempotencyKey'],
    [{ priority: 1 }, 'is not a priority'],
  ])('of a definition are checked at once: case %#', (options, message) => {
    expect(() => defineJob('f', options)).toThrow(message);
  });

  test('of a call replace those of the definition, and must be known', async () => {
    const job = defineJob<{ doc?: string }>('f', {
      debounce: { by: (edit) => edit.doc!, ms: 2_000 },
      key: () => 'defined',
      metadata: { a: '1', b: '1' },
      retry: { maxAttempts: 3, jitter: 0 },
      priority: 'low',
    });
    await client.submit(job, { doc: 'd' }, { key: undefined, priority: undefined });
    await client.submit(
      job,
      {},
      { uniqueKey: 'u', key: 'own', metadata: { b: '2' }, retry: { maxAttempts: 9 } },
    );
    expect(sent).toMatchObject([
      { uniqueKey: 'd', key: 'defined', delay: { seconds: 2 }, priority: sent[1]!.priority },
      {
        uniqueKey: 'u',
        key: 'own',
        unique: undefined,
        metadata: { a: '1', b: '2' },
        retry: { maxAttempts: 9, jitter: 0 },
      },
    ]);
    await expect(client.submit(job, {})).rejects.toMatchObject(
      invalid('f: debounce.by: expected a number or a string'),
    );
    await expect(client.submit(job, { doc: 'd' }, { delay: 5 } as object)).rejects.toMatchObject(
      invalid('did you mean delayMs?'),
    );
    expect(() => client.workflow('w').job('s', job, {})).toThrow(
      'pass { ...definition, debounce: undefined }',
    );
    await expect(client.schedules.create({ cron: '@daily' }, job, {})).rejects.toThrow(
      'cannot have the option debounce',
    );
  });

  test('a background job is retried for about a day', async () => {
    await client.submit(defineJob('f'));
    const { maxAttempts, initialBackoff, maxBackoff, multiplier, fallbacks } = sent[0]!.retry!;
    const delays = Array.from({ length: maxAttempts - 1 }, (_, i) =>
      Math.min(initialBackoff!.seconds * multiplier ** i, maxBackoff!.seconds),
    );
    expect(Math.round(delays.reduce((sum, one) => sum + one) / 3_600)).toBe(24);
    expect([fallbacks, node.calls]).toEqual([15, []]);
    await client.submit(defineJob('f', { retry: { initialBackoffMs: 7_200_000 } }));
    await client.submit(defineJob('f', { retry: { maxBackoffMs: 10 } }));
    expect(sent[1]!.retry).toMatchObject({ maxBackoff: { seconds: 7_200 }, fallbacks: 13 });
    expect(sent[2]!.retry).toMatchObject({ initialBackoff: { seconds: 0, nanos: 1e7 }, fallbacks: 11 });
  });
});

describe('with an asynchronous schema', () => {
  test('jobs of a function keep their order, and other functions do not wait', async () => {
    const gate = new Gate();
    const job = gated(gate);
    const bytes = Buffer.from('bytes');
    const calls = [client.submit(job, 'slow', { id: ID }), client.submit(job, 'bad').catch((error) => error)];
    client.run(job, 'run');
    calls.push(client.submit('f', bytes), client.submitMany([{ function: job, payload: 'many' }]));
    calls.push(client.submit('g', 'successor', { after: ID }));
    bytes.fill(0);
    await client.submit('h', 'other');
    gate.open();
    expect((await Promise.all(calls))[1]).toMatchObject(invalid('f: input: is bad'));
    expect(payloads()).toEqual(['other', '"slow"', '"run"', 'bytes', '"many"', 'successor']);
  });

  test('closing the client or a group waits for the job', async () => {
    const gate = new Gate();
    node.unary.set('closeGroup', () => Group.create({ id: payloads().join() }));
    void client.submit(gated(gate), 'slow', { groupId: 'g' });
    const group = client.groups.close('g');
    await client.submit('h', 'other');
    gate.open();
    expect((await group).id).toBe('other,"slow"');

    client.submit(gated(gate), 'bad', { groupId: 'g' }).catch(() => {});
    await expect(client.groups.close('g')).rejects.toThrow('the group was not closed');
    void client.submit(gated(gate), 'last');
    await client.close();
    expect(payloads().at(-1)).toBe('"last"');
  });

  test('a call that times out, is aborted or is closed sends nothing, and frees its place', async () => {
    const gate = new Gate();
    const job = gated(gate);
    const abort = new AbortController();
    const late = client.submit(job, 'slow', { timeoutMs: 1 }).catch((error) => error);
    const aborted = client.submit(job, 'slow', { signal: abort.signal }).catch((error) => error);
    const run = client.run(job, 'closed');
    run.close();
    abort.abort();
    await client.submit(job, 'next');
    gate.open();
    expect(await Promise.all([late, aborted, run.result.catch((error) => error)])).toMatchObject(
      ['TIMED_OUT', 'ABORTED', 'CLOSED'].map((reason) => ({ reason, outcome: 'NOT_APPLIED' })),
    );
    await client.submit(job, 'last');
    expect(payloads()).toEqual(['"next"', '"last"']);
  });

  test('a run and a workflow report the rejection', async () => {
    const job = defineJob('f', { input: z.string().refine(async () => false, 'unknown user') });
    await expect(client.run(job, 'a').result).rejects.toMatchObject(invalid('unknown user'));
    const flow = client.workflow('w');
    flow.job('s', job, 'a');
    await expect(flow.start()).rejects.toMatchObject(invalid('unknown user'));
    expect(node.calls).toEqual([]);
  });
});

describe('middleware', () => {
  test('runs around each job, outermost first, and may delay it without changing the order', async () => {
    const gate = new Gate();
    const events: string[] = [];
    client.use(async (job, next) => {
      if (decodeText(job.payload) === 'slow') await gate.passed;
      job.metadata.by = 'outer';
      events.push(
        await next().then(
          ({ jobId }) => jobId,
          (error) => error.reason,
        ),
      );
    });
    client.use((job, next) => {
      job.metadata.by += ' inner';
      return next();
    });
    const first = client.submit('f', 'slow');
    const many = client.submitMany([
      { function: 'f', payload: 'a' },
      { function: 'full', payload: 'b' },
    ]);
    await client.submit('g', 'other');
    gate.open();
    const [a, b] = await answersOf(many);
    expect(b).toBeInstanceOf(GearmeshError);
    expect(payloads()).toEqual(['other', 'slow', 'a', 'b']);
    expect(sent.map((job) => job.metadata)).toEqual(Array(4).fill({ by: 'outer inner' }));
    expect(events.slice(1).sort()).toEqual([
      (await first).jobId,
      (a as { jobId: string }).jobId,
      'WRONG_STATE',
    ]);
    await expect(client.submit('full')).rejects.toMatchObject({ reason: 'WRONG_STATE' });
  });

  test.each(['payload', 'contentType', 'function', 'key', 'namespace', 'priority'])(
    'that assigns %s fails the submission',
    async (field) => {
      client.use((job, next) => {
        if (job.function === 'secret') Reflect.set(job, field, Buffer.from('sealed'));
        return next();
      });
      await expect(client.submit('secret', 'plain')).rejects.toThrow(`has assigned job.${field}`);
      await client.submit('f', 'allowed');
      expect(payloads()).toEqual(['allowed']);
    },
  );

  test('that throws or forgets next prevents the submission', async () => {
    const forbidden = new Error('forbidden');
    client.use((job, next) => {
      if (job.function === 'secret') throw forbidden;
      return job.function === 'forgotten' ? undefined : next();
    });
    const stream = Readable.from(['a']);
    await expect(client.submit('secret', stream)).rejects.toBe(forbidden);
    expect(stream.destroyed).toBe(true);
    await expect(client.run('secret').result).rejects.toBe(forbidden);
    await expect(client.submitMany([{ function: 'f' }, { function: 'secret' }])).rejects.toBe(forbidden);
    await expect(client.submit('forgotten')).rejects.toThrow('without calling next');
    await client.submit('f', 'allowed');
    expect(payloads()).toEqual(['allowed']);
  });
});
