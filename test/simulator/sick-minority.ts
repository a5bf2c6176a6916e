import type { SimCluster, SimNode } from './cluster.js';
import type { FaultContext } from './faults/context.js';
import { CONDITION_NAMES, type ConditionName, sicken } from './faults/sick.js';
import { ProgressProbe } from './progress-probe.js';

/** The promise of guarantees.md. */
const PAUSE_MS_MAX = 2_000;
/** Limit for 8 of the last 11 submissions. At a starved node, every second one is quick. */
const DURATION_MS_MAX = 25;
const OBSERVED_MS = 7_000;
/** Longest wait until all nodes are well after the other faults. */
const RECOVERY_MS = 15_000;

export interface Trial {
  /** These conditions last. The callers begin at the first node. */
  readonly sick: ReadonlyMap<SimNode, ConditionName>;
  /** These conditions end after `healedAfterMs`. The promise holds from then on. */
  readonly healed?: ReadonlyMap<SimNode, ConditionName>;
  readonly healedAfterMs?: number;
}

/** The rule `sick-minority`: a healthy majority makes progress in time, whatever the condition of the others. Returns the violations. */
export async function checkProgress(
  cluster: SimCluster,
  { sick, healed, healedAfterMs = 0 }: Trial,
): Promise<string[]> {
  const { world } = cluster;
  const pass = (ms: number): Promise<boolean> => world.run(world.now + ms, () => false);
  const begin = (all: Trial['healed']): (() => void)[] =>
    [...(all ?? [])].map(([node, name]) => sicken(cluster, node, name));
  const probe = new ProgressProbe(cluster, [...sick.keys()][0]!);
  await pass(world.random.between(300, 500));
  const what = [...sick].map(
    ([node, name]) => `${node === cluster.leader ? 'leader ' : ''}${node.name} had ${name}`,
  );
  const [lasting, passing] = [begin(sick), begin(healed)];
  await pass(healedAfterMs);
  for (const end of passing) end();
  // After packet loss, the majority is connected only when TCP has repeated the last lost packet.
  const names = [...(healed?.keys() ?? [])].map(({ name }) => name);
  const arrivals = names.flatMap((from) =>
    names.map((to) => cluster.network.runningTransport(from)?.lastArrivalMs(to) ?? 0),
  );
  const fromMs = Math.max(world.now, ...arrivals);
  await pass(OBSERVED_MS);
  probe.stop();
  for (const end of lasting) end();

  const found: string[] = [];
  for (const [kind, all] of Object.entries(probe.times)) {
    const times = [fromMs, ...all.filter((ms) => ms > fromMs), world.now];
    const pauseMs = Math.round(Math.max(...times.slice(1).map((ms, i) => ms - times[i]!)));
    world.note(`longest pause of ${kind}: ${pauseMs} ms`);
    if (pauseMs > PAUSE_MS_MAX) found.push(`no ${kind} for ${pauseMs} ms`);
  }
  const lastMs = probe.durationsMs.slice(-11).sort((a, b) => a - b)[7] ?? 0;
  if (lastMs > DURATION_MS_MAX) found.push(`submissions still took ${Math.round(lastMs)} ms`);
  return found.map((text) => `${text} while ${what.join(' and ')}`);
}

/** In half of the trials, all nodes fall sick, and only a majority is healed. */
function drawTrial({ nodes, leader, world: { random } }: SimCluster, voters: number): Trial {
  const first = leader !== null && random.chance(600) ? leader : random.pick(nodes);
  const minority = new Set(voters >= 5 ? [first, random.pick(nodes)] : [first]);
  const draw = (all: readonly SimNode[]): Trial['sick'] =>
    new Map(all.map((node) => [node, random.pick(CONDITION_NAMES)]));
  const sick = draw([...minority]);
  if (random.chance(500)) return { sick };
  return {
    sick,
    healed: draw(nodes.filter((node) => !minority.has(node))),
    healedAfterMs: random.between(200, 4_000),
  };
}

/** Makes one trial under the load of a run. Call it once the other faults have ended. */
export async function checkSickMinority(context: FaultContext): Promise<string[]> {
  const { cluster, world, coverage } = context;
  const serves = ({ node }: SimNode): boolean =>
    node?.engine?.status.lags === false && !node.engine.sickness.rejectsCalls && node.diskSpace === 'here';
  const isSettled = (): boolean =>
    context.isHealthy && cluster.leader !== null && cluster.nodes.every(serves);
  const untilMs = world.now + RECOVERY_MS;
  do await world.run(world.now + 1_000, () => false);
  while (!isSettled() && world.now < untilMs);
  if (!isSettled() || !context.hasSpareVoter) return [];
  coverage.reached('sickMinorities');
  return checkProgress(cluster, drawTrial(cluster, context.voters));
}
