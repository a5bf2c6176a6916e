/** Goal: an application tests its handlers and its submissions without a cluster and without a cast. */
import { Readable } from 'node:stream';
import { describe, expect, expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import { type Client, decodeText, defineJob } from '../../../../src/sdk/client/index.js';
import {
  RecordingClient,
  type RunHandlerOptions,
  runHandler,
  runSteps,
} from '../../../../src/sdk/testing/index.js';
import {
  type DurableHandler,
  type Handler,
  type HandlerMiddleware,
  type JobContext,
  NonRetryableError,
  SKIP,
  Snooze,
} from '../../../../src/sdk/worker/index.js';

const load = defineJob('load', {
  input: z.object({ tenant: z.string(), pages: z.coerce.number() }),
  result: z.object({ at: z.coerce.date() }),
  key: (input) => input.tenant,
});
const input = { tenant: 'acme', pages: '2' };
const done = { at: new Date(7) };
const throwing = (error: unknown) => (): never => {
  throw error;
};

describe('runHandler', () => {
  test('reports what the handler did, and a second attempt continues at the checkpoint', async () => {
    const handler: Handler<typeof load> = async (job, ctx) => {
      for (let page = Number(job.checkpoint ?? 0); page < job.input.pages; page++) {
        if (page === ctx.attempt) throw ctx.later({ afterMs: 500 });
        ctx.log('page %d of', page, job.key);
        ctx.progress(page + 1, job.input.pages);
        await ctx.data('rows');
        await ctx.checkpoint(page + 1);
      }
      return done;
    };
    const first = await runHandler(load, handler, input);
    expect(first).toMatchObject({
      outcome: 'failed',
      willRetry: true,
      retryAfterMs: 500,
      checkpoint: 1,
      logs: ['page 0 of acme'],
      progress: [{ numerator: 1, denominator: 2 }],
    });
    expect(first.data.map(decodeText)).toEqual(['rows']);
    const second = await runHandler(load, handler, input, { attempt: 2, checkpoint: first.checkpoint });
    expect(second).toMatchObject({
      outcome: 'succeeded',
      result: done,
      error: undefined,
      logs: ['page 1 of acme'],
    });
    expectTypeOf(second.result).toEqualTypeOf<{ at: Date } | undefined>();
  });

  test.each([
    [new Error('down'), 35, 'failed', true],
    [new Error('down'), 36, 'failed', false],
    [new NonRetryableError('gone'), 1, 'failed', false],
    [new Snooze(5), 36, 'snoozed', true],
  ])('%s in attempt %d', async (error, attempt, outcome, willRetry) => {
    expect(await runHandler(load, throwing(error), input, { attempt })).toMatchObject({
      outcome,
      willRetry,
      error,
    });
  });

  test('a handler that forgets to throw does not succeed in silence', async () => {
    const job = defineJob('forgetful');
    const returned = [
      await runHandler(job, (_, ctx) => ctx.later({ afterMs: 5 })),
      await runHandler('forgetful', (_, ctx) => ctx.later({ afterMs: 5 }) as never),
    ];
    for (const report of returned) expect(report).toMatchObject({ outcome: 'failed', retryAfterMs: 5 });
    const later = (_: unknown, ctx: JobContext) => void ctx.later({ afterMs: 5 });
    expect(await runHandler(job, later)).toMatchObject({ outcome: 'failed', retryAfterMs: 5 });
    let tries = 0;
    const steps = await runSteps(job, (_, step, ctx) =>
      step.run('ask', () => (++tries < 3 ? later(job, ctx) : tries)),
    );
    expect(steps).toMatchObject({ outcome: 'succeeded', result: 3 });
  });

  test('checks input, result and options', async () => {
    // @ts-expect-error the tenant is missing
    await expect(runHandler(load, () => done, { pages: 1 })).rejects.toThrow('load: input.tenant');
    await expect(runHandler('f', () => {}, '', { attempts: 2 } as object)).rejects.toThrow('unknown field');
    expect(await runHandler(load, () => ({ at: 'never' }), input)).toMatchObject({
      outcome: 'succeeded',
      error: { reason: 'INVALID_RESULT', message: expect.stringContaining('load: result.at') },
    });
  });

  test('serves a function name, inputs, streams and a cancellation', async () => {
    const inputs = { load: ['rows'], part: [1, 2] };
    const merge: Handler = async (job, ctx) => [
      job.text(),
      await ctx.inputs('load').value<string>(),
      await ctx.inputs('part').values<number>(),
    ];
    expect((await runHandler('f', merge, 'a', { inputs })).result).toEqual(['a', 'rows', [1, 2]]);
    expect(decodeText((await runHandler('f', () => Readable.from(['a', 'b']))).result as Uint8Array)).toBe(
      'ab',
    );
    const cancelled = await runHandler('f', (_job, ctx) => ctx.signal.throwIfAborted(), '', {
      signal: AbortSignal.abort(),
    });
    expect(cancelled).toMatchObject({ willRetry: false, error: { kind: 'cancelled' } });
  });
});

describe('middleware of a worker', () => {
  const run = (handler: Handler, ...middleware: HandlerMiddleware[]) =>
    runHandler('f', handler, '', { middleware });
  const catching =
    (value: unknown): HandlerMiddleware =>
    (_job, _ctx, next) =>
      next().catch(() => value);
  const logging =
    (name: string): HandlerMiddleware =>
    async (_job, ctx, next) => {
      ctx.log('before', name);
      await next();
      ctx.log('after', name);
    };

  test('runs outermost first, and keeps the result', async () => {
    expect(await run(() => 7, logging('a'), logging('b'))).toMatchObject({
      result: 7,
      logs: ['before a', 'before b', 'after b', 'after a'],
    });
  });

  test('can replace an error, but hides none unless it skips the job', async () => {
    const [fail, gone] = [throwing(new Error('down')), new NonRetryableError('gone')];
    expect(await run(fail, (_job, _ctx, next) => next().catch(throwing(gone)))).toMatchObject({
      error: gone,
      willRetry: false,
    });
    expect(await run(fail, catching(undefined))).toMatchObject({
      outcome: 'failed',
      error: { message: 'down' },
    });
    expect(await run(fail, () => {})).toMatchObject({ outcome: 'failed', error: { code: 'NOT_HANDLED' } });
    for (const skip of [() => SKIP, catching(SKIP)])
      expect(await run(fail, skip)).toMatchObject({ outcome: 'succeeded', result: undefined });
    const commit: HandlerMiddleware = (_job, _ctx, next) => next().then(throwing(gone));
    expect(await run(() => 7, catching(undefined), commit)).toMatchObject({ error: gone });
  });

  test.each([undefined, SKIP])('that returns %s lets a durable job wait', async (value) => {
    const wait: DurableHandler = (_, step) => step.sleep('approval', 9).then(() => 'shipped');
    expect((await runSteps('f', wait, '', { middleware: [catching(value)] })).result).toBe('shipped');
  });

  test('can call the handler again after ctx.later', async () => {
    let tries = 0;
    const handler: Handler = (_, ctx) => (++tries === 1 ? void ctx.later({ afterMs: 5 }) : tries);
    expect((await run(handler, (_job, _ctx, next) => next().catch(next))).result).toBe(2);
  });

  test('can replace the payload, and not the input', async () => {
    const assigning = (fields: object): RunHandlerOptions => ({
      middleware: [(job, _ctx, next) => Object.assign(job, fields) && next()],
    });
    const echo = (fields: object) =>
      runHandler(defineJob<string>('f'), (job) => job.input, 'sealed', assigning(fields));
    expect((await echo({ payload: Buffer.from('"open"') })).result).toBe('open');
    expect((await echo({ payload: 'open' })).error?.message).toContain('job.payload: expected bytes');
    expect((await echo({ input: 'open' })).error?.message).toContain('assign job.payload');
  });

  test.each([
    ['at once', throwing(new Error('down'))],
    ['later', () => new Promise(setImmediate).then(throwing(new Error('down')))],
  ])('that forgets to await next does not hide an error that is thrown %s', async (_, handler) => {
    expect((await run(handler, (_job, _ctx, next) => void next())).outcome).toBe('failed');
  });
});

describe('RecordingClient', () => {
  test('records what a client would send', async () => {
    const recording = new RecordingClient();
    const client: Client = recording.use((job, next) => {
      job.metadata.by = job.namespace;
      return next();
    });
    const { jobId } = await client.submit(load, input, { delayMs: 5 });
    await client.submitMany([{ function: 'text', payload: 'a', after: jobId }, { function: 'none' }]);
    await client.submit('stream', Readable.from(['a', 'b']), { contentType: 'text/plain' });
    await expect(client.submit(load, { ...input, pages: 'x' })).rejects.toThrow('input.pages');
    expect(recording.submitted(load)).toMatchObject([
      { id: jobId, input, key: 'acme', delayMs: 5, metadata: { by: 'default' } },
    ]);
    expect(recording.submitted().map((job) => job.input)).toEqual([input, 'a', undefined, 'ab']);
    expect(recording.submitted('text')[0]!.after).toEqual([{ jobId, groupId: '', on: 'succeeded' }]);
    expectTypeOf(recording.submitted(load)[0]!.input.tenant).toBeString();
    recording.clear();
    expect(recording.submitted()).toEqual([]);
  });

  test('records workflows', async () => {
    const client = new RecordingClient();
    const flow = client.workflow('w', { id: 'w1' });
    flow.job('notify', 'notify', 'done', { after: flow.map('part', load, [input, input]) });
    expect(await flow.start()).toMatchObject({ state: 'closed', counts: { jobs: 3 } });
    expect(client.submitted().map((job) => [job.groupId, job.after[0]?.groupId])).toEqual([
      ['w1/part', undefined],
      ['w1/part', undefined],
      ['w1', 'w1/part'],
    ]);
  });

  test('answers a run with its handler', async () => {
    const client = new RecordingClient();
    await expect(client.run(load, input).result).rejects.toThrow("no result for 'load'");
    client.handle('f', throwing(new Error('down'))).handle(load, async (job, ctx) => {
      ctx.progress(1, job.input.pages);
      await ctx.data('rows');
      return done;
    });
    const run = client.run(load, input);
    const types: string[] = [];
    for await (const event of run) types.push(event.type);
    expect([types, await run.result]).toEqual([['accepted', 'started', 'progress', 'data', 'ended'], done]);
    await expect(client.run('f').result).rejects.toMatchObject({
      name: 'JobFailedError',
      errorMessage: 'down',
    });
  });

  test('rejects what needs a cluster', async () => {
    const client = new RecordingClient();
    await expect(client.get('id')).rejects.toThrow('cannot answer GetJob: use startNode');
    expect(() => client.watch('id')).toThrow('cannot answer WatchJob');
  });
});
