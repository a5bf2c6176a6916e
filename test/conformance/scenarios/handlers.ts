/** Scenarios of what a handler gets and does. */
import { status } from '@grpc/grpc-js';
import { expect } from 'vitest';
import { type JobOutcome, OutcomeKind } from '../../../proto/gen/gearmesh/v1/worker.js';
import { noLeader, refusal } from '../../unit/sdk/client/scripted-node.js';
import { base64 } from '../adapter-process.js';
import type { Step } from '../protocol.js';
import type { Scenario } from '../scene.js';
import type { RequestOf } from '../scripted-nodes.js';
import type { ScriptedStream } from '../scripted-stream.js';
import { Working } from './working.js';

const { COMPLETE, FAIL, SNOOZE } = OutcomeKind;
const HOUR_MS = 3_600_000;
const DELAY_MS = 90_500;
const DELAY = { seconds: 90, nanos: 500_000_000 };

/** Runs a job with one instruction, and returns its first outcome. */
async function outcomeOf(w: Working, step: Step, key = ''): Promise<JobOutcome> {
  const token = await w.job({ key });
  w.adapter.step(token, step);
  return w.stream.outcome(token);
}

/** Returns the log as a node would store it from one stream, up to the first outcome. Missing bytes are NUL. */
function storedLog({ frames }: ScriptedStream): string {
  let log = Buffer.alloc(0);
  for (const frame of frames) {
    for (const { offset, text } of frame.logs) {
      expect(offset, 'offset of a log').toBeDefined();
      const gap = Buffer.alloc(Math.max(0, offset! - log.length));
      log = Buffer.concat([log, gap, Buffer.from(text).subarray(Math.max(0, log.length - offset!))]);
    }
    if (frame.outcomes.length > 0) break;
  }
  return log.toString();
}

export const HANDLERS: Record<string, Scenario> = {
  async deadline(scene) {
    const w = await Working.start(scene, { skewMs: -HOUR_MS });
    const early = w.stream.assign({ deadline: w.nodes.time(2_000) });
    const late = await scene.rule(() => w.job({ deadline: w.nodes.time(HOUR_MS / 2) }));
    await scene.rule(async () => {
      // On a slow machine the deadline passes before the handler starts.
      await scene.until(
        'the end of the job with the early deadline',
        () => w.adapter.find('aborted', { token: early, why: 'timeout' }) ?? w.nodes.outcomes(early)[0],
      );
      w.adapter.finish(late);
      expect((await w.stream.outcome(late)).kind).toBe(COMPLETE);
      expect(w.adapter.all('aborted', { token: late })).toEqual([]);
    });
  },

  async cancellation(scene) {
    const w = await Working.start(scene);
    const tokens = [await w.job(), await w.job()] as const;
    const grace = { seconds: 600 };
    w.stream.send({ cancels: tokens.map((leaseToken) => ({ leaseToken, reason: 'not needed', grace })) });
    await scene.rule(async () => {
      for (const token of tokens) expect((await w.adapter.event('aborted', { token })).why).toBe('cancelled');
      w.adapter.finish(tokens[0]);
      w.adapter.step(tokens[1], { how: 'throw', message: 'interrupted' });
      expect((await w.stream.outcome(tokens[0])).kind).toBe(COMPLETE);
      expect((await w.stream.outcome(tokens[1])).kind).toBe(FAIL);
    });
  },

  async errors(scene) {
    const w = await Working.start(scene);
    for (const how of ['throw', 'panic', 'permanent'] as const) {
      const { kind, retryable, error } = await outcomeOf(w, { how, message: 'no café' });
      await scene.rule(() => {
        expect({ how, kind, retryable }).toEqual({ how, kind: FAIL, retryable: how !== 'permanent' });
        expect(error).toMatchObject({
          code: expect.stringMatching(/./),
          message: expect.stringContaining('no café'),
        });
        if (how === 'panic') expect(error!.stack).not.toBe('');
      });
    }
  },

  async 'wrapped-errors'(scene) {
    const w = await Working.start(scene);
    for (const wrap of ['cause', 'group'] as const) {
      const outcomes = [
        await outcomeOf(w, { how: 'permanent', message: 'stolen', wrap }),
        await outcomeOf(w, { how: 'retry', ms: DELAY_MS, pause_key: false, wrap }),
        await outcomeOf(w, { how: 'snooze', ms: DELAY_MS, wrap }),
      ];
      await scene.rule(() =>
        expect(outcomes, wrap).toMatchObject([
          { kind: FAIL, retryable: false },
          { kind: FAIL, retryable: true, retryAfter: DELAY },
          { kind: SNOOZE, retryAfter: DELAY },
        ]),
      );
    }
  },

  async exit(scene) {
    const w = await Working.start(scene, { concurrency: 2 });
    const neighbour = await w.job();
    await scene.rule(async () => {
      expect(await outcomeOf(w, { how: 'exit' })).toMatchObject({ kind: FAIL, retryable: true });
      await w.credit(3);
      for (const token of [await w.job(), neighbour]) {
        w.adapter.finish(token);
        expect((await w.stream.outcome(token)).kind).toBe(COMPLETE);
      }
    });
  },

  async 'late-success'(scene) {
    const w = await Working.start(scene, { stopMs: 50, functions: ['f', 'unaware'] });
    const unaware = await w.job({ function: 'unaware' });
    const token = await w.job();
    w.adapter.send({ do: 'stop' });
    await w.adapter.event('aborted', { token, why: 'stopping' });
    w.adapter.finish(unaware);
    w.adapter.finish(token);
    await scene.rule(async () => {
      expect((await w.stream.outcome(unaware)).kind).toBe(COMPLETE);
      expect((await w.stream.outcome(token)).kind).toBe(OutcomeKind.RELEASE);
    });
    await w.adapter.event('stopped');
  },

  async 'not-started'(scene) {
    const w = await Working.start(scene, { stopMs: 50 });
    const token = await w.job();
    w.adapter.send({ do: 'stop' });
    await w.adapter.event('aborted', { token, why: 'stopping' });
    const unstarted = await w.stream.outcome(w.stream.assign());
    w.adapter.step(token, { how: 'throw', message: 'interrupted' });
    const started = await w.stream.outcome(token);
    await scene.rule(() => {
      expect(unstarted).toMatchObject({ kind: OutcomeKind.RELEASE, reason: 'NOT_STARTED' });
      expect(started.reason).not.toBe('NOT_STARTED');
    });
  },

  async cost(scene) {
    const w = await Working.start(scene);
    await w.adapter.submit({ cost: 1_200 });
    const jobs = await scene.jobs();
    const token = await w.job();
    w.adapter.step(token, { how: 'cost', cost: 0 });
    w.adapter.finish(token);
    const outcomes = [
      await w.stream.outcome(token),
      await outcomeOf(w, { how: 'snooze', ms: DELAY_MS, pause_limit: true }),
      await outcomeOf(w, { how: 'retry', ms: DELAY_MS, pause_key: false, pause_limit: true }),
      await outcomeOf(w, { how: 'snooze', ms: DELAY_MS }),
    ];
    await scene.rule(() => {
      expect(jobs).toMatchObject([{ metadata: { 'gearmesh-cost': '1200' } }]);
      expect(outcomes).toMatchObject([
        { kind: COMPLETE, cost: 0 },
        { kind: SNOOZE, cost: undefined, pauseLimit: DELAY },
        { kind: FAIL, pauseLimit: DELAY },
        { kind: SNOOZE, pauseLimit: undefined },
      ]);
    });
  },

  async delays(scene) {
    const w = await Working.start(scene);
    const retry = { kind: FAIL, retryable: true, retryAfter: DELAY };
    for (const pause_key of [false, true]) {
      const outcome = await outcomeOf(w, { how: 'retry', ms: DELAY_MS, pause_key }, 'acme');
      await scene.rule(() =>
        expect(outcome).toMatchObject({ ...retry, pauseKey: pause_key ? DELAY : undefined }),
      );
    }
    expect(await outcomeOf(w, { how: 'snooze', ms: DELAY_MS })).toMatchObject({
      kind: SNOOZE,
      retryAfter: DELAY,
    });
  },

  async 'rejected-outcome'(scene) {
    const w = await Working.start(scene);
    w.nodes.onOutcome = ({ kind }) =>
      kind === FAIL ? undefined : refusal(status.INVALID_ARGUMENT, 'INVALID_FIELD');
    for (const { leaseToken } of [
      await outcomeOf(w, { how: 'return', result: '' }),
      await outcomeOf(w, { how: 'snooze', ms: DELAY_MS }),
    ])
      await scene.rule(async () => expect((await w.stream.outcome(leaseToken, 1)).kind).toBe(FAIL));
  },

  async 'job-fields'(scene) {
    const w = await Working.start(scene);
    const bytes = Buffer.from([0, 255, 10, 128]);
    const jobId = '01JBQ7M3Z8X4T6V2N5R9K0W1YC';
    const token = await w.job({
      jobId,
      attempt: 3,
      payload: bytes,
      key: 'café',
      metadata: { tenant: 'acme' },
      scheduleId: '01JBQ7M3Z8X4T6V2N5R9K0W1YD',
      nominalAt: { seconds: 1_800_000_000, nanos: 250_000_000 },
      checkpoint: { value: bytes.subarray(1), contentType: 'application/octet-stream' },
    });
    await scene.rule(() =>
      expect(w.adapter.find('job', { token })).toMatchObject({
        id: jobId,
        function: 'f',
        attempt: 3,
        payload: base64(bytes),
        key: 'café',
        metadata: { tenant: 'acme' },
        schedule_id: '01JBQ7M3Z8X4T6V2N5R9K0W1YD',
        nominal_ms: 1_800_000_000_250,
        checkpoint: base64(bytes.subarray(1)),
      }),
    );
    w.adapter.finish(token, bytes);
    expect(await w.stream.outcome(token)).toMatchObject({ jobId, result: bytes });
  },

  async logs(scene) {
    const w = await Working.start(scene);
    const token = await w.job();
    w.adapter.step(token, { how: 'log', text: 'café one' });
    await w.stream.until('the first line', () => storedLog(w.stream).includes('café one'));
    await w.cut();
    await scene.rule(() =>
      w.stream.until('the first line again', () => storedLog(w.stream).includes('café one')),
    );
    w.adapter.step(token, { how: 'log', text: 'café two' });
    w.adapter.step(token, { how: 'progress', done: 2, total: 3 });
    w.adapter.finish(token);
    await w.stream.outcome(token);
    expect(storedLog(w.stream)).toMatch(/^[^\0\n]*café one[^\0\n]*\n[^\0\n]*café two[^\0\n]*\n$/);
    expect(w.stream.all('progress').at(-1)?.progress).toMatchObject({ numerator: 2, denominator: 3 });
  },

  async 'cut-off-call'(scene) {
    const w = await Working.start(scene, { graceMs: 500 });
    const { nodes, adapter } = w;
    const [running, cancelled] = [await w.job(), await w.job()];
    const saves = async (token: number, meanwhile = async (): Promise<void> => {}): Promise<boolean> => {
      const earlier = adapter.all('saved').length;
      adapter.step(token, { how: 'checkpoint', value: base64('value') });
      await meanwhile();
      return (await scene.until('the end of a checkpoint', () => adapter.all('saved')[earlier])).ok === true;
    };
    nodes.onRequest = (call) => call.succeed();
    w.stream.send({ cancels: [{ leaseToken: cancelled, reason: 'not needed', grace: { seconds: 600 } }] });
    await adapter.event('aborted', { token: cancelled });
    await scene.rule(async () => expect(await saves(cancelled), 'after a cancellation').toBe(true));

    nodes.onRequest = (call) => call.fail(noLeader());
    nodes.onHello = noLeader;
    await scene.rule(async () => {
      expect(await saves(cancelled, async () => w.stream.fail()), 'a call that waits').toBe(false);
      expect(await saves(running), 'a later call').toBe(false);
    });

    nodes.onRequest = (call) => call.succeed();
    nodes.onHello = () => undefined;
    await w.next();
    await w.job();
    await scene.rule(async () => expect(await saves(running), 'in a session that was kept').toBe(true));
  },

  async checkpoint(scene) {
    const w = await Working.start(scene);
    const token = await w.job();
    const numbers = new Map<string, number[]>();
    w.nodes.onRequest = (call, request) => {
      if (call.method !== 'saveCheckpoint') return;
      const { checkpoint, number, leaseToken } = request as RequestOf<'saveCheckpoint'>;
      const value = Buffer.from(checkpoint?.value ?? []).toString();
      numbers.set(value, [...(numbers.get(value) ?? []), number]);
      if (value === 'late' || leaseToken !== token)
        call.fail(refusal(status.FAILED_PRECONDITION, 'LEASE_LOST'));
      else if (numbers.get(value)!.length === 1) call.fail(noLeader());
      else call.succeed();
    };
    for (const value of ['one', 'two', 'late'])
      w.adapter.step(token, { how: 'checkpoint', value: base64(value) });
    await scene.until('three checkpoints', () => w.adapter.all('saved').length === 3);
    expect(w.adapter.all('saved').map(({ ok }) => ok === true)).toEqual([true, true, false]);
    const [one, two] = ['one', 'two'].map((value) => [...new Set(numbers.get(value))]);
    await scene.rule(() => {
      expect([one!.length, two!.length], 'numbers for each value').toEqual([1, 1]);
      expect(one![0]).toBeGreaterThan(0);
      expect(two![0]).toBeGreaterThan(one![0]!);
    });
  },
};
