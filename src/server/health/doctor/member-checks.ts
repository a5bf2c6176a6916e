/** Checks of a node as a member of its cluster: its connections, its data, and the limits that it applies. */

import type { PeerCheck } from '../../../cluster/peer/index.js';
import { causeText, type Evictions } from '../../../cluster/state/jobs/evictions.js';
import { counted, roughly, whole } from '../../../shared/base/text/phrases.js';
import type { LimitReading, PeerReading } from '../../metrics/index.js';
import { conflictProblem, isLimitNear, type QuotaFacts, quotaProblems, stuckProblem } from '../rules.js';
import { type Finding, findingsOf, orElse } from './finding.js';

/** Time after the latest eviction for which it is reported. Failed jobs that were lost overnight must still show in the morning. */
const REPORTED_MS = { failed: 24 * 3_600_000, other: 3_600_000 };

export function checkPeers(node: string, peers: readonly PeerCheck[]): Finding[] {
  if (peers.length === 0) return [];
  const { ok, warning, error } = findingsOf('peers', node);
  const problems = peers.flatMap(({ name, address, isConnected, portProblem, dialProblem }) => {
    const peer = `${name} at ${address}`;
    if (isConnected && portProblem === null) return [];
    if (isConnected) {
      return warning(
        `connected to ${peer}, but a new connection fails: ${portProblem}`,
        `check that ${name} is not paused or short of CPU time, and that its name and peer port are reachable from every node`,
      );
    }
    if (portProblem !== null) {
      const action = `start ${name}; if it runs, check the address in --peers, the name service and the firewall`;
      return error(`cannot reach ${peer}: ${portProblem}`, action);
    }
    const why = dialProblem ?? 'it has not connected to this node';
    return error(
      `${peer} responds, but there is no connection: ${why}`,
      'see the events peer.unreachable and peer.refused in the logs of both nodes',
    );
  });
  return orElse(problems, ok(`reaches ${counted(peers.length, 'peer')}`));
}

/** The findings concern the peers. Only the leader has any. */
export function checkCatchUp(peers: readonly Pick<PeerReading, 'peer' | 'obstacle'>[]): Finding[] {
  return peers.flatMap(({ peer, obstacle }) =>
    obstacle === null
      ? []
      : findingsOf('members', peer).error(
          `cannot catch up: ${obstacle.text}`,
          'stop no other node, and follow docs/operating/troubleshooting-nodes.md#a-node-cannot-catch-up',
        ),
  );
}

/** `listed`: the names in `--peers`. */
export function checkPeerList(
  node: string,
  listed: readonly string[],
  members: readonly string[],
): Finding[] {
  if (members.length < 2 || listed.some((name) => name !== node && members.includes(name))) return [];
  return [
    findingsOf('peer-list', node).warning(
      '--peers lists no other member: after the loss of its disk, this node would not find its cluster',
      `list all members in its --peers (${members.join(', ')}), and restart it`,
    ),
  ];
}

export interface DataFacts {
  /** Why the node waits to form or join a cluster; null if it does not. */
  readonly waitsBecause: string | null;
  /** Folders `damaged-…` in the data directory. */
  readonly setAside: readonly string[];
  /** Members that have committed another log than this node. */
  readonly conflicts: readonly string[];
  readonly missingBlobs: number;
  /** Why an erasure cannot continue; '' or absent: none is waiting. */
  readonly erasureObstacle?: string | undefined;
}

export function checkData(node: string, facts: DataFacts): Finding[] {
  const { waitsBecause, setAside, conflicts, missingBlobs, erasureObstacle } = facts;
  const { ok, warning, error } = findingsOf('data', node);
  const problems: Finding[] = [];
  if (conflicts.length > 0) {
    const { text, action } = conflictProblem(node, conflicts);
    problems.push(error(text, action));
  }
  if (waitsBecause !== null) {
    const action = 'see the findings on members and peers; never empty another data directory';
    problems.push(warning(`the node belongs to no cluster: ${waitsBecause}`, action));
  }
  if (setAside.length > 0) {
    problems.push(
      warning(
        `data was set aside in ${setAside.join(', ')}`,
        waitsBecause === null
          ? 'find the cause in the log of the node; delete the folder when all nodes serve'
          : 'keep the folder, and follow docs/operating/recovery.md',
      ),
    );
  }
  if (missingBlobs > 0) {
    problems.push(
      warning(
        `files of payloads or results are missing: ${whole(missingBlobs)}`,
        'if the number does not fall: docs/operating/troubleshooting-jobs.md#payloads-or-results-outside-the-log-are-missing',
      ),
    );
  }
  if (erasureObstacle) {
    const action = 'if this lasts: docs/operating/troubleshooting-access.md#an-erasure-is-overdue';
    problems.push(warning(`deleted jobs are not erased yet, because ${erasureObstacle}`, action));
  }
  return orElse(problems, ok('no fault found'));
}

/** `paused`: number of queues that a restore from a backup has paused. The finding concerns the whole cluster. */
export function checkRestore(paused: number): Finding[] {
  if (paused === 0) return [];
  return [
    findingsOf('restore').warning(
      `${counted(paused, 'function is', 'functions are')} on hold since the restore, and no job of them starts`,
      'cancel the jobs that must not run again, then run "gearmesh queues resume --restored"',
    ),
  ];
}

/**
 * The findings concern the whole cluster. `retained`: usage of the limits on ended jobs, by name.
 * A reached quota is only a warning, because it is no fault of the cluster.
 */
export function checkLimits(
  limits: readonly LimitReading[],
  retained: Readonly<Record<string, number>> = {},
  namespaces: readonly QuotaFacts[] = [],
): Finding[] {
  const { ok, warning, error } = findingsOf('limits');
  const problems = limits.flatMap(({ name, value, used }) => {
    if (used === null || !isLimitNear(name, value, used)) return [];
    // At its limit of ids, the cluster shortens the dedupe window before it rejects jobs.
    const rejects = used >= value && name !== 'limits.dedupe-entries-max';
    return (rejects ? error : warning)(
      `${name}: ${whole(used)} of ${whole(value)} in use`,
      `remove the cause, or raise the limit with "gearmesh cluster settings set ${name}=…"`,
    );
  });
  for (const { text, action } of quotaProblems(namespaces)) problems.push(warning(text, action));
  const full = limits
    .filter(({ name, value }) => isLimitNear(name, value, retained[name] ?? 0))
    .map(({ name, value }) =>
      ok(
        `${name}: ${whole(retained[name]!)} of ${whole(value)} in use, and at this limit ended jobs are evicted`,
      ),
    );
  return [...full, ...orElse(problems, ok(`${full.length > 0 ? 'no other' : 'none'} is nearly reached`))];
}

/**
 * The findings concern the whole cluster. They are warnings, because scripts take an error as a fault of the cluster itself.
 * `unlisted`: number of further functions with problems.
 */
export function checkFunctions(
  problems: readonly { readonly text: string; readonly action?: string }[],
  unlisted: number,
): Finding[] {
  const { ok, warning } = findingsOf('functions');
  const listed = problems.map(({ text, action = '' }) => warning(text.replace(/\.$/, ''), action));
  if (unlisted > 0)
    listed.push(
      warning(
        `${counted(unlisted, 'more function has', 'more functions have')} problems`,
        'see "gearmesh top"',
      ),
    );
  return orElse(listed, ok('no problem found'));
}

/** The finding concerns the whole cluster. `workers` are the names of the workers with stuck slots. */
export function checkWorkers(slots: number, workers: readonly string[]): Finding[] {
  if (workers.length === 0) return [];
  const { text, action } = stuckProblem(slots, workers);
  return [findingsOf('workers').warning(text, action)];
}

/** `functions`: those that have recently lost the most jobs, as far as this node has seen the evictions. */
export function checkRetention(
  evictions: readonly (Evictions & { readonly functions?: readonly string[] })[],
  nowWall: number,
): Finding[] {
  const { ok, warning } = findingsOf('retention');
  const problems = evictions.flatMap(({ cause, isFailed, jobs, lastWall, lastKeptMs, functions = [] }) => {
    const agoMs = Math.max(0, nowWall - lastWall);
    if (jobs === 0 || agoMs > REPORTED_MS[isFailed ? 'failed' : 'other']) return [];
    const raise =
      cause === 'memory'
        ? 'give the nodes more memory'
        : `raise the limit with "gearmesh cluster settings set ${cause}=…"`;
    return warning(
      `${causeText(cause)} has evicted ${counted(jobs, isFailed ? 'failed job' : 'ended job')} in total; ` +
        `the latest ${roughly(agoMs)} ago, ${roughly(lastKeptMs)} after its end` +
        (functions.length === 0 ? '' : `; recently from ${functions.join(', ')}`),
      `${raise}, or ${isFailed ? 'retry or delete failed jobs: "gearmesh jobs failures"' : 'shorten the retention'}`,
    );
  });
  return orElse(problems, ok('no job was evicted recently'));
}
