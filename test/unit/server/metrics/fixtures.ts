import { noEvictions } from '../../../../src/cluster/state/jobs/evictions.js';
import { NO_QUOTA } from '../../../../src/cluster/state/quotas/types.js';
import type { QueueView } from '../../../../src/cluster/state/types.js';
import type { MetricsSource, StateReading } from '../../../../src/server/metrics/index.js';
import { readingOf } from '../../../support/queue-readings.js';

export function queueOf(fn: string, more: Partial<QueueView> = {}): QueueView {
  return {
    namespace: 'default',
    function: fn,
    waiting: [1, 2, 3],
    scheduled: 4,
    running: 5,
    succeeded: 0,
    failed: 0,
    cancelled: 0,
    expired: 0,
    unacknowledged: 8,
    oldestWaitingWall: 90_000,
    workers: 6,
    credits: 7,
    inBackoff: 0,
    demand: 11,
    paused: false,
    jobsMax: [0, 0, 0],
    totals: {
      submitted: 10,
      coalesced: 11,
      started: 12,
      succeeded: 13,
      failedAttempts: 14,
      failed: 15,
      retried: 16,
      cancelled: 17,
      expired: 18,
      leasesLost: 19,
      failedEvicted: 20,
    },
    ...more,
  };
}

export function stateOf(): StateReading {
  return {
    counts: {
      jobs: 1,
      liveJobs: 0,
      endedJobs: 12,
      endedBytes: 0,
      keys: 0,
      blobs: 0,
      spareBlobBytes: 0,
      blobBytes: 0,
      waiting: 2,
      running: 3,
      sessions: 4,
      functions: 5,
      dedupeEntries: 6,
      spilledJobs: 600,
      spillLoads: 7,
      payloadBytes: 7,
      schedules: 10,
      groups: { open: 21, closed: 22, succeeded: 23, failed: 24, cancelled: 25 },
      blockedJobs: 26,
      groupsOfParents: 0,
      keptJobs: 27,
      cohorts: 28,
      windows: 29,
      importWindows: 0,
      jobsSkipped: 30,
      jobsNotNeeded: 31,
      jobsSuperseded: 32,
      jobsReplaced: 33,
      firings: { created: 11, coalesced: 12, skipped: 13, missed: 14, overlapped: 15 },
    },
    evictions: noEvictions().map((one, at) => ({ ...one, jobs: 40 + at })),
    schedules: { lateMs: 1_500, zoneVersions: { cluster: ['2025b'], node: ['2025c'] } },
    outages: [{ namespace: 'default', function: 'resize' }],
    local: { sessions: 8, credits: 9, stuckSlots: 2 },
    raft: {
      role: 'leader',
      term: 3,
      leader: 'n1',
      leaderlessMs: 0,
      commit: 100,
      applied: 98,
      lastIndex: 101,
      durableIndex: 101,
    },
    storage: {
      walBytes: 1_000,
      walSegments: 2,
      spillBytes: 4_000,
      snapshot: { bytes: 500, takenWall: 70_000, index: 50 },
      memoryShare: 0.25,
      diskLow: false,
      diskPendingMs: 14_000,
    },
    sickKind: 'disk',
    load: {
      isOverloaded: true,
      share: 0.75,
      waitingCalls: 120,
      throttling: { limitCores: 0.2, periods: 90, throttledPeriods: 30 },
    },
    blobs: { held: 3, bytes: 3_000_000, missing: 1, fetched: 4, failedFetches: 2, uploads: 5 },
    hash: { index: 64, agrees: true, disagreements: 2 },
    lastBackupWall: 0,
    lastFollowWall: 0,
    erasure: { erasedWall: 0, deadlineMs: 86_400_000 },
    voters: { count: 3, lossesTolerated: 1 },
    featureLevel: { cluster: 1, node: 2 },
  };
}

export function sourceOf(
  queues: () => readonly QueueView[] | null,
  state: () => StateReading | null = stateOf,
): MetricsSource {
  return {
    node: 'n1',
    version: '1.2.3',
    clusterName: () => 'a "quoted"\ncluster',
    phase: () => 'ready',
    wallMs: () => 100_000,
    queues: async () => {
      const views = queues();
      return views === null ? null : readingOf(views);
    },
    functionsById: () => (queues() ?? []).map(({ namespace, function: name }) => ({ namespace, name })),
    namespaces: () => [{ name: 'default', quota: { ...NO_QUOTA, jobs: 10 }, used: { ...NO_QUOTA, jobs: 3 } }],
    state,
    peers: () => [
      {
        peer: 'n2',
        connected: true,
        lagEntries: 2,
        clockOffsetMs: -1_500,
        hasLogConflict: true,
        obstacle: { cause: 'transfer', text: '' },
      },
      {
        peer: 'n3',
        connected: false,
        lagEntries: null,
        clockOffsetMs: null,
        hasLogConflict: false,
        obstacle: null,
      },
    ],
    traffic: () => [
      {
        peer: 'n2',
        channel: 'control',
        sentBytes: 1,
        receivedBytes: 2,
        sentFrames: 3,
        receivedFrames: 4,
      },
    ],
    droppedConnections: () => 5,
    refusedFrames: () => 6,
    gearmanConnections: () => 7,
    refusedConnections: () => [{ listener: 'grpc', count: 3 }],
    transit: () => ({
      shares: [{ name: 'sending', usedBytes: 1_000, maxBytes: 8_000 }],
      queues: [{ name: 'sending', waiting: 2, totalMs: 1_500, presentMs: 100 }],
      cuts: 1,
      cutAgoMs: 5_000,
    }),
    tokens: () => [{ name: 'billing', expiresWall: 1_900_000_000_000, lifetimeMs: 90 * 86_400_000 }],
    security: () => ({
      ports: [{ port: 'grpc', plain: 2, handshakes: 40, failedHandshakes: 1, waiting: 5 }],
      expiries: [{ setting: 'tls-cert', wall: 1_900_000_000_000 }],
      mode: 'count',
      refusals: [{ code: 'PERMISSION_DENIED', refused: 4, wouldRefuse: 7 }],
    }),
    limits: () => [
      { name: 'jobsMax', value: 20_000_000, used: 1 },
      { name: 'payloadBytesMax', value: 262_144, used: null },
    ],
  };
}

/** Parses the text format of Prometheus. Throws for lines that do not conform to it. */
export function parse(text: string): {
  readonly samples: ReadonlyMap<string, number>;
  readonly types: ReadonlyMap<string, string>;
  readonly helps: ReadonlyMap<string, string>;
} {
  const samples = new Map<string, number>();
  const types = new Map<string, string>();
  const helps = new Map<string, string>();
  for (const line of text.split('\n')) {
    if (line === '') continue;
    const meta = /^# (HELP|TYPE) ([a-z_][a-z0-9_]*) (.+)$/.exec(line);
    if (meta !== null) {
      const into = meta[1] === 'HELP' ? helps : types;
      if (into.has(meta[2]!)) throw new Error(`duplicate: ${line}`);
      into.set(meta[2]!, meta[3]!);
      continue;
    }
    const sample =
      /^([a-z_][a-z0-9_]*(?:\{(?:[a-z_]+="(?:[^"\\\n]|\\["\\n])*",?)*\})?) ([-+]?(?:\d[\d.e+-]*|Inf|Nan))$/.exec(
        line,
      );
    if (sample === null) throw new Error(`invalid line: ${line}`);
    if (samples.has(sample[1]!)) throw new Error(`duplicate: ${line}`);
    samples.set(sample[1]!, Number(sample[2]!.replace('Inf', 'Infinity')));
  }
  return { samples, types, helps };
}
