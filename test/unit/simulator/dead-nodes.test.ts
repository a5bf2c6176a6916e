import { describe, expect, it } from 'vitest';
import type { SimCluster } from '../../simulator/cluster.js';
import { DeadNodes } from '../../simulator/dead-nodes.js';
import type { InvariantChecker } from '../../simulator/invariant-checker.js';

/** Two nodes, of which `n2` is leader from the start. `core.up`: whether the state machine lists `n1` as up. */
function fixture() {
  const core = { appliedIndex: 1, up: true, nodes: () => [{ name: 'n1', up: core.up }] };
  const dead = { name: 'n1', started: true, processNumber: 1 };
  const leader = { name: 'n2', started: true, processNumber: 1, node: { booted: { core } } };
  const cluster = { machines: [dead, leader], leader: leader as object | null, world: { now: 0 } };
  const rules: string[] = [];
  const invariants = { report: (rule: string) => rules.push(rule) };
  const checker = new DeadNodes(cluster as unknown as SimCluster, invariants as unknown as InvariantChecker);
  /** Lets time pass, with an event every 100 ms. If `hasMajority` is true, the leader applies a new entry at each event. */
  const pass = (ms: number, hasMajority = true): void => {
    for (const end = cluster.world.now + ms; cluster.world.now < end; ) {
      cluster.world.now += 100;
      if (hasMajority) core.appliedIndex += 1;
      checker.check();
    }
  };
  return { core, dead, leader, cluster, rules, pass };
}

describe('a dead node', () => {
  it('must be declared down by a leader with a majority', () => {
    const { dead, rules, pass } = fixture();
    pass(20_000);
    expect(rules).toEqual([]);
    dead.started = false;
    pass(4_000);
    expect(rules).toEqual([]);
    pass(2_000);
    expect(rules).toEqual(['node-down']);
  });

  it('may be listed as up while there is no majority, or while no leader stays in office for long enough', () => {
    const { dead, cluster, leader, rules, pass } = fixture();
    dead.started = false;
    pass(10_000, false);
    expect(rules).toEqual([]);
    for (let i = 0; i < 5; i++) {
      cluster.leader = null;
      pass(500, false);
      cluster.leader = leader;
      pass(4_000);
    }
    expect(rules).toEqual([]);
  });

  it('causes no violation after it was declared down or restarted', () => {
    const { core, dead, rules, pass } = fixture();
    dead.started = false;
    pass(3_000);
    core.up = false;
    pass(20_000);
    core.up = true;
    dead.started = true;
    pass(1_000);
    dead.started = false;
    dead.processNumber += 2;
    pass(4_000);
    expect(rules).toEqual([]);
  });
});
