/** Scenarios in which a worker leaves a node that still serves it. */
import { expect } from 'vitest';
import { Gate } from '../../support/gate.js';
import { startLink } from '../../support/link.js';
import type { Scenario } from '../scene.js';
import { Working } from './working.js';

const reason = 'the node is stopping';

export const MOVES: Record<string, Scenario> = {
  async 'connect-first'(scene) {
    const w = await Working.start(scene, { reportsFitness: true });
    const { nodes, stream } = w;
    const other = 1 - stream.node;
    nodes.fitness[stream.node] = 'fit';
    const [ended, running] = [await w.job(), await w.job()];
    const queue = new Gate();
    nodes.onConnection = () => queue.passed;
    nodes.retire(stream.node);
    stream.send({ redirect: { endpoints: [nodes.endpoints[other]!], reason }, drain: { reason } });
    await scene.rule(async () => {
      // This exceeds the usual time limits for connecting and for pings.
      await scene.observe(5_000);
      w.adapter.finish(ended);
      await stream.outcome(ended);
      const atOther = ({ node }: { node: number }): boolean => node === other;
      const [connections, reports] = [nodes.connections, nodes.fitnessStreams].map((all) => all.length);
      await w.flush(running);
      expect(nodes.connections.filter(atOther).length, 'connections in the queue').toBeGreaterThan(0);
      queue.open();
      await stream.until('a request for reports', () => nodes.fitnessStreams.slice(reports).some(atOther));
      expect(nodes.connections.length, 'the queued connection is used').toBe(connections);
      await scene.observe(300);
      await w.flush(running);
      nodes.fitness[other] = 'fit';
      expect(await w.next()).toMatchObject({ node: other, held: [running] });
    });
    expect(w.adapter.all('aborted')).toEqual([]);
  },

  async 'balanced-move'(scene) {
    const nodes = await scene.scripted({ count: 3, reportsFitness: true });
    nodes.fitness[2] = 'fit';
    let route = (): number => 0;
    const balancer = await startLink(() => nodes.endpoints[route()]!);
    scene.defer(() => balancer.close());
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: balancer.address });
    adapter.work();
    const stream = await nodes.next();
    const token = stream.assign();
    await adapter.event('job', { token });
    route = () => 1;
    stream.send({ redirect: { endpoints: ['10.0.0.2:7730'], reason }, drain: { reason } });
    await scene.rule(async () => {
      await stream.until('two connections to the unfit node', () => {
        return nodes.fitnessStreams.filter(({ node }) => node === 1).length > 1;
      });
      route = () => 2;
      expect(await nodes.next()).toMatchObject({ node: 2, held: [token] });
    });
  },

  async 'last-node'(scene) {
    // Without reports, a connection that a slow start has opened to the other node would be good enough until its end is noticed.
    const w = await Working.start(scene, { reportsFitness: true });
    const { nodes, stream } = w;
    nodes.fitness[stream.node] = 'fit';
    const [ended] = [await w.job(), await w.job()];
    nodes.kill(1 - stream.node);
    stream.send({ redirect: { endpoints: [nodes.endpoints[1 - stream.node]!], reason } });
    await scene.observe(500);
    await scene.rule(async () => {
      w.adapter.finish(ended);
      await stream.outcome(ended);
      stream.send({ drain: { reason } });
      await scene.until('the end of the stream', () => stream.isEnded);
    });
  },

  async spread(scene) {
    const w = await Working.start(scene, { count: 3 });
    const successors = new Map<number, number>();
    let isRandom = false;
    // A random choice fails this in one of 2 ** 27 runs.
    for (let moves = 0; moves < 30 && !isRandom; moves++) {
      const { node } = w.stream;
      w.stream.send({ redirect: { endpoints: w.nodes.endpoints.toSpliced(node, 1), reason } });
      const next = (await w.next()).node;
      isRandom = (successors.get(node) ?? next) !== next;
      successors.set(node, next);
    }
    await scene.rule(() => expect(isRandom, 'a node has had two successors').toBe(true));
  },
};
