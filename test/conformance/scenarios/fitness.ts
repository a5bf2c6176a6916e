/** Scenarios with nodes that answer pings and keep their calls open, so that only their reports of fitness show the fault. */
import { expect } from 'vitest';
import { startLink } from '../../support/link.js';
import { base64 } from '../adapter-process.js';
import type { Scenario } from '../scene.js';
import { Working } from './working.js';

/** Too large for a message. */
const LARGE = 'x'.repeat(600_000);

export const FITNESS: Record<string, Scenario> = {
  async 'unfit-node'(scene) {
    const working = await Working.start(scene, { count: 3, reportsFitness: true });
    const { nodes, adapter } = working;
    const token = await working.job();
    const { node } = working.stream;
    nodes.fitness[(node + 2) % 3] = 'fit';
    nodes.fitness[(node + 1) % 3] = 'silent';
    await scene.rule(async () => {
      expect(await working.next()).toMatchObject({ node: (node + 2) % 3, held: [token] });
      expect(adapter.all('aborted')).toEqual([]);
    });
  },

  async 'no-fit-node'(scene) {
    const working = await Working.start(scene, { reportsFitness: true });
    const { nodes, stream } = working;
    await working.job();
    await scene.rule(async () => {
      const others = () => nodes.fitnessStreams.filter(({ node }) => node !== stream.node);
      await stream.until('the second round of the search', () => others().length > 1);
      expect(others()[0]!.call.cancelled, 'the first round has ended').toBe(true);
      expect(nodes.streams).toHaveLength(1);
    });
  },

  async 'expired-report'(scene) {
    const working = await Working.start(scene, { reportsFitness: true });
    const { nodes, stream } = working;
    await working.job();
    const other = 1 - stream.node;
    await scene.until('a search', () => nodes.fitnessStreams.some(({ node }) => node === other));
    await scene.rule(async () => {
      for (const [node, fitness, ms] of [
        [stream.node, 'fit', 200],
        [other, 'fit', 150],
        [other, 'silent', 300],
        [stream.node, 'silent', 2_000],
      ] as const) {
        nodes.fitness[node] = fitness;
        await scene.observe(ms);
      }
      expect(nodes.streams).toHaveLength(1);
    });
  },

  async 'idle-worker'(scene) {
    const w = await Working.start(scene, { count: 5, reportsFitness: true });
    const { nodes, stream } = w;
    nodes.fitness[stream.node] = 'fit';
    await scene.until('a request for reports', () =>
      nodes.fitnessStreams.some(({ node }) => node === stream.node),
    );
    // A slow start can begin a search. A busy machine serves its connections late, and they must not count as a new search.
    let earlier = 0;
    while (earlier < nodes.fitnessStreams.length) {
      earlier = nodes.fitnessStreams.length;
      await scene.observe(2_000);
    }
    const from = performance.now();
    nodes.fitness.fill('unfit');
    const probes = () => nodes.fitnessStreams.slice(earlier).filter(({ node }) => node !== stream.node);
    await scene.rule(async () => {
      await stream.until('a search', () => probes().length > 0);
      expect(performance.now() - from, 'the delay of the search').toBeGreaterThan(1_000);
      await scene.observe(1_000);
      expect(probes().filter(({ call }) => !call.cancelled).length, 'open connections').toBeLessThan(4);
      nodes.fitness.fill('fit')[stream.node] = 'silent';
      expect((await w.next()).node).not.toBe(stream.node);
    });
  },

  async 'one-address'(scene) {
    const nodes = await scene.scripted({ reportsFitness: true });
    let connections = 0;
    // Two more connections reach the silent node after the stream.
    const balancer = await startLink(
      () => nodes.endpoints[nodes.streams.length > 0 && ++connections > 2 ? 1 : 0]!,
    );
    scene.defer(() => balancer.close());
    nodes.fitness[0] = 'silent';
    (await scene.adapter({ GEARMESH_ENDPOINT: balancer.address })).work();
    const stream = await nodes.next();
    expect(stream.node).toBe(0);
    await stream.acknowledged(stream.assign());
    nodes.fitness[1] = 'fit';
    await scene.rule(async () => expect((await nodes.next()).node).toBe(1));
  },

  async 'stalled-call'(scene) {
    const nodes = await scene.scripted({ reportsFitness: true });
    await scene.serve('f', (job) => job.text());
    const adapter = await scene.adapter(nodes.environment);
    const steps = [/^uploadPayload/, /^(submit|runJob)/, /^downloadPayload/];
    nodes.onResponse = (call) => {
      if (call.isStalled || !steps[0]?.test(call.method)) return;
      if (call.method === 'downloadPayload' && call.bytes < LARGE.length / 2) return;
      steps.shift();
      call.isStalled = true;
      nodes.fitness.fill('fit')[call.node] = 'silent';
    };
    await scene.rule(async () => {
      const answer = await adapter.run(LARGE);
      expect(answer.is === 'done' && answer.result === base64(LARGE), 'the result has arrived').toBe(true);
      expect(await scene.jobs()).toHaveLength(1);
    });
    expect(steps).toEqual([]);
  },
};
