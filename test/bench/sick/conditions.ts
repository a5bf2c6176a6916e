import {
  bothDirections,
  type Direction,
  type Condition as LinkCondition,
  type Network,
} from '../../chaos/links/conditions.js';
import { healDisk, type Stall, stallDisk, stalledCalls } from '../../support/disk-stall.js';
import type { RealNode } from '../../support/real-cluster.js';
import { alternate, isStopped, starve } from '../../support/starve.js';

const SLOW_MS = 300;
/** Size of the thread pool of Node.js. */
const POOL_THREADS = 4;

export const ROLES = ['leader', 'follower'] as const;
export type Role = (typeof ROLES)[number];

export interface ActiveFault {
  /** Returns the observed effect so far; '' while there is none. */
  effect(): Promise<string>;
  end(): void;
}

interface Target {
  readonly node: RealNode;
  /** Names of the other nodes. If one of them leads, it comes first. */
  readonly others: readonly string[];
  /** Null unless the condition has `needsProxies`. */
  readonly network: Network | null;
}

/** One way in which a node is sick. */
export interface Condition {
  readonly inject: (target: Target) => ActiveFault;
  /** `payloads`: each job has a payload file. `ballast`: a second queue grows until the fault has an effect. Default: only small jobs. */
  readonly load?: 'payloads' | 'ballast';
  readonly flags?: readonly string[];
  readonly needsProxies?: boolean;
  /** Shortest duration, if the default is too short. */
  readonly seconds?: number;
}

/** Stalls a disk. The fault has an effect once it has blocked `callsMin` calls. */
export function diskFault(directory: string, stall: Stall, callsMin = 1): ActiveFault {
  const before = stalledCalls(directory);
  stallDisk(directory, stall);
  return {
    effect: async () => counted('blocked calls', stalledCalls(directory) - before, callsMin),
    end: () => healDisk(directory),
  };
}

function counted(what: string, count: number, least = 1): string {
  return count < least ? '' : `${what}: ${count}`;
}

function disk(stall: Stall, callsMin?: number): Condition {
  return { inject: ({ node }) => diskFault(node.directory, stall, callsMin) };
}

function links(
  condition: Partial<LinkCondition>,
  choose: (name: string, others: readonly string[]) => Direction[],
): Condition {
  return {
    needsProxies: true,
    inject: ({ node, others, network }) => ({
      effect: async () => counted('held chunks', await network!.held()),
      end: network!.conditions.add(choose(node.name, others), condition),
    }),
  };
}

/** The conditions that are also measured for RabbitMQ. */
export const COMPARED = {
  'sync-hangs': { operation: 'sync' },
  'write-hangs': { operation: 'write' },
} as const;

/** test/bench/README.md describes the conditions. */
export const CONDITIONS: Readonly<Record<string, Condition>> = {
  'sync-hangs': disk(COMPARED['sync-hangs']),
  'sync-slow': disk({ operation: 'sync', ms: SLOW_MS }),
  'write-hangs': disk(COMPARED['write-hangs']),
  'write-slow': disk({ operation: 'write', ms: SLOW_MS }),
  'read-hangs': { ...disk({ operation: 'read' }), load: 'payloads' },
  'read-slow': { ...disk({ operation: 'read', ms: SLOW_MS }), load: 'payloads' },
  'snapshot-hangs': {
    ...disk({ folder: 'snapshots' }),
    load: 'ballast',
    flags: ['--snapshot-log-bytes', '2MiB'],
  },
  'spill-hangs': { ...disk({ folder: 'spill' }), load: 'ballast', flags: ['--jobs-memory-bytes', '1MiB'] },
  'payloads-hang': { ...disk({ folder: 'blobs', operation: 'sync' }, POOL_THREADS), load: 'payloads' },
  starved: {
    inject: ({ node }) => {
      const { stops, end } = starve(node);
      return { effect: async () => counted('stops', stops()), end };
    },
  },
  frozen: {
    inject: ({ node }) => {
      node.signal('SIGSTOP');
      return { effect: async () => (isStopped(node) ? 'stopped' : ''), end: () => node.signal('SIGCONT') };
    },
  },
  'cut-link': links({ cut: true }, (name, others) => bothDirections([name], others.slice(0, 1))),
  'one-way-link': links({ cut: true }, (from, others) => [{ from, to: others[0]! }]),
  loss: links({ lossPermille: 100 }, (name, others) => bothDirections([name], others)),
  flapping: {
    seconds: 12,
    inject: ({ node: { directory } }) => ({
      effect: async () => counted('blocked calls', stalledCalls(directory)),
      end: alternate(
        () => stallDisk(directory, { operation: 'sync' }),
        2_500,
        () => healDisk(directory),
        2_500,
      ),
    }),
  },
};
