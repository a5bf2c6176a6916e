/** Checks of the machine of a node: CPU, disk, clock, open files, connections, bytes in transit and memory. */

import { counted, roughly, roughSize, rounded, whole } from '../../../shared/base/text/phrases.js';
import type { TransitReading } from '../../../shared/base/transit/transit.js';
import { FREE_SPACE, OVERLOADED_NODE, overloadProblem } from '../rules.js';
import { type Finding, findingsOf, orElse } from './finding.js';

/** A disk that needs longer for half of its syncs is too slow for a log. Local SSDs need about 1 ms. */
const SYNC_MS_MAX = 20;
/** As in the alert GearmeshClockWrong. */
const CLOCK_MS_MAX = 1_000;
/** A lower limit of open files leaves room for fewer than 3,000 connections. */
const FILES_MIN = 4_096;
const CONNECTIONS_SHARE = 0.8;
/** As in the alert GearmeshConnectionsRefused. */
const REFUSAL_MINUTES = 10;
/** A burst of large messages causes shorter queues. */
const QUEUE_MS_MAX = 10_000;
const MEMORY_SHARE = 0.9;
const MIB = 2 ** 20;

/** The action for a check that a busy node could not make. */
export const LACKS_CPU = `the node lacks CPU time; correct that first, and repeat the command: ${OVERLOADED_NODE}`;

/** `overload`: the cause; '' if the node is not overloaded. */
export function checkCpu(node: string, overload: string): Finding[] {
  const { ok, warning } = findingsOf('cpu', node);
  if (overload === '') return [ok('not overloaded')];
  const { text, action } = overloadProblem(node, overload);
  return [warning(text, action)];
}

/** `samplesMs`: durations of the newest syncs of the log. If the process `isBusy`, they include its own delays. */
export function checkSync(node: string, samplesMs: readonly number[], isBusy = false): Finding[] {
  if (samplesMs.length === 0) return [];
  const { ok, unknown, warning } = findingsOf('disk-sync', node);
  const median = samplesMs.toSorted((a, b) => a - b)[(samplesMs.length - 1) >> 1]!;
  if (median <= SYNC_MS_MAX) return [ok(`${rounded(median)} ms`)];
  if (isBusy)
    return [unknown('the measured time of a sync includes the delays of the busy process', LACKS_CPU)];
  return [
    warning(
      `a sync of the log takes ${roughly(median)} (median of ${counted(samplesMs.length, 'sync')}), and submissions wait for it`,
      'move --data-dir to a faster disk, or stop other programs that use this disk',
    ),
  ];
}

export interface SpaceFacts {
  readonly freeBytes: number;
  readonly reserveBytes: number;
  /** Space that the log and the next snapshot can take before the node deletes older ones. */
  readonly growthBytes: number;
}

export function checkSpace(node: string, { freeBytes, reserveBytes, growthBytes }: SpaceFacts): Finding[] {
  const { ok, warning, error } = findingsOf('disk-space', node);
  const free = `${roughSize(freeBytes)} free`;
  if (freeBytes < reserveBytes)
    return [error(`${free}, less than disk-reserve-bytes (${roughSize(reserveBytes)})`, FREE_SPACE)];
  const neededBytes = reserveBytes + growthBytes;
  if (freeBytes >= neededBytes) return [ok(free)];
  return [
    warning(
      `${free}; the log, the next snapshot and the reserve can need ${roughSize(neededBytes)}`,
      FREE_SPACE,
    ),
  ];
}

/** `offsetsMs`: the known clocks of the other nodes, minus that of this node. A clock is wrong if most others differ from it. */
export function checkClock(node: string, offsetsMs: readonly number[]): Finding[] {
  if (offsetsMs.length === 0) return [];
  const { ok, warning } = findingsOf('clock', node);
  const far = offsetsMs.filter((ms) => Math.abs(ms) > CLOCK_MS_MAX);
  if (far.length * 2 <= offsetsMs.length) return [ok('agrees with other nodes')];
  const nearest = far.reduce((a, b) => (Math.abs(a) <= Math.abs(b) ? a : b));
  const direction = nearest > 0 ? 'behind' : 'ahead of';
  return [
    warning(
      `the clock is ${roughly(Math.abs(nearest))} ${direction} ${counted(far.length, 'other node')}`,
      'correct the clock, and run NTP on every machine; no restart is needed',
    ),
  ];
}

export interface FileFacts {
  /** Null if the limit of open files is unknown. */
  readonly filesMax: number | null;
  /** Connections of clients, and the number that `filesMax` leaves for them. */
  readonly connections: number;
  readonly connectionsMax: number;
  /** The part of `connections` without a running call. They yield to new connections. */
  readonly idle: number;
}

export function checkFiles(
  node: string,
  { filesMax, connections, idle, connectionsMax }: FileFacts,
): Finding[] {
  const { ok, unknown, warning } = findingsOf('open-files', node);
  if (filesMax === null)
    return [unknown('the system has no /proc', `check that "ulimit -Hn" is at least ${FILES_MIN}`)];
  if (filesMax >= FILES_MIN && connections - idle <= connectionsMax * CONNECTIONS_SHARE)
    return [ok(`limit ${whole(filesMax)}`)];
  return [
    warning(
      `the limit of ${whole(filesMax)} open files allows ${whole(connectionsMax)} connections, and ${counted(connections, 'is', 'are')} open`,
      'raise the hard limit ("ulimit -Hn", LimitNOFILE of systemd), and restart the node',
    ),
  ];
}

/** The newest connection that a port has refused. */
export interface Refusal {
  readonly listener: string;
  readonly agoMs: number;
  /** Number of connections that the port could have at that time. */
  readonly limit: number;
  readonly cause: string;
  readonly remedy: string;
}

export function checkRefusals(node: string, refusals: readonly Refusal[]): Finding[] {
  const { ok, warning } = findingsOf('connections', node);
  const problems = refusals
    .filter(({ agoMs }) => agoMs <= REFUSAL_MINUTES * 60_000)
    .map(({ listener, agoMs, limit, cause, remedy }) =>
      warning(
        `the ${listener} port refused connections at its limit of ${whole(limit)}, most recently ${roughly(agoMs)} ago: ${cause}`,
        remedy,
      ),
    );
  return orElse(problems, ok(`none refused in the last ${REFUSAL_MINUTES} minutes`));
}

export function checkTransit(node: string, { shares, queues, cuts, cutAgoMs }: TransitReading): Finding[] {
  const { ok, warning } = findingsOf('transit', node);
  const page = 'docs/operating/sizes.md#bytes-in-transit';
  const problems = queues
    .filter(({ presentMs }) => presentMs >= QUEUE_MS_MAX)
    .map(({ name, waiting, presentMs }) =>
      warning(
        `large messages have waited for room for ${name} for ${roughly(presentMs)}, at present on ${counted(waiting, 'call or connection', 'calls or connections')}`,
        `look for ${name === 'sending' ? 'slow clients' : 'a slow disk'}, spread the clients over the nodes, or add memory: ${page}`,
      ),
    );
  if (cutAgoMs <= REFUSAL_MINUTES * 60_000) {
    const text = `the node has disconnected ${counted(cuts, 'stalled client')} to make room, most recently ${roughly(cutAgoMs)} ago`;
    problems.push(
      warning(text, `find them by the log event process.client_disconnected, or add memory: ${page}`),
    );
  }
  const use = shares
    .slice(0, 3)
    .map(({ name, usedBytes, maxBytes }) => `${name} ${whole(usedBytes / MIB)} of ${roughSize(maxBytes)}`);
  return orElse(problems, ok(use.join(', ')));
}

export interface MemoryFacts {
  readonly isLow?: boolean | undefined;
  /** Memory limit of the node, or else the memory of the machine. */
  readonly limitBytes: number;
  readonly residentBytes: number;
  /** The setting `jobs-memory-bytes`. */
  readonly jobsBytes: number;
}

export function checkMemory(
  node: string,
  { limitBytes, residentBytes, jobsBytes, isLow }: MemoryFacts,
): Finding[] {
  const { ok, warning, error } = findingsOf('memory', node);
  const use = `${roughSize(residentBytes)} of ${roughSize(limitBytes)}`;
  const action = 'give the node more memory, or lower jobs-memory-bytes: docs/operating/sizes.md#memory';
  const problems: Finding[] = [];
  if (isLow)
    problems.push(
      error(
        'the node rejects new work for lack of memory',
        'delete work, or add memory: docs/operating/troubleshooting-resources.md#memory-is-full',
      ),
    );
  if (residentBytes > limitBytes * MEMORY_SHARE) problems.push(warning(`the process uses ${use}`, action));
  if (jobsBytes > limitBytes / 2) {
    const text = `jobs-memory-bytes is ${roughSize(jobsBytes)}, more than half of the memory of ${roughSize(limitBytes)}`;
    problems.push(warning(`${text}: a long queue can exhaust it`, action));
  }
  return orElse(problems, ok(use));
}
