const MIB = 1024 * 1024;

/** Smallest memory limit with which a node can keep a long queue, take snapshots and restart. With less, it does not start. */
export const MEMORY_MIN_BYTES = 384 * MIB;

/** Division of the memory limit of a node. */
export interface MemoryPlan {
  /** Records, payloads and results of jobs: `jobs-memory-bytes`. */
  readonly jobsBytes: number;
  /** Largest value of that setting with which a backlog leaves room for the rest of the node. */
  readonly jobsBytesMax: number;
  /** Largest old generation of the heap, MiB: `--max-old-space-size`. */
  readonly oldSpaceMiB: number;
  /** Largest semi-space, MiB: `--max-semi-space-size`. The young generation takes up to three of them. */
  readonly semiSpaceMiB: number;
  /** Garbage that may accumulate between two major collections of the heap, bytes. */
  readonly slackBytes: number;
  /** Live objects and buffers together, including the jobs. The rest of the limit is for garbage, code and the allocator. */
  readonly liveBytes: number;
  /** Buffers beyond this size count twice. Without `allocator`, glibc leaves large gaps between those that stay. */
  readonly gaplessBytes: number;
  /** Environment variables for the allocator of glibc; empty if the limit is at least `PLENTY_BYTES`. */
  readonly allocator: Readonly<Record<string, string>>;
}

/** With this semi-space, a server uses about a tenth less CPU per job than with the default of 16 MiB. */
const SEMI_SPACE_MAX_MIB = 64;
const SLACK_MAX_BYTES = 128 * MIB;
/**
 * Environment variables of glibc. By default, glibc gives each thread its own arena, and arenas keep freed memory. Buffers below
 * a size threshold come from the arenas, and glibc raises that threshold while the process runs. A node that has read a long log
 * then holds up to 150 MiB of unused memory. With the fixed threshold set here, freed buffers of 128 KiB and more are returned to
 * the system, at the cost of additional system calls.
 */
const ALLOCATOR = { MALLOC_ARENA_MAX: '2', MALLOC_MMAP_THRESHOLD_: String(128 * 1024) };
/** With a memory limit of at least this many bytes, speed matters more than the unused memory, and `ALLOCATOR` is not applied. */
const PLENTY_BYTES = 2048 * MIB;
/**
 * Memory for code, stacks, connection buffers, the log in memory, and copies made by snapshots. `planMemory` adds a sixteenth of
 * the limit to this amount.
 */
const OTHERS_MIB = 112;
/** Share of `liveBytes` that a backlog and an otherwise empty node may use together, and the live size of that node. */
const BACKLOG_SHARE = 0.8;
const EMPTY_NODE_MIB = 64;

/**
 * Divides a limit of at least `MEMORY_MIN_BYTES`. The old generation may take what remains after the young generation and the other needs of
 * the node (`OTHERS_MIB`). That includes the memory for jobs, of which any part can be on the heap. `liveBytes` bounds their sum.
 */
export function planMemory(limitBytes: number): MemoryPlan {
  const limitMiB = Math.floor(limitBytes / MIB);
  const jobsMiB = Math.floor(limitMiB / 4);
  const semiSpaceMiB = Math.min(SEMI_SPACE_MAX_MIB, 2 ** Math.floor(Math.log2(limitMiB / 32)));
  const othersMiB = OTHERS_MIB + Math.floor(limitMiB / 16);
  const liveMiB = limitMiB - 3 * semiSpaceMiB - 64 - Math.floor(limitMiB / 10);
  const hasGaps = limitBytes >= PLENTY_BYTES;
  const backlogMiB = liveMiB * BACKLOG_SHARE - EMPTY_NODE_MIB;
  return {
    jobsBytes: jobsMiB * MIB,
    jobsBytesMax: Math.floor(hasGaps ? (jobsMiB + backlogMiB) / 2 : backlogMiB) * MIB,
    oldSpaceMiB: limitMiB - 3 * semiSpaceMiB - othersMiB,
    semiSpaceMiB,
    slackBytes: Math.min(SLACK_MAX_BYTES, Math.floor(limitBytes / 16)),
    liveBytes: liveMiB * MIB,
    gaplessBytes: hasGaps ? jobsMiB * MIB : Infinity,
    allocator: hasGaps ? {} : ALLOCATOR,
  };
}

/** Memory of an idle connection to the HTTP port with TLS. A waiting call adds a third. */
const HTTP_CONNECTION_BYTES = 64 * 1024;
/** The limit of the other ports for clients. */
export const CONNECTIONS_MAX = 50_000;

/** Returns the number of connections to the HTTP port that take a third of the memory limit. 0: no limit of memory. */
export function httpConnectionsMax(limitBytes: number): number {
  return Math.min(CONNECTIONS_MAX, Math.floor(limitBytes / 3 / HTTP_CONNECTION_BYTES) || CONNECTIONS_MAX);
}
