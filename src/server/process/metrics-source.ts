import type { GearmeshNode } from '../../cluster/node/index.js';
import type { NetworkTransport } from '../../cluster/peer/index.js';
import type { Clock } from '../../shared/base/time/clock.js';
import { ICU_ZONE_DATA } from '../../shared/base/time/zone-data.js';
import type { ServerConfig } from '../config/index.js';
import { OPTION_OF_SETTING } from '../config/options.js';
import { canLose } from '../health/restart-check.js';
import type { LimitReading, MetricsSource, PeerReading, StateReading } from '../metrics/index.js';

type CpuReading = Pick<StateReading['load'], 'waitingCalls' | 'throttling'>;

/** Returns the source from which the metrics of a node are read. */
export function metricsSource(
  config: ServerConfig,
  node: GearmeshNode,
  transport: NetworkTransport,
  clock: Clock,
  cpu: () => CpuReading,
  listeners: Pick<MetricsSource, 'gearmanConnections' | 'refusedConnections' | 'transit' | 'security'>,
): MetricsSource {
  return {
    node: config.id,
    version: node.version,
    clusterName: () => node.clusterName,
    phase: () => node.phase,
    wallMs: () => node.wallMs(),
    // Without the queues, the scrape still contains all other metrics.
    queues: () => node.readQueues({ consistency: 'eventual', minRevision: 0 }).catch(() => null),
    functionsById: () => node.booted?.core.inspector.functionsById() ?? [],
    namespaces: () => node.booted?.core.inspector.namespaces() ?? [],
    state: () => state(node, clock, cpu()),
    peers: () => peers(config, node, transport),
    traffic: () => transport.traffic(),
    droppedConnections: () => transport.droppedConnections,
    refusedFrames: () => transport.refusedFrames,
    ...listeners,
    tokens: () =>
      (node.booted?.core.access.tokens.all() ?? []).map(({ name, keys, lifetimeMs }) => ({
        name,
        expiresWall: keys[0]!.expiresWall,
        lifetimeMs,
      })),
    limits: () => limits(config, node, transport),
  };
}

function state(node: GearmeshNode, clock: Clock, cpu: CpuReading): StateReading | null {
  const { engine, booted } = node;
  if (engine === null || booted === null) return null;
  const status = booted.consensus.status();
  const newest = booted.store.newest;
  const { members } = node.knownCluster({ booted, engine });
  const counts = booted.core.counts();
  const { overload, share } = engine.sickness.vitals.load;
  const { missed, overlapped, lateMs } = booted.core.scheduleSummary;
  const versions = new Set(booted.core.scheduleSummary.zones().map((zone) => zone.version));
  return {
    counts: { ...counts, firings: { ...counts.firings, missed, overlapped } },
    evictions: booted.core.evictions,
    outages: booted.core.inspector.outages(),
    schedules: { lateMs, zoneVersions: { cluster: [...versions], node: [ICU_ZONE_DATA.version] } },
    local: {
      sessions: engine.sessions.size,
      credits: engine.sessions.credits,
      stuckSlots: engine.stuck.status.stuckSlots,
    },
    raft: {
      role: status.role,
      term: status.term,
      leader: engine.leaderName,
      leaderlessMs: engine.leaderlessMs,
      commit: status.commit,
      applied: booted.core.appliedIndex,
      lastIndex: status.lastIndex,
      durableIndex: status.durableIndex,
    },
    voters: { count: status.membership.voters.length, lossesTolerated: canLose(members) },
    storage: {
      walBytes: booted.wal.bytes,
      walSegments: booted.wal.segments,
      spillBytes: booted.spill.fileBytes,
      snapshot:
        newest === null
          ? null
          : {
              bytes: newest.bytes,
              takenWall: clock.wallMs() - engine.snapshots.ageSeconds * 1_000,
              index: newest.mark.index,
            },
      memoryShare: engine.memory.ownShare,
      diskLow: engine.status.diskLow,
      diskPendingMs: engine.status.diskPendingMs,
    },
    sickKind: engine.sickness.kind ?? '',
    load: { isOverloaded: overload !== '', share, ...cpu },
    blobs: engine.blobs.statistics,
    featureLevel: { cluster: booted.core.level, node: engine.duties.levels.supports },
    lastBackupWall: booted.core.lastBackupWall,
    erasure: { erasedWall: engine.status.erasedWall, deadlineMs: booted.core.settings.erasureDeadlineMs },
    lastFollowWall: booted.core.lastFollowWall,
    hash: {
      index: engine.hashes.newest.index,
      agrees: engine.hashes.disagreement === null,
      disagreements: engine.hashes.disagreements,
    },
  };
}

function peers(config: ServerConfig, node: GearmeshNode, transport: NetworkTransport): PeerReading[] {
  const { engine, booted } = node;
  const names = engine?.members.map((m) => m.name) ?? config.peers.map((p) => p.name);
  const commit = booted?.consensus.status().commit ?? 0;
  return names
    .filter((name) => name !== config.id)
    .map((name) => {
      const applied = engine?.board.of(name)?.status.applied;
      return {
        peer: name,
        connected: transport.isConnected(name),
        lagEntries: applied === undefined ? null : Math.max(0, commit - applied),
        clockOffsetMs: engine?.board.clocks.offsetMs(name) ?? null,
        hasLogConflict: engine?.hasLogConflict(name) ?? false,
        obstacle: engine?.snapshots.followers.obstacleOf(name) ?? null,
      };
    });
}

/** Returns the current limits of the node and the cluster, named as in the configuration. */
function limits(config: ServerConfig, node: GearmeshNode, transport: NetworkTransport): LimitReading[] {
  const settings = node.settings();
  const counts = node.booted?.core.counts();
  const used: Readonly<Record<string, number | undefined>> = {
    jobsMax: counts?.liveJobs,
    functionsMax: counts?.functions,
    sessionsMax: counts?.sessions,
    dedupeEntriesMax: counts?.dedupeEntries,
    keysMax: counts?.keys,
    groupsMax:
      counts && Object.values(counts.groups).reduce((sum, groups) => sum + groups, -counts.groupsOfParents),
    keptJobsMax: counts?.keptJobs,
    cohortsMax: counts?.cohorts,
    windowsMax: counts ? Math.max(counts.windows - counts.importWindows, counts.importWindows) : undefined,
    schedulesMax: counts?.schedules,
    blobsTotalBytesMax: counts?.blobBytes,
  };
  const replicated = Object.entries(OPTION_OF_SETTING)
    .filter(([, key]) => key.startsWith('limits.') && key !== 'limits.sweep-steps')
    .map(([setting, key]) => ({
      name: key,
      value: settings[setting as keyof typeof OPTION_OF_SETTING],
      used: used[setting] ?? null,
    }));
  const queues = (['control', 'data', 'bulk'] as const).map((channel) => ({
    name: `peer-${channel}-queue-bytes`,
    value: config.values[`peer-${channel}-queue-bytes`],
    used: Math.max(
      0,
      ...(node.engine?.members ?? config.peers).map((p) => transport.queued(p.name, channel)),
    ),
  }));
  const uploads = {
    name: 'blob-uploads-max',
    value: config.values['blob-uploads-max'],
    used: node.engine?.blobs.statistics.uploads ?? null,
  };
  return [...replicated, ...queues, uploads];
}
