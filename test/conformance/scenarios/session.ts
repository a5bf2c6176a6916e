/** Scenarios of a worker's stream and session. */
import { status } from '@grpc/grpc-js';
import { expect } from 'vitest';
import { LeaseLostReason, OutcomeKind } from '../../../proto/gen/gearmesh/v1/worker.js';
import { fromDuration } from '../../../src/shared/model/jobs/convert.js';
import { byTier } from '../../support/tier.js';
import { noLeader, refusal } from '../../unit/sdk/client/scripted-node.js';
import type { Scenario } from '../scene.js';
import { Working } from './working.js';

/** Shortest heartbeat interval of a worker whose handlers can block its heartbeats, milliseconds. */
const BLOCKABLE_MS = 20_000;
/** Field 1000 with three bytes, and field 1001 with a number. */
const UNKNOWN_FIELDS = Buffer.from([0xc2, 0x3e, 3, 1, 2, 3, 0xc8, 0x3e, 7]);

export const SESSION: Record<string, Scenario> = {
  async heartbeat(scene) {
    const w = await Working.start(scene, { heartbeatMs: 1_000 });
    const intervalMs = fromDuration(w.stream.hello.heartbeatInterval) ?? 1_000;
    const isBlockable = intervalMs >= BLOCKABLE_MS;
    await (isBlockable ? w.job() : w.blockingJob());
    const beats = (): number =>
      w.nodes.streams
        .flatMap((stream) => stream.frames)
        .filter((frame) => !frame.hello && !frame.credit && frame.acks.length === 0).length;
    const wanted = beats() + (isBlockable ? 1 : 2);
    await scene.rule(() => scene.until('heartbeats', () => beats() >= wanted, scene.waitMs + intervalMs));
  },

  async silence(scene) {
    const w = await Working.start(scene, { heartbeatMs: 1_000 });
    const token = await w.job();
    w.stream.isSilent = true;
    await scene.rule(async () => expect((await w.next()).held).toEqual([token]));
  },

  async backoff(scene) {
    const w = await Working.start(scene);
    const token = await w.job();
    w.nodes.onHello = noLeader;
    const from = performance.now();
    w.stream.fail(noLeader());
    // The planted bug needs more time, because the long tier starts with so many programs that a round trip is slow.
    for (let second = 0; second < byTier(3, 30); second++) {
      await scene.observe(1_000);
      await scene.rule(() => expect(w.nodes.burst(from, 5), 'streams without a pause').toBeLessThan(20));
    }
    w.nodes.onHello = () => undefined;
    expect((await w.next()).held).toEqual([token]);
  },

  async credit(scene) {
    const w = await Working.start(scene, { concurrency: 3 });
    expect(w.stream.hello).toMatchObject({ namespace: scene.namespace, functions: [{ name: 'f' }] });
    const [ended, running] = [await w.job(), await w.job(), await w.job()];
    await w.flush(running);
    await scene.rule(() => expect(w.stream.credit, 'credit with all slots busy').toBe(3));
    w.adapter.finish(ended);
    await w.credit(4);
    await w.flush(running);
    await scene.rule(() => expect(w.stream.credit, 'credit after one job').toBe(4));
    await w.cut();
    await w.credit(1);
    await w.flush(running);
    await scene.rule(() => expect(w.stream.credit, 'credit of a new stream with one free slot').toBe(1));
    w.adapter.finish(running);
    expect(await w.credit(2)).toBe(2);
  },

  async acknowledgement(scene) {
    const w = await Working.start(scene);
    const { token, unblock } = await w.blockingJob();
    await scene.rule(() => w.stream.acknowledged(token));
    await unblock();
    await w.adapter.event('job', { token });
  },

  async outcome(scene) {
    const w = await Working.start(scene);
    const token = await w.job();
    w.nodes.onOutcome = () => 'hold';
    w.adapter.finish(token);
    const sent = await w.stream.outcome(token);
    expect(sent).toMatchObject({ kind: OutcomeKind.COMPLETE, result: Buffer.from('done') });
    await w.cut();
    await scene.rule(async () => {
      expect(await w.stream.outcome(token)).toEqual(sent);
      w.stream.send({ outcomeResults: [{ leaseToken: token, error: noLeader() }] });
      expect(await scene.until('the outcome after NO_LEADER', () => w.nodes.outcomes(token)[2])).toEqual(
        sent,
      );
    });
  },

  async 'held-leases'(scene) {
    const w = await Working.start(scene);
    const [answered, unanswered] = [await w.job(), await w.job()];
    w.nodes.onOutcome = ({ leaseToken }) => (leaseToken === unanswered ? 'hold' : undefined);
    for (const token of [answered, unanswered]) {
      w.adapter.finish(token);
      await w.stream.outcome(token);
    }
    const running = await w.job();
    await w.cut();
    await scene.rule(async () => {
      expect(w.stream.held).toEqual([unanswered, running]);
      await w.stream.acknowledged(running);
    });
  },

  async reconnect(scene) {
    const w = await Working.start(scene, { count: 3 });
    const tokens: number[] = [];
    for (let killed = 0; killed < 2; killed++) {
      tokens.push(await w.job());
      const { node, secret } = w.stream;
      w.nodes.kill(node);
      await scene.rule(async () =>
        expect((await w.next()).hello.resume).toMatchObject({ sessionId: 1, secret }),
      );
    }
    for (const token of tokens) {
      w.adapter.finish(token);
      expect((await w.stream.outcome(token)).kind).toBe(OutcomeKind.COMPLETE);
    }
    expect(w.adapter.all('aborted')).toEqual([]);
  },

  async redirect(scene) {
    const w = await Working.start(scene);
    const token = await w.job();
    const other = 1 - w.stream.node;
    w.stream.send({ redirect: { endpoints: [w.nodes.endpoints[other]!], reason: 'too many workers' } });
    await scene.rule(async () => expect(await w.next()).toMatchObject({ node: other, held: [token] }));
    const second = await w.job();
    w.stream.send({ drain: { reason: 'the node is stopping' } });
    w.stream.fail(refusal(status.UNAVAILABLE, 'SHUTTING_DOWN'));
    expect((await w.next()).held).toEqual([token, second]);
    await w.job();
    expect(w.adapter.all('aborted')).toEqual([]);
  },

  async 'lost-lease'(scene) {
    const w = await Working.start(scene, { concurrency: 3 });
    const [lost, rejected] = [await w.job(), await w.job()];
    w.stream.send({ leasesLost: [{ leaseToken: lost, reason: LeaseLostReason.RELEASED }] });
    await scene.rule(async () =>
      expect((await w.adapter.event('aborted', { token: lost })).why).toBe('lease-lost'),
    );
    await w.flush(rejected);
    expect(w.stream.credit, 'credit while the handler still runs').toBe(3);
    w.adapter.finish(lost);
    await w.credit(4);
    w.nodes.onOutcome = () => refusal(status.FAILED_PRECONDITION, 'LEASE_LOST');
    w.adapter.finish(rejected);
    await w.stream.outcome(rejected);
    const running = await w.job();
    expect((await w.cut()).held).toEqual([running]);
    await w.flush(running);
    await scene.rule(() =>
      expect([lost, rejected].map((token) => w.nodes.outcomes(token).length)).toEqual([0, 1]),
    );
  },

  async 'lost-session'(scene) {
    const w = await Working.start(scene);
    const token = await w.job();
    w.nodes.onHello = ({ hello }) => hello.resume && refusal(status.FAILED_PRECONDITION, 'SESSION_UNKNOWN');
    expect((await w.cut()).hello).toMatchObject({ namespace: scene.namespace, functions: [{ name: 'f' }] });
    await scene.rule(async () =>
      expect((await w.adapter.event('aborted', { token })).why).toBe('lease-lost'),
    );
    w.adapter.finish(token);
    expect(await w.credit(4)).toBe(4);
    await w.job();
    expect(w.nodes.outcomes(token)).toEqual([]);
  },

  async grace(scene) {
    const w = await Working.start(scene, { graceMs: 500 });
    const token = await w.job();
    w.nodes.onHello = noLeader;
    w.stream.fail();
    await scene.rule(async () =>
      expect((await w.adapter.event('aborted', { token })).why).toBe('lease-lost'),
    );
  },

  async 'kept-session'(scene) {
    const w = await Working.start(scene, { graceMs: 500, functions: ['f', 'unaware'] });
    const unaware = await w.job({ function: 'unaware' });
    const [returns, fails] = [await w.job(), await w.job()];
    w.nodes.onHello = noLeader;
    w.stream.fail();
    for (const token of [returns, fails]) await w.adapter.event('aborted', { token });
    w.nodes.onHello = () => undefined;
    await scene.rule(async () => {
      const stream = await w.next();
      expect(stream.held).toEqual(expect.arrayContaining([unaware, returns, fails]));
      w.adapter.finish(unaware);
      w.adapter.finish(returns);
      w.adapter.step(fails, { how: 'throw', message: 'interrupted' });
      expect((await stream.outcome(unaware)).kind).toBe(OutcomeKind.COMPLETE);
      for (const token of [returns, fails])
        expect((await stream.outcome(token)).kind).toBe(OutcomeKind.RELEASE);
    });
  },

  async stop(scene) {
    const w = await Working.start(scene);
    const { stream, adapter } = w;
    const token = await w.job();
    adapter.send({ do: 'stop' });
    await scene.rule(async () => {
      await stream.until('an empty list of functions', () =>
        stream.frames.some((frame) => frame.functionsChanged?.functions.length === 0),
      );
      expect((await stream.outcome(stream.assign())).kind).toBe(OutcomeKind.RELEASE);
    });
    w.nodes.onOutcome = () => 'hold';
    adapter.finish(token);
    expect((await stream.outcome(token)).kind).toBe(OutcomeKind.COMPLETE);
    await scene.observe(300);
    const goodbye = (): boolean => stream.frames.some((frame) => frame.goodbye !== undefined);
    await scene.rule(() => expect(goodbye(), 'goodbye before the answer').toBe(false));
    stream.send({ outcomeResults: [{ leaseToken: token, revision: '1' }] });
    await stream.until('goodbye', goodbye);
    await adapter.event('stopped');
    await scene.rule(() => expect(stream.credit).toBe(4));
    expect(adapter.all('job')).toHaveLength(1);
  },

  async release(scene) {
    const w = await Working.start(scene, { stopMs: 200 });
    const [token, stubborn] = [await w.job(), await w.job()];
    w.adapter.send({ do: 'stop' });
    expect((await w.adapter.event('aborted', { token })).why).toBe('stopping');
    await w.flush(token);
    expect(w.stream.all('outcomes'), 'outcomes while the handlers still run').toEqual([]);
    w.adapter.step(token, { how: 'throw', message: 'interrupted' });
    await scene.rule(async () => {
      expect((await w.stream.outcome(token)).kind).toBe(OutcomeKind.RELEASE);
      expect((await w.stream.outcome(stubborn)).kind).toBe(OutcomeKind.RELEASE);
    });
    w.adapter.finish(stubborn);
    await w.stream.until('goodbye', () => w.stream.frames.some((frame) => frame.goodbye !== undefined));
    await w.adapter.event('stopped');
  },

  async functions(scene) {
    const w = await Working.start(scene);
    const offered = async (): Promise<string[]> => {
      const frame = await w.stream.until('the functions', () =>
        w.stream.frames.find((f) => f.functionsChanged),
      );
      return frame.functionsChanged!.functions.map(({ name }) => name).sort();
    };
    w.adapter.send({ do: 'offer', function: 'g' });
    await scene.rule(async () => expect(await offered()).toEqual(['f', 'g']));
    await w.cut();
    await scene.rule(async () => expect(await offered()).toEqual(['f', 'g']));
    await w.credit(1);
    await w.adapter.event('job', { token: await w.job({ function: 'g' }), function: 'g' });
  },

  async future(scene) {
    const w = await Working.start(scene);
    w.stream.send({}, UNKNOWN_FIELDS);
    const token = await w.job({ priority: 99 as number }, UNKNOWN_FIELDS);
    w.stream.send({ leasesLost: [{ leaseToken: token, reason: 99 as number }] });
    await scene.rule(async () =>
      expect((await w.adapter.event('aborted', { token })).why).toBe('lease-lost'),
    );
    await w.job();
  },
};
