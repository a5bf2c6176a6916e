import type { SeededRandom } from '../../simulator/random.js';
import { DISK_OPERATIONS, healDisk, type Stall, stallDisk, stalledCalls } from '../../support/disk-stall.js';
import { alternate } from '../../support/starve.js';
import { type Fault, someNode } from './fault.js';
import type { FaultKind } from './kinds.js';

const STALLED_MS = [2_000, 12_000] as const;
const DELAY_MS = [20, 400] as const;
/** Duration of each hang of a flapping disk, and of the time between two hangs. */
const FLAP_MS = [500, 3_000] as const;

/** Picks the affected calls. Half of the stalls affect the syncs, which every load causes. */
function someCalls(random: SeededRandom): Stall {
  if (random.chance(500)) return { operation: 'sync' };
  return random.chance(500)
    ? { operation: random.pick(DISK_OPERATIONS) }
    : { folder: random.pick(['wal', 'snapshots'] as const) };
}

/** Creates a fault that blocks threads of one node in their disk calls. In the sequence `nodes`, the node counts as down. */
function stalling(
  kind: FaultKind,
  sequence: Fault['sequence'],
  choose: (random: SeededRandom) => Stall & { readonly flapMs?: number },
): Fault {
  return {
    kind,
    sequence,
    unavailableReason: (machine) => machine.stalls,
    inject: async (stage, random) => {
      const node = await someNode(stage, random);
      if (stage.stalled.has(node)) return null;
      stage.stalled.add(node);
      if (sequence === 'nodes') stage.markDown(node);
      const stall = choose(random);
      const before = stalledCalls(node.directory);
      const begin = (): void => stallDisk(node.directory, stall);
      let end = (): void => healDisk(node.directory);
      if (stall.flapMs === undefined) begin();
      else end = alternate(begin, stall.flapMs, end, stall.flapMs);
      return {
        description: `${node.name}, ${JSON.stringify(stall)}`,
        lastsMs: random.between(...STALLED_MS),
        heal: async () => {
          end();
          const isEffective = stalledCalls(node.directory) > before;
          stage.stalled.delete(node);
          if (sequence === 'nodes') await stage.ensureReady(node).then(() => stage.markUp(node));
          return isEffective;
        },
      };
    },
  };
}

export const STALLS: readonly Fault[] = [
  stalling('slow-disk', 'beside', (random) => ({
    ...someCalls(random),
    ms: Math.round(random.between(...DELAY_MS)),
  })),
  stalling('hung-disk', 'nodes', someCalls),
  stalling('flapping-disk', 'nodes', (random) => ({
    operation: 'sync',
    flapMs: Math.round(random.between(...FLAP_MS)),
  })),
];
