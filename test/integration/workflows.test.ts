/** Goal: unique keys, groups and workflows work through the SDK, and a start or a close never leaves jobs out. */

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { Client as GrpcClient } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Client, GearmeshError, JobOptions } from '../../src/sdk/client/index.js';
import { Submissions } from '../../src/sdk/client/submission/submissions.js';
import { type Handler, NonRetryableError, Worker } from '../../src/sdk/worker/index.js';
import { ULID_BYTES, ulidFromBytes } from '../../src/shared/common/ulid.js';
import { answersOf } from '../../src/shared/model/errors.js';
import { Gate } from '../support/gate.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

const LARGE = 'x'.repeat(520 << 10);
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

function newClient(connections = 1): Client {
  const other = cluster.client({ connections });
  onTestFinished(() => other.close());
  return other;
}

async function work(handlers: Record<string, Handler>, payloadBytesMax?: number): Promise<void> {
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 64, payloadBytesMax });
  for (const [fn, handler] of Object.entries(handlers)) worker.handle(fn, handler);
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker.start();
}

const resultOf = async (jobId: string): Promise<unknown> => (await client.watch(jobId).result).value();

describe('unique keys', () => {
  it('the last edit during a run is processed, and not beside the running job', async () => {
    const [running, mayEnd] = [new Gate(), new Gate()];
    const events: string[] = [];
    await work({
      index: async (job) => {
        events.push(`start ${job.text()}`);
        running.open();
        await mayEnd.passed;
        events.push(`end ${job.text()}`);
      },
      other: () => {},
    });
    const edit = (text: string) => client.submit('index', text, { debounce: { key: 'doc', ms: 0 } });
    const first = await edit('1');
    await running.passed;
    const [second, third] = await Promise.all([edit('2'), edit('3')]);
    expect([second.disposition, third.disposition, third.jobId]).toEqual([
      'created',
      'replaced',
      second.jobId,
    ]);
    // The worker has room: a later job passes the edit.
    await client.run('other').result;
    expect(await client.get(third.jobId)).toMatchObject({
      state: 'scheduled',
      after: [{ jobId: first.jobId }],
    });
    mayEnd.open();
    await resultOf(third.jobId);
    expect(events).toEqual(['start 1', 'end 1', 'start 3', 'end 3']);
  });

  it.each([1, 3])(
    'the last edit of a new client with %i connections wins over a large one',
    async (connections) => {
      const editor = newClient(connections);
      const debounce = { key: `order-${connections}`, ms: 600_000 };
      const results = await Promise.all(
        ['first', LARGE, 'last'].map((text, i) =>
          editor.submit('edit', text, { debounce, key: `tenant-${i}` }),
        ),
      );
      expect(results.map((result) => result.disposition)).toEqual(['created', 'replaced', 'replaced']);
      const { payload } = await client.get(results[0]!.jobId, { view: 'full' });
      expect(Buffer.from(payload).toString()).toBe('last');
    },
  );

  it('a run returns the result of the job in its window, and explains that this job is gone', async () => {
    let runs = 0;
    await work({ hook: () => ++runs });
    const deliver = (payload = '') => client.run('hook', payload, { idempotencyKey: 'event-1' }).result;
    const { jobId } = await deliver();
    expect(await (await deliver()).value()).toBe(1);
    await client.delete(jobId);
    for (const payload of ['', LARGE])
      await expect(deliver(payload)).rejects.toMatchObject({
        reason: 'NOT_FOUND',
        message: expect.stringMatching(/joined.*no longer stored/),
      });
    const throttle = { key: 'event-1', ms: 1_000 };
    expect(await client.submit('hook', '', { throttle })).toMatchObject({ disposition: 'coalesced', jobId });
    expect(runs).toBe(1);
  });
});

describe('dependencies and groups', () => {
  it.each([1, 3])(
    'a job does not overtake the upload of its predecessor with %i connections',
    async (connections) => {
      await work({ size: (job) => job.payloadSize, read: (_, ctx) => ctx.inputs().value<number>() });
      const submitter = newClient(connections);
      const large = submitter.run('size', LARGE);
      const next = submitter.run('read', '', { after: large.jobId });
      expect(await (await next.result).value()).toBe(LARGE.length);
    },
  );

  it.each<[string, JobOptions]>([
    ['group_id', { groupId: 'absent' }],
    ['after[0]', { after: { groupId: 'absent' } }],
  ])('an upload is not repeated if its %s is not found', async (field, options) => {
    const error = { reason: 'NOT_FOUND', outcome: 'NOT_APPLIED', message: expect.stringContaining(field) };
    await expect(client.submit('f', LARGE, options)).rejects.toMatchObject(error);
    await expect(client.submit('f', Readable.from([LARGE]), options)).rejects.toMatchObject(error);
    await expect(client.run('f', LARGE, options).result).rejects.toMatchObject(error);
  });

  it('close waits for pending members, and a handler adds further ones', async () => {
    await work({
      leaf: () => {},
      branch: async (job) => void (await client.submit('leaf', '', { groupId: job.groupId })),
    });
    const submitter = newClient();
    const { id: groupId } = await submitter.groups.create({ name: 'tree' });
    const members = Promise.all(
      [LARGE, ''].map((payload) => submitter.submit('branch', payload, { groupId })),
    );
    await submitter.groups.close(groupId);
    await members;
    expect(await client.groups.wait(groupId)).toMatchObject({ state: 'succeeded', counts: { jobs: 4 } });
    const functions: string[] = [];
    for await (const job of client.list({ groupId }))
      functions.push(`${job.function} ${job.groupId === groupId}`);
    expect(functions.sort().join()).toBe('branch true,branch true,leaf true,leaf true');
    expect((await client.groups.list({ name: 'tree', states: ['succeeded'] }).next()).value?.id).toBe(
      groupId,
    );
    await client.groups.delete(groupId);
    await expect(client.groups.get(groupId)).rejects.toMatchObject({ reason: 'NOT_FOUND' });
  });

  it.each<[string, (groupId: string) => Promise<unknown>]>([
    ['by the node', (groupId) => client.submitMany([{ function: '', groupId }])],
    ['by the SDK', (groupId) => client.submit('f', '', { groupId, delayMs: Number.NaN })],
    ['as a run', (groupId) => client.run('', '', { groupId }).result],
  ])('a group stays open if a member was rejected %s', async (_, submit) => {
    const { id } = await client.groups.create();
    submit(id).catch(() => {});
    for (let tries = 0; tries < 2; tries++)
      await expect(client.groups.close(id)).rejects.toMatchObject({
        reason: 'INVALID_FIELD',
        message: expect.stringContaining('was not closed'),
      });
    await expect(client.groups.wait(id, { timeoutMs: 50 })).rejects.toMatchObject({ reason: 'TIMED_OUT' });
    const signal = AbortSignal.timeout(20);
    await expect(client.groups.wait(id, { signal })).rejects.toMatchObject({ reason: 'ABORTED' });
    await client.groups.close(id, { ignoreRejected: true });
    expect((await client.groups.wait(id)).state).toBe('succeeded');
  });

  it('inputs include large results and failed jobs, and end with the lease', async () => {
    const late = new Gate<() => Promise<unknown>>();
    const reason = (read: Promise<unknown>) => read.catch((error: GearmeshError) => error.reason);
    await work(
      {
        big: (job) => LARGE.repeat(job.json()),
        bad: () => Promise.reject(new NonRetryableError('no', { code: 'BAD' })),
        collect: async (_, ctx) => {
          const seen: unknown[] = [];
          for await (const input of ctx.inputs()) {
            seen.push(input.error?.code, await reason(input.text().then((text) => text.length)));
            let size = 0;
            if (input.state === 'succeeded') for await (const chunk of input.stream()) size += chunk.length;
            seen.push(size);
          }
          seen.push(await reason(ctx.inputs('big').value()), await reason(ctx.inputs('absent').value()));
          late.open(() => reason(ctx.inputs().values()));
          return JSON.stringify(seen);
        },
      },
      LARGE.length,
    );
    const jobs = await Promise.all([client.submit('big', 1), client.submit('big', 2), client.submit('bad')]);
    const after = jobs.map(({ jobId }) => ({ jobId, on: 'ended' as const }));
    expect(await (await client.run('collect', '', { after }).result).json()).toEqual([
      ...[null, LARGE.length, LARGE.length],
      ...[null, 'PAYLOAD_TOO_LARGE', 2 * LARGE.length],
      ...['BAD', 'WRONG_STATE', 0],
      ...['WRONG_STATE', 'NOT_FOUND'],
    ]);
    expect(await (await late.passed)()).toBe('LEASE_LOST');
  });
});

describe('workflows', () => {
  /** Six jobs. The result of the last step is `a1,a2|b`. */
  function declare(starter: Client, id: string, letter = 'a') {
    const flow = starter.workflow('letters', { id });
    const a = flow.job('a', 'echo', letter);
    const b = flow.job('b', 'echo', 'b', { after: a });
    const parts = flow.map('part', 'append', ['1', '2'], { after: a });
    flow.job('undo', 'echo', 'undo', { after: { step: parts, on: 'failed' } });
    return { flow, last: flow.job('join', 'join', '', { after: [parts, b] }) };
  }

  async function workOnLetters(): Promise<string[]> {
    const ran: string[] = [];
    const handlers: Record<string, Handler> = {
      echo: (job) => job.text(),
      append: async (job, ctx) => `${await ctx.inputs('a').value()}${job.text()}`,
      join: async (_, ctx) => `${await ctx.inputs('part').values()}|${await ctx.inputs('b').value()}`,
    };
    const record: Handler = (job, ctx) => {
      ran.push(job.metadata.step!);
      return handlers[job.function]!(job, ctx);
    };
    await work({ echo: record, append: record, join: record });
    return ran;
  }

  /** Runs `start` as a process that crashes before its change with the number `at`. Each unary call and each job is a change. */
  async function crashAt(at: number, start: (signal: AbortSignal) => Promise<unknown>): Promise<boolean> {
    const crash = new AbortController();
    const { submitSpecs } = Submissions.prototype;
    const { makeUnaryRequest } = GrpcClient.prototype;
    let left = at;
    const spies = [
      vi.spyOn(Submissions.prototype, 'submitSpecs').mockImplementation(async function (
        this: Submissions,
        specs,
        ...rest
      ) {
        const sent = specs.slice(0, left);
        left -= sent.length;
        const results = sent.length === 0 ? [] : await submitSpecs.call(this, sent, ...rest);
        if (sent.length < specs.length) crash.abort();
        return results;
      }),
      vi.spyOn(GrpcClient.prototype, 'makeUnaryRequest').mockImplementation(function (
        this: GrpcClient,
        ...args
      ) {
        if (/(Create|Close)Group$/.test(args[0]) && left-- === 0) crash.abort();
        if (crash.signal.aborted) throw new Error('crash');
        return makeUnaryRequest.apply(this, args);
      }),
    ];
    await start(crash.signal).catch(() => {});
    for (const spy of spies) spy.mockRestore();
    return crash.signal.aborted;
  }

  it('a start that is interrupted at any point and repeated runs each job once', async () => {
    const ran = await workOnLetters();
    let at = 0;
    for (; ; at++) {
      const id = `crash-${at}`;
      const first = newClient();
      const hasCrashed = await crashAt(at, (signal) => declare(first, id).flow.start({ signal }));
      const { flow, last } = declare(client, id);
      await flow.start();
      expect(await client.groups.wait(id)).toMatchObject({
        state: 'succeeded',
        counts: { jobs: 6, notNeeded: 1 },
      });
      expect(await resultOf(last.id)).toBe('a1,a2|b');
      expect(ran.splice(0).sort().join()).toBe('a,b,join,part,part');
      if (!hasCrashed) break;
    }
    // Six jobs, and two groups to create and to close.
    expect(at).toBe(10);
  });

  it('a start can be repeated after the dedupe window', async () => {
    await workOnLetters();
    await crashAt(5, (signal) => declare(client, 'late').flow.start({ signal }));
    const { dedupeWindowMs, dedupeWindowMinMs } = await client.cluster.getSettings();
    onTestFinished(
      async () => void (await client.cluster.changeSettings({ dedupeWindowMs, dedupeWindowMinMs })),
    );
    await client.cluster.changeSettings({ dedupeWindowMs: 1_000, dedupeWindowMinMs: 1_000 });
    const { createdAt } = await client.groups.get('late');
    await until(WAIT_MS, async () => {
      const bytes = randomBytes(ULID_BYTES);
      bytes.writeUIntBE(createdAt.getTime(), 0, 6);
      const [result] = await answersOf(client.submitMany([{ function: 'probe', id: ulidFromBytes(bytes) }]));
      return (result as GearmeshError).reason === 'ID_TOO_OLD';
    });
    const { flow, last } = declare(client, 'late');
    expect((await flow.start()).counts.jobs).toBe(6);
    expect(await resultOf(last.id)).toBe('a1,a2|b');
  });

  it('clients that start at once create one workflow, and a later start changes nothing', async () => {
    const ran = await workOnLetters();
    await Promise.all(
      [1, 1, 3, 3].map((connections) => declare(newClient(connections), 'race').flow.start()),
    );
    const ended = await client.groups.wait('race');
    expect(ended.steps.map((step) => step.name).join()).toBe('a,b,part,undo,join');
    expect(await declare(client, 'race').flow.start()).toMatchObject({
      state: 'succeeded',
      revision: ended.revision,
    });
    expect(ran).toHaveLength(5);
    await expect(declare(client, 'race', 'z').flow.start()).rejects.toMatchObject({ reason: 'ID_REUSED' });
  });

  it('a partly started workflow rejects other steps, and cannot be completed after its cancellation', async () => {
    await crashAt(2, (signal) => declare(client, 'half').flow.start({ signal }));
    const other = client.workflow('letters', { id: 'half' });
    other.map('new', 'echo', ['x']);
    await expect(other.start()).rejects.toThrow('other steps, payloads or options');
    expect((await client.groups.get('half')).steps.map((step) => step.name)).toEqual(['a']);
    await client.groups.cancel('half');
    await expect(declare(client, 'half').flow.start()).rejects.toThrow('before its start was complete');
  });

  it('a failed step is retried with the steps that it skipped, also through an empty map', async () => {
    const ran: string[] = [];
    await work({
      step: (job) => {
        if (ran.push(job.metadata.step!) === 1) throw new NonRetryableError('down');
      },
    });
    const flow = client.workflow('repair');
    const first = flow.job('first', 'step');
    const parts = flow.map('part', 'step', [1, 2], { after: first });
    flow.job('last', 'step', '', { after: flow.map('none', 'step', [], { after: parts }) });
    await flow.start();
    expect(await client.groups.wait(flow.id)).toMatchObject({
      state: 'failed',
      counts: { failed: 1, skipped: 4 },
    });
    await client.retry(first.id);
    expect(await client.groups.wait(flow.id)).toMatchObject({ state: 'succeeded', counts: { succeeded: 4 } });
    expect(ran.join()).toBe('first,first,part,part,last');
  });

  it('a workflow that has failed fast can be started again, and continues after a retry', async () => {
    const ran: string[] = [];
    await work({
      fragile: (job) => {
        if (ran.push(job.metadata.step!) === 1) throw new NonRetryableError('down');
      },
    });
    const declareFragile = () => {
      const flow = client.workflow('fragile', { id: 'fragile', failFast: true });
      flow.job('first', 'fragile');
      flow.map('independent', 'fragile', [1, 2]);
      return flow;
    };
    await crashAt(2, (signal) => declareFragile().start({ signal }));
    await until(WAIT_MS, async () => (await client.groups.get('fragile')).counts.failed === 1);
    await declareFragile().start();
    expect((await client.groups.wait('fragile')).counts).toMatchObject({ failed: 1, skipped: 2 });
    await client.retryMany({ groupId: 'fragile', states: ['failed'] });
    expect((await client.groups.wait('fragile')).state).toBe('succeeded');
    expect(ran.join()).toBe('first,first,independent,independent');
  });

  it.each([[[]], [['a']], [['c', 'a', 'b']]])(
    'a map of %j has only its own results, and no effect in an unused branch',
    async (pages) => {
      await work({
        same: (job) => job.json(),
        upper: (job) => job.text().toUpperCase(),
        all: (_job, ctx) => ctx.inputs().values(),
      });
      const flow = client.workflow('document');
      const split = flow.job('split', 'same', pages);
      const merges = [pages, split].map((payloads, i) =>
        flow.job(`merge ${i}`, 'all', '', {
          after: flow.map(`page ${i}`, 'upper', payloads, { after: split }),
        }),
      );
      const close = flow.job('close', 'all', '', {
        after: flow.map('refund', 'upper', pages, { after: { step: split, on: 'undo' } }),
      });
      await Promise.all([flow.start(), flow.start()]);
      for (const { id } of merges)
        expect(await resultOf(id)).toEqual(pages.map((page) => page.toUpperCase()));
      await expect(resultOf(close.id)).rejects.toMatchObject({ errorCode: 'NOT_NEEDED' });
      expect(await flow.start()).toMatchObject({
        state: 'succeeded',
        counts: { succeeded: 3 + 2 * pages.length },
      });
    },
  );

  it('watch shows a step in backoff, and a bulk retry runs only that step', async () => {
    await work({
      flaky: (_job, ctx) => {
        if (ctx.attempt === 1) throw new Error('the bank is down');
      },
    });
    const delayed = await client.submit('flaky', '', { delayMs: 3_600_000 });
    const flow = client.workflow('outage');
    flow.map('charge', 'flaky', ['a'], { retry: { initialBackoffMs: 3_600_000 } });
    await flow.start();
    let changed = 0;
    for await (const { retrying, steps } of client.groups.watch(flow.id, { timeoutMs: WAIT_MS })) {
      if (retrying === 0) continue;
      expect(steps[0]!.errorMessage).toBe('the bank is down');
      changed += (await client.retryMany({ function: 'flaky', states: ['scheduled'] })).changed;
    }
    expect([changed, (await client.get(delayed.jobId)).state]).toEqual([1, 'scheduled']);
  });

  it('a step reads large results from several pages', async () => {
    await work({
      repeat: (job) => 'x'.repeat(job.json()),
      sizes: async (_, ctx) => (await ctx.inputs().values<string>()).map((text) => text.length),
    });
    // Every fifth result is uploaded. The others fill three pages.
    const sizes = Array.from({ length: 15 }, (_, i) => (i % 5 === 0 ? LARGE.length : 200 << 10) + i);
    const flow = client.workflow('heavy');
    const last = flow.job('last', 'sizes', '', { after: flow.map('child', 'repeat', sizes) });
    await flow.start();
    expect(await resultOf(last.id)).toEqual(sizes);
  });

  it('a step reads the results of 10,000 children in their order', async () => {
    await work({
      double: (job) => 2 * job.json<number>(),
      all: (_, ctx) => ctx.inputs('child').values<number>(),
    });
    const numbers = Array.from({ length: 10_000 }, (_, i) => i);
    const flow = client.workflow('wide');
    const all = flow.job('all', 'all', '', { after: flow.map('child', 'double', numbers) });
    await flow.start();
    expect(await resultOf(all.id)).toEqual(numbers.map((i) => 2 * i));
  });
});
