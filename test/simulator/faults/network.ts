import type { FaultKind } from '../plan.js';
import type { Fault, FaultContext } from './context.js';

/** Probabilities that a frame is lost, in permille. One is drawn per fault. */
const LOSS_PERMILLE = [2, 10, 30, 100, 300];
/** Largest delays of a frame, in virtual milliseconds. One is drawn per fault. */
const DELAY_MS = [5, 20, 80, 300];

/** Faults of the network between nodes. */
export function networkFaults(context: FaultContext): Fault[] {
  const { cluster, random, coverage, world } = context;
  const { network } = cluster;

  /**
   * Counts a fault that the caller has just injected, and calls `undo` after `ms`. The fault counts as effective once a frame or
   * a connection is lost.
   */
  const injectFor = (kind: FaultKind, ms: number, undo: () => void): true => {
    coverage.injected(kind);
    const before = network.lost + network.brokenConnections;
    context.runAfter(ms, undo);
    context.countEffectWithin(kind, ms, () => network.lost + network.brokenConnections > before);
    return true;
  };

  const loseFrames = (): boolean => {
    if (network.faults.lossPermille > 0) return false;
    network.faults.lossPermille = random.pick(LOSS_PERMILLE);
    world.note(`${network.faults.lossPermille} of 1,000 frames are lost`);
    const ms = random.between(500, 8_000);
    coverage.injected('message-loss');
    const before = network.randomlyLost;
    context.countEffectWithin('message-loss', ms, () => network.randomlyLost > before);
    context.runAfter(ms, () => {
      network.faults.lossPermille = 0;
    });
    return true;
  };

  const delayFrames = (): boolean => {
    const { faults } = network;
    const normal = faults.maxDelayMs;
    if (normal > 1) return false;
    faults.maxDelayMs = random.pick(DELAY_MS);
    world.note(`frames take up to ${faults.maxDelayMs} ms`);
    coverage.injected('message-delay');
    const before = network.reordered;
    const ms = random.between(500, 6_000);
    context.countEffectWithin('message-delay', ms, () => network.reordered > before);
    context.runAfter(ms, () => {
      faults.maxDelayMs = normal;
    });
    return true;
  };

  const blockOneWay = (): boolean => {
    const [from, to] = context.pickPair();
    world.note(`frames from ${from.name} to ${to.name} are blocked`);
    return injectFor('one-way-partition', random.between(100, 8_000), network.cut(from.name, to.name));
  };

  /** Separates a minority from the majority. */
  const partition = (): boolean => {
    const names = cluster.nodes.map(({ name }) => name);
    const maxCount = Math.floor((names.length - 1) / 2);
    const count = 1 + random.below(maxCount);
    const from = random.below(names.length);
    const leader = cluster.leader?.name;
    const minority = new Set(Array.from({ length: count }, (_, i) => names[(from + i) % names.length]!));
    if (leader !== undefined && random.chance(400)) minority.add(leader);
    if (minority.size > maxCount) minority.delete([...minority].find((name) => name !== leader)!);
    world.note(`${[...minority].join(' ')} separated from the majority`);
    const undo: (() => void)[] = [];
    for (const one of names) {
      for (const other of names) {
        if (minority.has(one) !== minority.has(other)) undo.push(network.cut(one, other));
      }
    }
    return injectFor('partition', random.between(200, 12_000), () => {
      for (const heal of undo) heal();
    });
  };

  const blockPair = (): boolean => {
    const [one, other] = context.pickPair();
    world.note(`${one.name} and ${other.name} cannot reach each other`);
    const undo = [network.cut(one.name, other.name), network.cut(other.name, one.name)];
    return injectFor('partial-partition', random.between(200, 12_000), () => {
      for (const heal of undo) heal();
    });
  };

  const flap = (): boolean => {
    const { leader } = cluster;
    if (leader === null) return false;
    const others = cluster.nodes.filter((node) => node !== leader);
    const targets = random.chance(500) ? others : [random.pick(others)];
    const everyMs = random.between(25, 400);
    let left = 2 + random.below(10);
    coverage.injected('flap');
    const before = network.brokenConnections;
    const disconnect = (): void => {
      if (context.isEnded || left === 0) return;
      left -= 1;
      for (const other of targets) network.disconnect(leader.name, other.name);
      world.after(everyMs, disconnect);
    };
    disconnect();
    if (network.brokenConnections > before) coverage.effective('flap');
    return true;
  };

  return [
    { kind: 'message-loss', weight: 5, inject: loseFrames },
    { kind: 'message-delay', weight: 4, inject: delayFrames },
    { kind: 'one-way-partition', weight: 4, nodesMin: 2, inject: blockOneWay },
    { kind: 'partition', weight: 5, nodesMin: 3, inject: partition },
    { kind: 'partial-partition', weight: 4, nodesMin: 2, inject: blockPair },
    { kind: 'flap', weight: 4, nodesMin: 2, inject: flap },
  ];
}
