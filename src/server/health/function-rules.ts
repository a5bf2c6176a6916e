/**
 * The rules by which `status`, `doctor`, `top` and the dashboard judge a function. Times are wall ms. An optional fact that is absent
 * causes no problem.
 */
import { counted, cut, jobsAre, labelOf, roughly, whole } from '../../shared/base/text/phrases.js';

export interface FunctionFacts {
  readonly namespace: string;
  readonly function: string;
  /** Queued jobs, including the `held` ones. */
  readonly waiting: number;
  readonly held: number;
  /** Held jobs that wait behind a failed job of their key, until an operator retries or deletes that job. */
  readonly blocked?: number;
  readonly running: number;
  /** Time since which the oldest queued job has been waiting; 0: none. */
  readonly oldestAt: number;
  /** Without the drained ones. */
  readonly workers: number;
  readonly drainedWorkers?: number;
  readonly paused: boolean;
  readonly pausedByRestore?: boolean;
  /** Failed attempts, and all ended attempts, in the last minute. */
  readonly failedPerMinute: number;
  readonly attemptsPerMinute: number;
  readonly inBackoff?: number;
  /** Time since which jobs have failed or were replaced without a success in between (`Outages`); 0: no outage. */
  readonly outageSince?: number;
  /** Jobs that a schedule has replaced in this outage. */
  readonly replaced?: number;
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

export interface FunctionProblem {
  readonly kind: keyof typeof FUNCTION_RULES;
  readonly severity: 'error' | 'warning';
  /** One sentence, which begins with the name of the function. */
  readonly text: string;
  readonly action: string;
  /** Size of the problem, for the order within its kind. */
  readonly weight: number;
  readonly since: number;
}

interface Rule {
  /** The sentence after the name of the function. */
  readonly text: (fn: FunctionFacts, now: number) => string;
  readonly action: string;
}

const FAILED_SHARE = 0.2;
const FAILED_PER_MINUTE = 10;
/** A busy function with some errors has short outages by chance. Below a minute, so that it follows `failsOften` without a gap. */
const OUTAGE_MS = 30_000;
/** A shorter time without a worker is normal between two polls, and during the restart of a worker. */
const UNSERVED_MS = 3_000;
/** Within this time, a node acknowledges a failure that it has delivered to a waiting caller. */
export const DELIVERY_MS = 1_500;

/** Shortest time that can count as slow. */
export const SLOW_MS_MIN = 60_000;

/** Time after which waiting or running counts as slow. */
export function slowAfterMs(usualMs: number): number {
  return Math.max(SLOW_MS_MIN, 10 * usualMs);
}

const RUNBOOK = 'docs/operating/troubleshooting-jobs.md';

const FUNCTION_RULES = {
  failing: {
    text: (fn, now) =>
      `is failing: ${evidenceOfFailing(fn, now)}${fn.topError ? ` (${cut(fn.topError, 80)})` : ''}`,
    action: `correct the cause, and look for a broken machine with "gearmesh workers list": ${RUNBOOK}#a-function-is-failing`,
  },
  failed: {
    text: ({ unacknowledged = 0, failures = [] }) => {
      const signature = failures[0]?.signature;
      const others = failures.length > 1 ? `, and ${counted(failures.length - 1, 'other error')}` : '';
      return `has ${counted(unacknowledged, 'failed job')}${signature ? ` (${cut(signature, 80)}${others})` : ''}`;
    },
    action: `retry, acknowledge or delete the jobs of "gearmesh jobs failures": ${RUNBOOK}#jobs-have-failed`,
  },
  paused: {
    text: (fn) => `is paused${fn.pausedByRestore ? ' by a restore' : ''}: ${jobsAre(fn.waiting)} waiting`,
    action: 'run "gearmesh queues resume" when the jobs may start',
  },
  'no-workers': {
    text: (fn) => `has no workers: ${jobsAre(fn.waiting)} waiting`,
    action: `start a worker: ${RUNBOOK}#jobs-wait-and-no-worker-offers-their-function`,
  },
  drained: {
    text: (fn) => `has only drained workers: ${jobsAre(fn.waiting)} waiting`,
    action: 'start another worker, or run "gearmesh workers resume" for a drain of "gearmesh workers list"',
  },
  blocked: {
    text: (fn) => `is blocked: ${jobsAre(fn.blocked ?? 0)} waiting behind a failed job of the same key`,
    action: 'retry or delete the failed job; "gearmesh queues keys" shows its key',
  },
  slow: {
    text: (fn, now) =>
      `is slow: the oldest job has been waiting for ${roughly(now - fn.oldestAt)}${fn.drainedWorkers ? `, with ${counted(fn.drainedWorkers, 'drained worker')}` : ''}`,
    action: `add workers if all are busy: ${RUNBOOK}#jobs-wait-although-there-are-workers`,
  },
} as const satisfies Record<string, Rule>;

export function problemsOfFunction(fn: FunctionFacts, now: number): FunctionProblem[] {
  const found: FunctionProblem[] = [];
  const add = (kind: FunctionProblem['kind'], weight: number, since: number): void => {
    const { text, action }: Rule = FUNCTION_RULES[kind];
    const severity = kind === 'failing' ? 'error' : 'warning';
    found.push({ kind, severity, text: `${labelOf(fn)} ${text(fn, now)}.`, action, weight, since });
  };
  if (isFailing(fn, now)) add('failing', fn.failedPerMinute, fn.failingSince || now);
  if (hasFailedJobs(fn, now)) {
    const { unacknowledged = 0, failedSince = now, failures = [] } = fn;
    add('failed', unacknowledged, Math.min(failedSince, ...failures.map(({ lastWall }) => lastWall)));
  }
  const problem = queueProblem(fn, now);
  if (problem !== null) add(problem.kind, fn.waiting, fn.queueProblemSince || problem.since);
  return found;
}

function evidenceOfFailing(fn: FunctionFacts, now: number): string {
  if (failsOften(fn))
    return `${whole(fn.failedPerMinute)} of ${whole(fn.attemptsPerMinute)} attempts in the last minute`;
  const jobs = fn.replaced
    ? `a schedule has replaced ${counted(fn.replaced, 'unfinished job')}`
    : `${jobsAre(fn.inBackoff ?? 0)} in backoff`;
  return `no job has succeeded for ${roughly(now - fn.outageSince!)}, and ${jobs}`;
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
): {
  readonly kind: 'paused' | 'no-workers' | 'drained' | 'blocked' | 'slow';
  readonly since: number;
} | null {
  if (fn.waiting === 0) return null;
  if (fn.paused) return { kind: 'paused', since: now };
  if (fn.workers === 0 && fn.drainedWorkers && fn.waiting > fn.held) return { kind: 'drained', since: now };
  if (fn.workers === 0 && fn.running === 0 && fn.waiting > fn.held) {
    const since = Math.max(fn.oldestAt, fn.servedAt ?? 0);
    return now - since < UNSERVED_MS ? null : { kind: 'no-workers', since: since || now };
  }
  if ((fn.blocked ?? 0) > 0) return { kind: 'blocked', since: now };
  if (fn.held > 0 || fn.oldestAt === 0 || fn.usualWaitMs === undefined) return null;
  const since = Math.max(fn.oldestAt, fn.heldAt ?? 0) + slowAfterMs(fn.usualWaitMs);
  return since < now ? { kind: 'slow', since } : null;
}
