import { readFile, realpath } from 'node:fs/promises';
import { totalmem } from 'node:os';
import {
  type DiagnoseRequest,
  type DiagnoseResponse,
  FindingStatus,
  NodeReport,
} from '../../../proto/gen/gearmesh/v1/diagnosis.js';
import type { GearmeshNode, NodeObserver } from '../../cluster/node/index.js';
import type { NetworkTransport } from '../../cluster/peer/index.js';
import { SET_ASIDE_PREFIX } from '../../cluster/storage/data-directory.js';
import type { Disk } from '../../cluster/storage/index.js';
import type { Log } from '../../shared/base/log.js';
import { logMessage } from '../../shared/base/log-events.js';
import type { Clock } from '../../shared/base/time/clock.js';
import type { TlsTerminator } from '../../shared/tls/types.js';
import type { Gate } from '../access/types.js';
import { toCluster } from '../api/grpc/services/cluster.js';
import type { ServerConfig } from '../config/index.js';
import type { Problems } from '../dashboard-backend/problems.js';
import { type CheckName, type Finding, findingsOf } from '../health/doctor/finding.js';
import {
  checkClock,
  checkCpu,
  checkFiles,
  checkMemory,
  checkRefusals,
  checkSpace,
  checkSync,
  checkTransit,
  LACKS_CPU,
} from '../health/doctor/machine-checks.js';
import {
  checkCatchUp,
  checkData,
  checkFunctions,
  checkLimits,
  checkPeerList,
  checkPeers,
  checkRestore,
  checkRetention,
  checkWorkers,
} from '../health/doctor/member-checks.js';
import { checkAccess, checkCertificates, checkMounts } from '../health/doctor/security-checks.js';
import { type LimitReading, type MetricsSource, retentionUsed } from '../metrics/index.js';
import type { ConnectionLimiter } from './connection-limiter.js';

/** Time limits of a connection to a peer, of one check, and of the report of another node. Each includes the one before. */
const PROBE_MS = 1_000;
const CHECK_MS = 1_500;
const ASK_MS = 2_500;
const SYNCS_KEPT = 100;

/** Files that the node reads again while it runs. */
const RELOADED = [
  'tls-cert',
  'tls-key',
  'tls-client-ca',
  'tls-peer-ca',
  'tls-peer-cert',
  'tls-peer-key',
  'admin-token-file',
] as const;

/** Keeps the facts for the checks that a node reports only as they occur. */
export class Recent {
  /** Durations of the newest syncs of the log, in no order. */
  readonly syncsMs: number[] = [];
  /** Newest message about the formation of the cluster. */
  formation = 'it has just started';
  #syncs = 0;

  observer(observer: NodeObserver): NodeObserver {
    const synced = (ms: number): void => {
      this.syncsMs[this.#syncs++ % SYNCS_KEPT] = ms;
      observer.synced(ms);
    };
    return { ...observer, synced };
  }

  log(log: Log): Log {
    const at =
      (level: keyof Log): Log['info'] =>
      (event, fields, detail) => {
        if (event.startsWith('formation.'))
          this.formation = logMessage(event, (fields as { reason?: string } | undefined)?.reason ?? detail);
        log[level](event, fields, detail);
      };
    return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  }
}

export interface DiagnosisParts {
  readonly config: ServerConfig;
  readonly node: GearmeshNode;
  readonly transport: NetworkTransport;
  readonly terminator: TlsTerminator;
  readonly gate: Gate;
  readonly connections: ConnectionLimiter;
  readonly source: MetricsSource;
  readonly limits: () => readonly LimitReading[];
  readonly problems: () => Promise<Problems>;
  readonly recent: Recent;
  readonly clock: Clock;
  readonly disk: Disk;
  /** 0: none. */
  readonly memoryLimitBytes: number;
}

/** Lets the node answer the requests of other nodes for its report. Returns the handler of the call Diagnose. */
export function startDiagnosis(
  parts: DiagnosisParts,
): (request: DiagnoseRequest) => Promise<DiagnoseResponse> {
  const { node, transport } = parts;
  // Concurrent calls share one run, so that they open no further connections.
  let running: Promise<NodeReport> | null = null;
  const own = (): Promise<NodeReport> => {
    running ??= report(parts).finally(() => {
      running = null;
    });
    return running;
  };
  node.answerDiagnosis = async () => NodeReport.encode(await own()).finish();
  const ask = async (name: string): Promise<NodeReport[]> => {
    try {
      const answer = await node.requests.request(name, 'diagnosis', null, ASK_MS);
      return answer instanceof Uint8Array ? [{ ...NodeReport.decode(answer), node: name }] : [];
    } catch {
      // The caller notices the missing report.
      return [];
    }
  };
  return async ({ problemsOnly }) =>
    problemsOnly
      ? { reports: [], problems: problemFindings(await parts.problems()) }
      : { reports: (await Promise.all([own(), ...transport.connectedNames.map(ask)])).flat(), problems: [] };
}

function problemFindings({ findings, unlisted }: Problems): Finding[] {
  const listed = findings.map(({ kind, severity, text, action = '' }) => {
    const status = severity === 'error' ? FindingStatus.ERROR : FindingStatus.WARNING;
    return { check: kind, status, node: '', text, action };
  });
  return unlisted === 0 ? listed : [...listed, ...checkFunctions([], unlisted)];
}

async function report(parts: DiagnosisParts): Promise<NodeReport> {
  const { config, node, transport, terminator, gate, connections, source, recent, clock, disk } = parts;
  const { id: name, values } = config;
  const { engine } = node;
  const members = engine?.members.map((member) => member.name);
  const listed = config.peers.map((peer) => peer.name);
  const state = source.state();
  const peers = source.peers();
  const vitals = engine?.sickness.vitals;
  const isBusy = (): boolean => vitals !== undefined && (vitals.load.overload !== '' || !vitals.pace.isCalm);
  const limited = (check: CheckName, run: () => Promise<Finding[]>): Promise<Finding[]> =>
    inTime(clock, run()).catch((error: Error) => [
      findingsOf(check, name).unknown(
        `the check failed: ${error.message}`,
        error instanceof Timeout && isBusy() ? LACKS_CPU : 'check the disk and the CPU load of the machine',
      ),
    ]);
  const slow = await Promise.all([
    limited('peers', async () => checkPeers(name, await transport.checkPeers(members ?? listed, PROBE_MS))),
    limited('disk-space', async () =>
      checkSpace(name, {
        freeBytes: await disk.freeBytes(values['data-dir']),
        reserveBytes: values['disk-reserve-bytes'],
        growthBytes: values['snapshot-log-bytes'] + (state?.storage.snapshot?.bytes ?? 0),
      }),
    ),
    limited('data', async () =>
      checkData(name, {
        setAside: (await disk.list(values['data-dir'])).filter((one) => one.startsWith(SET_ASIDE_PREFIX)),
        waitsBecause: node.phase === 'forming' ? recent.formation : null,
        conflicts: peers.filter((peer) => peer.hasLogConflict).map(({ peer }) => peer),
        missingBlobs: state?.blobs.missing ?? 0,
        erasureObstacle: engine?.status.erasureObstacle,
      }),
    ),
    limited('restore', async () => {
      const queues = await source.queues();
      const rows = Array.from(queues?.changedIn ?? [], (_, row) => row);
      return checkRestore(rows.filter((row) => queues?.view(row).pausedByRestore).length);
    }),
    limited('functions', async () => {
      if (node.phase !== 'ready') return [];
      const { findings, unlisted } = await parts.problems();
      return checkFunctions(
        findings.filter(({ target }) => target !== null),
        unlisted,
      );
    }),
    limited('certificates', async () => {
      const mountInfo = await readFile('/proc/self/mountinfo', 'utf8').catch(() => '');
      return checkMounts(name, await reloadedFiles(config), mountInfo);
    }),
  ]);
  const view = await node.cluster({ consistency: 'eventual', minRevision: 0 }).catch(() => undefined);
  const stuckSlots = (view?.members ?? []).reduce((sum, member) => sum + (member.stuckSlots ?? 0), 0);
  const findings = [
    ...slow.flat(),
    ...checkCatchUp(peers),
    ...checkPeerList(name, listed, members ?? []),
    ...checkClock(
      name,
      peers.flatMap((peer) => peer.clockOffsetMs ?? []),
    ),
    ...(vitals === undefined ? [] : checkCpu(name, vitals.load.overload)),
    ...checkSync(name, recent.syncsMs, isBusy()),
    ...checkFiles(name, connections.usage),
    ...checkRefusals(name, connections.refusals),
    ...checkTransit(name, source.transit()),
    ...checkMemory(name, {
      limitBytes: parts.memoryLimitBytes || totalmem(),
      isLow: node.engine?.memory.isLow,
      residentBytes: process.memoryUsage.rss(),
      jobsBytes: values['jobs-memory-bytes'],
    }),
    ...checkCertificates(name, terminator.certificates(), clock.wallMs()),
    ...checkAccess(name, gate.mode, values.insecure),
    ...(view === undefined
      ? []
      : checkLimits(parts.limits(), state === null ? {} : retentionUsed(state.counts), source.namespaces())),
    ...checkWorkers(stuckSlots, stuckSlots === 0 ? [] : (engine?.stuck.among(() => true).workers ?? [])),
    ...(state === null
      ? []
      : checkRetention(engine?.evictionLog.evictions() ?? state.evictions, source.wallMs())),
  ];
  return { node: name, cluster: view && toCluster(view, name), findings };
}

/** Returns the real paths by setting. Leaves out files that have disappeared, which the node reports when it reads them. */
async function reloadedFiles({ values }: ServerConfig): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  for (const setting of RELOADED) {
    const path = values[setting] === '' ? null : await realpath(values[setting]).catch(() => null);
    if (path !== null) files.set(setting, path);
  }
  return files;
}

class Timeout extends Error {}

function inTime<T>(clock: Clock, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(CHECK_MS, () => reject(new Timeout(`no result within ${CHECK_MS} ms`)));
    work.then(resolve, reject).finally(() => timer.cancel());
  });
}
