/** Scenarios in which the line or the cluster is slow, but nothing is lost. */
import { expect } from 'vitest';
import { startLink } from '../../support/link.js';
import type { Scenario } from '../scene.js';
import { Working } from './working.js';

export const DELAYS: Record<string, Scenario> = {
  async 'slow-line'(scene) {
    const nodes = await scene.scripted({ count: 1, heartbeatMs: 1_000 });
    const line = await startLink(nodes.endpoints[0]!);
    scene.defer(() => line.close());
    (await scene.adapter({ GEARMESH_ENDPOINT: line.address })).work(24);
    const stream = await nodes.next();
    await stream.until('credit', () => stream.credit >= 24);
    // The jobs need 6 s, which exceeds the limits for pings and for silence. Python's gRPC library shows only whole messages.
    line.speed.down = 8_000;
    const count = scene.language === 'python' ? 24 : 1;
    const tokens = Array.from({ length: count }, () =>
      stream.assign({ payload: Buffer.alloc(48_000 / count) }),
    );
    await scene.rule(() => stream.acknowledged(tokens.at(-1)!));
  },

  async 'stalled-resume'(scene) {
    const w = await Working.start(scene, { reportsFitness: true, graceMs: 6_000 });
    const token = await w.job();
    w.nodes.fitness.fill('fit');
    w.nodes.onHello = () => 'hold';
    w.stream.fail();
    await scene.observe(7_000);
    await scene.rule(() => expect(w.adapter.all('aborted')).toEqual([]));
    w.nodes.onHello = () => undefined;
    for (const stream of w.nodes.streams) stream.fail();
    await scene.rule(async () => expect((await w.next()).held).toEqual([token]));
  },

  async 'second-lease'(scene) {
    const w = await Working.start(scene);
    const jobId = '01J00000000000000000000000';
    const warnings = (): string[] => w.adapter.stderr.filter((line) => line.includes('earlier handler'));
    const ended = await w.job({ jobId });
    w.adapter.finish(ended);
    await w.stream.outcome(ended);
    const [first, second] = [await w.job({ jobId }), await w.job({ jobId })];
    await scene.rule(async () => {
      expect((await w.adapter.event('aborted', { token: first })).why).toBe('lease-lost');
      await scene.until('a warning', () => warnings().length > 0);
      for (const token of [first, second]) w.adapter.finish(token);
      await w.stream.outcome(second);
      expect(w.nodes.outcomes(first)).toEqual([]);
      expect(warnings()).toEqual([expect.stringContaining(jobId)]);
    });
  },
};
