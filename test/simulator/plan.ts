import { SeededRandom } from './random.js';

/**
 * Faults of nodes. Duplicated frames are not among them: a connection is ordered and either delivers or loses a frame, as
 * with TCP. A frame arrives twice only if the product sends it again. That happens whenever a connection breaks with frames in
 * flight (`flap`, partitions) or frames are lost (`message-loss`).
 */
const CLUSTER_FAULTS = [
  /** A process is killed at a random event, possibly during a write. Written data survives. */
  'crash',
  /** A process is stopped gracefully and started again. */
  'stop',
  /** A machine loses power. Any unsynced sectors may be lost. */
  'power-loss',
  /** All machines lose power at the same moment. */
  'power-loss-all',
  /** Like `power-loss`, but the last write may also end within a sector. */
  'torn-write',
  /** One bit of synced data on one disk is flipped. */
  'bit-flip',
  /** Syncs of a disk fail. */
  'sync-fails',
  'disk-full',
  'slow-disk',
  /** The wall clock of a machine is moved forward or back. */
  'clock-jump',
  /** A process is paused with its sockets open. When it resumes, all its timers are late. */
  'pause',
  'message-loss',
  /** Frames are delayed, and those of different channels overtake each other. */
  'message-delay',
  'one-way-partition',
  /** A minority is separated from the majority. */
  'partition',
  /** Two nodes cannot reach each other. A third reaches both. */
  'partial-partition',
  /** The leader's connections break and come back, several times in a row. */
  'flap',
  /** A node is stopped and returns with an empty disk through `replaceNode`. The leader may change meanwhile. */
  'membership',
  /** Leadership is transferred to another node. */
  'transfer',
  /** A node takes a snapshot, sometimes while another node lags behind. */
  'snapshot',
  /** A disk is lost with all its data. Its node is replaced later. */
  'wipe',
  /** A leader loses all its connections at once, so that another node takes over while clients still call the old leader. */
  'deposed-leader',
  /** The leader is cut off while some followers lack its latest entries. These followers must not win the election. */
  'laggard',
  /** A majority has entries of an earlier term when the leader dies, and a node without those entries takes over. */
  'old-entries',
  /** A node is down for some time, and the leader changes before the old leader has detected the death. */
  'silent-node',
  /** A node is stopped and returns with another version of the program, which supports other feature levels. */
  'upgrade',
] as const;

/** Faults of credentials. A run has access control if its plan has one of them. */
export const ACCESS_FAULTS = [
  /** The token of a client or worker is revoked. */
  'revoke',
  /** A token loses one of its grants. */
  'ungrant',
  /** A token gets a new key. The old key ends at once or after an overlap. */
  'rotate',
  /** A client or worker uses a key beyond its lifetime. */
  'expire',
  /** A second administrator loses its role while it changes access through a node that is cut off. */
  'revoked-administrator',
] as const;
export type AccessFaultKind = (typeof ACCESS_FAULTS)[number];

/** A disk is replaced by an older copy of itself. The plan draws it last, so that the other choices of a seed do not depend on it. */
const OLD_DISK = 'old-disk';

/** Members are added, promoted, removed and moved. The plan draws it after `OLD_DISK`, for the same reason. */
const RESIZE = 'resize';

/** A node hangs or crawls: see `CONDITIONS`. The plan draws it after the loads. */
const SICK = 'sick';

/** Frames reach a leader only after its successor has accepted a job. The plan draws it last. */
const LATE_FRAMES = 'late-frames';

/** Faults of the last phase of a run, in which the load continues and links and disks have a finite throughput. Each seed has all. */
const LIVENESS_FAULTS = [
  /** Files of one disk are shortened, emptied, deleted, or replaced by those of another node. */
  'damaged-file',
  /** A minority misses a backlog that takes seconds to transfer. Some of its nodes return, and others stay away or sick. */
  'far-behind',
  /** An old copy of a disk forms a majority with nodes that lag. Then the intact nodes return. */
  'conflicting-log',
] as const;

export const FAULT_KINDS = [
  ...CLUSTER_FAULTS,
  OLD_DISK,
  RESIZE,
  SICK,
  LATE_FRAMES,
  ...LIVENESS_FAULTS,
  ...ACCESS_FAULTS,
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** Additions to the basic load. With any of them, most jobs have keys. */
export const LOADS = [
  /** Concurrency limits of functions and keys. */
  'limits',
  /** Rate limits of functions and keys. */
  'rates',
  /** Ordered keys, some of which stop after a failure. */
  'order',
  /** Few and slow workers, for which the keys compete. */
  'turns',
  /** Schedules with cron expressions and time zones. */
  'cron',
  /** Checkpoints, logs, stacks, snoozes, updates of jobs, acknowledgements and defaults of functions. */
  'repair',
  /** Versions of a set of schedules, each applied by several instances. */
  'sets',
  /** Debounce, windows, groups with callbacks, and workflows, in a namespace of their own. */
  'relations',
  /** Bursts of short jobs for workers with one or two slots, so that jobs are reserved ahead. The plan draws it last. */
  'ahead',
  /** A shared limit, with costs, corrections and pauses. It is in the loads of every other seed. */
  'shared',
  /** Durable steps and signals, in a namespace of their own. It is in the loads of the remaining seeds. */
  'steps',
  /** Jobs wait in their nodes for room. It is in the loads of every third seed. */
  'room',
  /** Erasures, and jobs with markers. It is in the loads of every fifth seed, whose other users upload no blobs. */
  'erasure',
  /** Quotas that change under load, in a namespace of their own. It is in the loads of two of seven seeds. */
  'quotas',
  /** Workers and hosts break, and are drained and resumed. It is in the loads of two of eleven seeds. */
  'drains',
] as const;
export type Load = (typeof LOADS)[number];

/** Parameters of one simulated run. Plain data, which can be printed, reduced and run again. */
export interface SimPlan {
  readonly seed: number;
  /** Number of founders. */
  readonly nodes: number;
  /** Duration of load with faults, in virtual milliseconds. */
  readonly chaosMs: number;
  /** Minimum number of calls by clients and workers before the run ends. */
  readonly operations: number;
  readonly clients: number;
  readonly workers: number;
  readonly faults: readonly FaultKind[];
  readonly loads: readonly Load[];
  /** Feature level of the newest program. A recorded run needs the level at which it was recorded. Absent: the highest. */
  readonly level?: number;
  /** Sizes of the log that a planted bug needs, in bytes. Absent: the seed determines them. */
  readonly log?: { readonly keepLogBytes: number; readonly logMemoryBytes: number };
}

const LOAD_PERMILLE: Partial<Record<Load, number>> = { turns: 300, repair: 800, sets: 400, relations: 700 };
const CHAOS_MS = 60_000;
const OPERATIONS = 2_000;

/** Derives the plan of a seed. The result must never change: recorded seeds depend on it. */
export function planOf(seed: number): SimPlan {
  const random = new SeededRandom(seed);
  const nodes = random.below(3) === 0 ? 5 : 3;
  // Some runs have a few kinds of faults, which strike often and together. Others have all kinds.
  const share = random.pick([250, 400, 600, 1_000]);
  const faults: FaultKind[] = CLUSTER_FAULTS.filter(() => random.chance(share));
  if (faults.length === 0) faults.push('crash');
  const clients = random.pick([3, 4, 6]);
  const workers = random.pick([3, 5, 8]);
  if (random.chance(700)) faults.push(...ACCESS_FAULTS);
  const loads: Load[] = random.chance(700)
    ? LOADS.filter(
        (load) => LOADS.indexOf(load) < LOADS.indexOf('ahead') && random.chance(LOAD_PERMILLE[load] ?? 600),
      )
    : [];
  if (random.chance(share)) faults.push(OLD_DISK);
  if (random.chance(Math.min(share, 500))) faults.push(RESIZE);
  if (loads.length > 0 && random.chance(700)) loads.push('ahead');
  if (loads.length > 0) loads.push(seed % 2 === 0 ? 'shared' : 'steps');
  if (loads.length > 0 && seed % 3 === 0) loads.push('room');
  if (loads.length > 0 && seed % 5 === 1) loads.push('erasure');
  if (loads.length > 0 && seed % 7 >= 5) loads.push('quotas');
  if (loads.length > 0 && seed % 11 >= 9) loads.push('drains');
  if (random.chance(share)) faults.push(SICK);
  if (random.chance(share)) faults.push(LATE_FRAMES);
  faults.push(...LIVENESS_FAULTS);
  return {
    seed,
    nodes,
    chaosMs: CHAOS_MS,
    operations: OPERATIONS,
    clients,
    workers,
    faults,
    loads,
  };
}

export function withoutAccess(plan: SimPlan): SimPlan {
  return { ...plan, faults: plan.faults.filter((kind) => !ACCESS_FAULTS.some((one) => one === kind)) };
}
