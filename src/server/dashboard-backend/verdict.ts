import { counted, cut, jobsAre, labelOf, roughly, rounded, whole } from '../../shared/base/text/phrases.js';
import {
  type ClusterFacts,
  expiresSoon,
  headlineOf,
  isLimitNear,
  type NodeFacts,
  problemsOf,
} from '../health/rules.js';
import { type FunctionName, PROBLEM_KINDS, type Problem } from './view-types.js';

/* Adds the problems of functions to those of `src/server/health`. Times are wall ms. An optional fact that is absent causes no problem. */

export interface FunctionFacts extends FunctionName {
  /** Queued jobs, including the `held` ones. */
  readonly waiting: number;
  readonly held: number;
  /** Held jobs that wait behind a failed job of their key, until an operator retries or deletes that job. */
  readonly blocked?: number;
  readonly running: number;
  /** Time since which the oldest queued job has been waiting; 0: none. */
  readonly oldestAt: number;
  readonly workers: number;
  readonly paused: boolean;
  readonly pausedByRestore?: boolean;
  /** Failed attempts, and all ended attempts, in the last minute. */
  readonly failedPerMinute: number;
  readonly attemptsPerMinute: number;
  readonly inBackoff?: number;
  /** Time since which jobs have been in backoff without a success in between (`Outages`); 0: no outage. */
  readonly outageSince?: number;
  /** Most frequent error of the last minute, or else of the outage. */
  readonly topError?: string;
  /** Failed jobs that need attention, and the time since which there have been some. */
  readonly unacknowledged?: number;
  readonly failedSince?: number;
  /** The groups of these jobs, the largest first. */
  readonly failures?: readonly { readonly signature: string; readonly lastWall: number }[];
  /** Usual age of the oldest queued job. */
  readonly usualWaitMs?: number;
  /** Last time at which the function had a worker or a running job, and at which a limit or a pause held jobs back. */
  readonly servedAt?: number;
  readonly heldAt?: number;
  /** Starts of the problems that `isFailing` and `queueProblem` find, if they are known. */
  readonly failingSince?: number;
  readonly queueProblemSince?: number;
}

export interface BoardFacts extends ClusterFacts {
  readonly nodes: readonly (NodeFacts & {
    readonly certificateExpiresAt?: number;
    /** First use of that certificate. */
    readonly certificateSeenAt?: number;
  })[];
  readonly limits?: readonly {
    readonly name: string;
    readonly value: number;
    readonly used: number | null;
  }[];
}

export interface Facts {
  readonly now: number;
  /** Null if the caller may not read the status of the cluster. */
  readonly cluster: BoardFacts | null;
  readonly functions: Iterable<FunctionFacts>;
}

export interface Finding extends Problem {
  /** Identifies the problem across verdicts. */
  readonly key: string;
  /** Size of the problem, for the order within its kind. */
  readonly weight: number;
}

const FAILED_SHARE = 0.2;
const FAILED_PER_MINUTE = 10;
/** A busy function with some errors has short outages by chance. Below a minute, so that it follows `failsOften` without a gap. */
const OUTAGE_MS = 30_000;
/** A shorter time without a worker is normal between two polls, and during the restart of a worker. */
const UNSERVED_MS = 3_000;
/** Within this time, a node acknowledges a failure that it has delivered to a waiting caller. */
const DELIVERY_MS = 1_500;
const LIMIT_SHARE = 0.9;

/** Shortest time that can count as slow. */
export const SLOW_MS_MIN = 60_000;

/** Time after which waiting or running counts as slow. */
export function slowAfterMs(usualMs: number): number {
  return Math.max(SLOW_MS_MIN, 10 * usualMs);
}

/** Returns the problems, the most severe first. A problem that is also in `before`, the previous verdict, keeps its start. */
export function verdict({ now, cluster, functions }: Facts, before: readonly Finding[] = []): Finding[] {
  const starts = new Map(before.map(({ key, since }) => [key, since]));
  const found = cluster === null ? [] : clusterProblems(cluster, now);
  for (const fn of functions) found.push(...functionProblems(fn, now));
  return found.map((one) => ({ ...one, since: starts.get(one.key) ?? one.since })).sort(bySeverity);
}

/** 0 for the most severe kind. */
export function severityRank(kind: Problem['kind']): number {
  return PROBLEM_KINDS.indexOf(kind);
}

export function bySeverity(a: Finding, b: Finding): number {
  return a.kind === b.kind ? b.weight - a.weight : severityRank(a.kind) - severityRank(b.kind);
}

/** The sentence for a cluster without problems. `startMs`: median time to start; null if it is unknown. */
export function healthySentence(jobsPerSecond: number, startMs: number | null): string {
  if (jobsPerSecond === 0) return 'Everything is healthy.';
  const rate = jobsPerSecond >= 10 ? whole(jobsPerSecond) : rounded(jobsPerSecond);
  return `Everything is healthy: ${rate} jobs/s${startMs === null ? '' : `, ${roughly(startMs)} to start`}.`;
}

function clusterProblems(cluster: BoardFacts, now: number): Finding[] {
  const found: Finding[] = [];
  const common = { severity: 'warning', since: now, target: null, weight: 0 } as const;
  for (const problem of problemsOf(cluster)) {
    const { kind, severity, check, node } = problem;
    if (kind === 'change') continue;
    found.push({ ...common, kind, severity, text: headlineOf(problem), key: `${kind} ${check} ${node}` });
  }
  for (const { name, certificateExpiresAt: expiresAt = 0, certificateSeenAt = 0 } of cluster.nodes) {
    if (expiresAt === 0 || !expiresSoon(certificateSeenAt, expiresAt, now)) continue;
    const text = `A certificate of ${name} ${expiresAt <= now ? 'has expired' : `expires in ${roughly(expiresAt - now)}`}.`;
    found.push({ ...common, kind: 'certificate', text, since: 0, key: `certificate ${name}` });
  }
  for (const { name, value, used } of cluster.limits ?? []) {
    if (used === null || !isLimitNear(name, value, used, LIMIT_SHARE)) continue;
    const text = `${Math.floor((100 * used) / value)} % of ${name} is used.`;
    found.push({ ...common, kind: 'limit', text, key: `limit ${name}` });
  }
  return found;
}

function functionProblems(fn: FunctionFacts, now: number): Finding[] {
  const found: Finding[] = [];
  const add = (kind: Problem['kind'], text: string, weight: number, since: number): void => {
    const target = { namespace: fn.namespace, function: fn.function };
    const key = `${kind} ${fn.namespace} ${fn.function}`;
    const severity = kind === 'failing' ? 'error' : 'warning';
    found.push({ kind, severity, text: `${labelOf(fn)} ${text}.`, since, target, key, weight });
  };
  const { failedPerMinute: failed, attemptsPerMinute: attempts, waiting, oldestAt, topError = '' } = fn;
  if (isFailing(fn, now)) {
    const cause = topError === '' ? '' : ` (${cut(topError, 80)})`;
    const evidence = failsOften(fn)
      ? `${whole(failed)} of ${whole(attempts)} attempts in the last minute`
      : `no job has succeeded for ${roughly(now - fn.outageSince!)}, and ${jobsAre(fn.inBackoff ?? 0)} in backoff`;
    add('failing', `is failing: ${evidence}${cause}`, failed, fn.failingSince || now);
  }
  if (hasFailedJobs(fn, now)) {
    const { unacknowledged = 0, failedSince = now, failures = [] } = fn;
    const since = Math.min(failedSince, ...failures.map(({ lastWall }) => lastWall));
    const signature = failures[0]?.signature;
    const others = failures.length > 1 ? `, and ${counted(failures.length - 1, 'other error')}` : '';
    const cause = signature ? ` (${cut(signature, 80)}${others})` : '';
    add('failed', `has ${counted(unacknowledged, 'failed job')}${cause}`, unacknowledged, since);
  }
  const problem = queueProblem(fn, now);
  if (problem === null) return found;
  const texts = {
    paused: `is paused${fn.pausedByRestore ? ' by a restore' : ''}: ${jobsAre(waiting)} waiting`,
    'no-workers': `has no workers: ${jobsAre(waiting)} waiting`,
    blocked: `is blocked: ${jobsAre(fn.blocked ?? 0)} waiting behind a failed job of the same key`,
    slow: `is slow: the oldest job has been waiting for ${roughly(now - oldestAt)}`,
  };
  add(problem.kind, texts[problem.kind], waiting, fn.queueProblemSince || problem.since);
  return found;
}

export function isFailing(fn: FunctionFacts, now: number): boolean {
  return failsOften(fn) || now - (fn.outageSince || now) >= OUTAGE_MS;
}

function failsOften({ failedPerMinute: failed, attemptsPerMinute: attempts }: FunctionFacts): boolean {
  return failed > FAILED_PER_MINUTE && failed > attempts * FAILED_SHARE;
}

export function hasFailedJobs({ unacknowledged = 0, failedSince = 0 }: FunctionFacts, now: number): boolean {
  return unacknowledged > 0 && now - failedSince >= DELIVERY_MS;
}

/** Finds out what is wrong with the waiting jobs of a function. Jobs that a limit holds back wait on purpose. */
export function queueProblem(
  fn: FunctionFacts,
  now: number,
): { readonly kind: 'paused' | 'no-workers' | 'blocked' | 'slow'; readonly since: number } | null {
  if (fn.waiting === 0) return null;
  if (fn.paused) return { kind: 'paused', since: now };
  if (fn.workers === 0 && fn.running === 0 && fn.waiting > fn.held) {
    const since = Math.max(fn.oldestAt, fn.servedAt ?? 0);
    return now - since < UNSERVED_MS ? null : { kind: 'no-workers', since: since || now };
  }
  if ((fn.blocked ?? 0) > 0) return { kind: 'blocked', since: now };
  if (fn.held > 0 || fn.oldestAt === 0 || fn.usualWaitMs === undefined) return null;
  const since = Math.max(fn.oldestAt, fn.heldAt ?? 0) + slowAfterMs(fn.usualWaitMs);
  return since < now ? { kind: 'slow', since } : null;
}
