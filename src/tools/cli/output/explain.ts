import type { JobInfo, QueueInfo } from '../../../sdk/client/index.js';
import { awaitedSteps, entryText } from '../../../server/dashboard-backend/journal-text.js';
import { type WaitReason, type Wording, waitReasons } from '../../../server/dashboard-backend/waiting.js';
import { childRetries, parentCheck } from './children.js';
import { endByRule } from './condition-text.js';
import type { Formats } from './formats.js';
import { counted } from './plural.js';

/** A reason why a job is waiting, or a fact about its state. */
export interface Reason {
  /** Stable code for scripts. */
  readonly code:
    | WaitReason['code']
    | 'NO_LEADER'
    | 'NOT_DUE'
    | 'BACKOFF'
    | 'SNOOZED'
    | 'STEP'
    | 'START_DEADLINE'
    | 'RUNNING'
    | 'CANCEL_REQUESTED'
    | 'ENDED'
    | 'FAILED_ON'
    | 'UNIQUE_KEY'
    | 'SCHEDULE'
    | 'AFTER_JOB'
    | 'AFTER_GROUP'
    | 'AFTER_SAME_KEY'
    | 'CONDITION_UNMET'
    | 'GROUP';
  readonly text: string;
}

/**
 * Returns the reasons why a job has not ended, or how it ended; the most important first. `conditions`: from `conditionReasons`.
 * `rivals`: the queues of all `place.otherFunctions`, or none.
 */
export function explainJob(
  job: JobInfo,
  queue: QueueInfo | null,
  formats: Formats,
  conditions: readonly Reason[] = [],
  rivals: readonly QueueInfo[] = [],
): Reason[] {
  const { time, command } = formats;
  const reasons = [...ownReasons(job, formats), ...conditions, ...whereFailed(job, formats)];
  const isWaiting = job.state === 'queued' || job.state === 'scheduled';
  if (isWaiting) reasons.push(...whyWaiting(job, queue, rivals, formats));
  if (isWaiting && job.startDeadline !== undefined && job.attempt === 0) {
    const text = `the job expires if no attempt has started by ${time(job.startDeadline)}`;
    reasons.push({ code: 'START_DEADLINE', text });
  }
  if ((isWaiting || job.state === 'running') && job.uniqueKey !== '') {
    const text = `the job has the unique key "${job.uniqueKey}": further submissions of ${job.function} with this key join, replace or follow it, as their options say`;
    reasons.push({ code: 'UNIQUE_KEY', text });
  }
  if (job.groupId) {
    const text = `the job is a member of group ${job.groupId}: ${command({ name: 'groups get', args: [job.groupId] })}`;
    reasons.push({ code: 'GROUP', text });
  }
  if (job.nominalAt !== undefined) {
    reasons.push({
      code: 'SCHEDULE',
      text: `schedule ${job.scheduleId} submitted the job for ${time(job.nominalAt)}`,
    });
  }
  return reasons;
}

function whyWaiting(
  job: JobInfo,
  queue: QueueInfo | null,
  rivals: readonly QueueInfo[],
  { time, command }: Formats,
): WaitReason[] {
  const { held, place, priority } = job;
  const otherJobs = rivals.reduce(
    (sum, { waiting }) =>
      sum +
      waiting.high +
      (priority === 'high' ? 0 : waiting.normal) +
      (priority === 'low' ? waiting.low : 0),
    0,
  );
  const queued = queue === null ? 0 : queue.waiting.high + queue.waiting.normal + queue.waiting.low;
  return waitReasons(
    { ...job, held: held && { ...held, untilWall: held.until?.getTime() ?? 0 } },
    queue && { ...queue, queued, jobsMax: queue.jobsMax[job.priority] },
    place === undefined ? null : { otherFunctions: [], ...place, isExact: place.exact, otherJobs },
    {
      counted,
      when: (preposition, wall) => `${preposition} ${time(new Date(wall))}`,
      advice: adviceFor(job, command),
    },
  );
}

function adviceFor({ function: fn, key, held }: JobInfo, command: Formats['command']): Wording['advice'] {
  return {
    'queue-paused': `; to resume it: ${command({ name: 'queues resume', args: [fn] })}`,
    restored: `; to resume all such queues: ${command({ name: 'queues resume', flags: { restored: true } })}`,
    'key-paused': `; to end the pause: ${command({ name: 'queues key', args: [fn, key], flags: { resume: true } })}`,
    'shared-paused': `; to end the pause: ${command({ name: 'limits set', args: [held?.sharedLimit ?? ''], flags: { resume: true } })}`,
    'key-failed': `: ${command({ name: 'jobs retry', args: [held?.blockedBy ?? ''] })}`,
  };
}

/** True if a worker has refused the job, because its earlier handlers still run. The SDKs log that reason before a snooze. */
export function isHanging(job: JobInfo): boolean {
  return isSnoozed(job) && job.log.endsWith('so it starts no further one\n');
}

/** True if the latest start of a scheduled job ended with a snooze. Such a start is not among the attempts. */
function isSnoozed({ snoozes, attempt, attempts, startedAt }: JobInfo): boolean {
  const last = attempts.at(-1);
  return (
    snoozes > 0 && (last === undefined ? attempt === 0 : last.startedAt?.getTime() !== startedAt?.getTime())
  );
}

function whereFailed(job: JobInfo, { command }: Formats): Reason[] {
  const last = job.attempts.findLast(({ number }) => number > 0);
  if (last?.error === undefined || job.state === 'cancelled' || job.state === 'expired') return [];
  const get = command({ name: 'jobs get', args: [job.id] });
  const text = `attempt ${last.number} failed on worker ${last.worker} (leased through ${last.node}) with ${last.error.code}; for its stack and log: ${get}`;
  return [{ code: 'FAILED_ON', text }];
}

function ownReasons(job: JobInfo, { time, command }: Formats): Reason[] {
  const { state, attempt, attempts, cancelReason } = job;
  const last = attempts.at(-1);
  const cause = causeOf(job).trim().split('\n')[0];
  const why = cause === '' ? '' : `: ${cause}`;
  switch (state) {
    case 'queued':
      return [];
    case 'scheduled': {
      const steps = awaitedSteps(job).map((step): Reason => {
        const [name] = step.signals;
        const send = name
          ? `; to send it: ${command({ name: step.kind === 'receive' ? 'jobs send' : 'jobs signal', args: [job.id, name] })}`
          : '';
        const see = step.groupId && `: ${command({ name: 'groups get', args: [step.groupId] })}`;
        return {
          code: 'STEP',
          text: `the step "${step.name}" ${entryText(step, `until ${time(step.dueAt)}`)}${send}${see}`,
        };
      });
      if (steps.length > 0) return steps;
      // A job that waits for its conditions has no time yet.
      if (job.dueAt === undefined && job.after.length > 0) return [];
      const advice = isHanging(job)
        ? `it may hang again after a restart of the worker; to prevent that: ${command({ name: 'jobs cancel', args: [job.id] })}`
        : `to run it now: ${command({ name: 'jobs update', args: [job.id], flags: { now: true } })}`;
      const due = `${time(job.dueAt)}; ${advice}`;
      if (isSnoozed(job)) {
        const line = job.log.trim().split('\n').at(-1);
        const logged = line ? ` and last logged: ${line}` : '';
        const text = `a worker snoozed the job (${counted(job.snoozes, 'snooze')} so far)${logged}; it is due at ${due}`;
        return [{ code: 'SNOOZED', text }];
      }
      if (attempt === 0) return [{ code: 'NOT_DUE', text: `the job is scheduled for ${due}` }];
      if (job.retry.atMostOnce) {
        const text = `attempt ${attempt} failed${why}; the job has become at most once since, so it will fail instead of starting again`;
        return [{ code: 'BACKOFF', text }];
      }
      const { maxAttempts = 0 } = job.retry;
      // The limit was lowered during the backoff.
      const [limit, next] = attempt < maxAttempts ? [` of ${maxAttempts}`, 'next'] : ['', 'last'];
      const text = `attempt ${attempt}${limit} failed${why}; the ${next} attempt is due at ${due}`;
      return [{ code: 'BACKOFF', text }];
    }
    case 'running': {
      const where = last === undefined ? '' : ` on worker ${last.worker} (leased through ${last.node})`;
      const end =
        job.leaseEndsAt === undefined
          ? ''
          : `; its lease now ends at ${time(job.leaseEndsAt)}, and a lost worker can keep the job until then`;
      const text = `attempt ${attempt} has been running${where} since ${time(job.startedAt)}${end}`;
      const cancel = `the worker was asked to stop${cancelReason === '' ? '' : `: ${cancelReason}`}`;
      return [
        { code: 'RUNNING', text },
        ...(job.cancelRequested ? [{ code: 'CANCEL_REQUESTED' as const, text: cancel }] : []),
      ];
    }
    default: {
      const end = endByRule(state, job.error?.code);
      // The retry of such a job is refused, or would repeat outdated work.
      if (end !== undefined)
        return [{ code: 'ENDED', text: `the job was ${end} at ${time(job.finishedAt)}${why}` }];
      const again =
        state === 'succeeded'
          ? ''
          : `${beforeRetry(job, command)}${job.retry.atMostOnce && job.attempt > 0 ? '; it must not start twice, so check its effects first' : ''}; to queue it again: ${command({ name: 'jobs retry', args: [job.id] })}`;
      return [{ code: 'ENDED', text: `the job ${VERBS[state]} at ${time(job.finishedAt)}${why}${again}` }];
    }
  }
}

function beforeRetry(job: JobInfo, command: Formats['command']): string {
  return [
    ...childRetries(job, command).map((line) => `retry its children: ${line}`),
    parentCheck(job, command),
  ]
    .map((text) => text && `; first ${text}`)
    .join('');
}

/**
 * Returns the cause of a job's backoff or end; '' if there is none. A job that is cancelled or expires while it waits keeps the
 * error of its last failed attempt, although that error did not end the job.
 */
function causeOf({ state, error, cancelReason }: JobInfo): string {
  if (state === 'cancelled') return cancelReason;
  if (error === undefined || (state === 'expired' && error.code !== 'EXPIRED')) return '';
  return `${error.code} ${error.message}`;
}

const VERBS = {
  succeeded: 'succeeded',
  failed: 'failed',
  cancelled: 'was cancelled',
  expired: 'expired',
} as const;
