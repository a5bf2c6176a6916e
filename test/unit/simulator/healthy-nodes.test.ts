import { describe, expect, it } from 'vitest';
import type { SimCluster, SimNode } from '../../simulator/cluster.js';
import { HealthyNodes } from '../../simulator/healthy-nodes.js';
import type { InvariantChecker } from '../../simulator/invariant-checker.js';

/** One node, and a leader that may list it as stalled. */
function fixture() {
  const node = { name: 'n1', up: true, paused: false, syncTime: { ms: [0.1, 2] } };
  const state = { stalled: false };
  const core = { nodes: () => [{ name: 'n1', stalled: state.stalled }] };
  const faults = { lossPermille: 0, maxDelayMs: 1 };
  const cluster = {
    nodes: [node],
    machines: [node],
    changing: new Set(),
    leader: { node: { booted: { core } } },
    world: { now: 0 },
    network: { faults, isCut: () => false },
    onLog: (..._: unknown[]) => {},
  };
  const rules: string[] = [];
  const invariants = { report: (rule: string) => rules.push(rule) };
  const checker = new HealthyNodes(
    cluster as unknown as SimCluster,
    invariants as unknown as InvariantChecker,
  );
  const pass = (ms: number): void => {
    for (const end = cluster.world.now + ms; cluster.world.now < end; ) {
      cluster.world.now += 100;
      checker.check();
    }
  };
  const declareDown = (): void => cluster.onLog(node as unknown as SimNode, 'member.marked_down', {});
  const decide = (): void => cluster.onLog({ name: 'n2' }, 'member.down', { peer: 'n1' });
  return { node, state, faults, rules, pass, decide, declareDown };
}

describe('a healthy node', () => {
  it('must not be declared down', () => {
    const { rules, pass, declareDown } = fixture();
    pass(10_000);
    declareDown();
    expect(rules).toEqual(['node-well']);
  });

  it('is judged at the last decision of a leader, however late that is applied', () => {
    const { node, rules, pass, decide, declareDown } = fixture();
    const recoverAfterDecision = (): void => {
      node.paused = true;
      pass(3_000);
      decide();
      node.paused = false;
      pass(15_000);
    };
    recoverAfterDecision();
    declareDown();
    expect(rules).toEqual([]);
    declareDown();
    expect(rules).toEqual(['node-well']);
    recoverAfterDecision();
    decide();
    declareDown();
    expect(rules).toEqual(['node-well', 'node-well']);
  });

  it('may be declared down shortly after a fault of the node, the network or the disk', () => {
    const { node, state, faults, rules, pass, declareDown } = fixture();
    const troubles: [begin: () => void, end: () => void][] = [
      [() => (node.paused = true), () => (node.paused = false)],
      [() => (node.up = false), () => (node.up = true)],
      [() => (faults.lossPermille = 100), () => (faults.lossPermille = 0)],
      [() => (node.syncTime.ms = [300, 1_500]), () => (node.syncTime.ms = [0.1, 2])],
      [() => (state.stalled = true), () => (state.stalled = false)],
    ];
    for (const [begin, end] of troubles) {
      pass(10_000);
      begin();
      pass(1_000);
      end();
      pass(3_000);
      declareDown();
    }
    expect(rules).toEqual([]);
  });
});
