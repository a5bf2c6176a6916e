/** Why a job waits, for `gearmesh jobs explain` and for the dashboard. */

import type { Held, JobView, PlaceInLine, QueueView } from '../../cluster/state/types.js';
import { showMs } from '../../shared/base/time/durations.js';

export interface WaitReason {
  readonly code:
    | 'HELD'
    | 'QUEUE_PAUSED'
    | 'NO_WORKER'
    | 'SLOTS_STUCK'
    | 'WORKERS_DRAINED'
    | 'WORKERS_BUSY'
    | 'IN_TURN'
    | 'QUEUE_FULL'
    | 'PLACE'
    | 'OTHER_FUNCTIONS';
  readonly text: string;
}

/** The parts of the texts that depend on where they are read. */
export interface Wording {
  counted(count: number, one: string, many?: string): string;
  /** A time in the future, with its preposition. */
  when(preposition: 'at' | 'until', wall: number): string;
  /** The end of a text, which shows how to remove the cause. */
  readonly advice?: {
    readonly [cause in 'queue-paused' | 'restored' | 'key-paused' | 'shared-paused' | 'key-failed']: string;
  };
}

type Owner = Pick<JobView, 'function' | 'key'>;
/** `other`: the reason of a newer server. */
type Hold = Omit<Held, 'reason'> & { readonly reason: Held['reason'] | 'other' };
type WaitingJob = Owner &
  Pick<JobView, 'state'> & {
    readonly held?: Hold;
    readonly journal?: readonly { kind: string; name: string }[];
  };
/** `jobsMax` is the limit for the priority of the job. */
type Queue = Pick<
  QueueView,
  'paused' | 'pausedByRestore' | 'workers' | 'credits' | 'running' | 'scheduled' | 'unacknowledged'
> &
  Record<'queued' | 'jobsMax', number> & {
    readonly drainedWorkers?: number | undefined;
    readonly stuckSlots?: number | undefined;
    readonly stuckWorkers?: readonly string[] | undefined;
  };
/** `otherJobs`: queued jobs of `otherFunctions` with the same or a higher priority. Absent: unknown. */
type Place = PlaceInLine & { readonly otherJobs?: number | undefined };

/** Returns the reasons why a queued or scheduled job has not started, the most important first. */
export function waitReasons(
  job: WaitingJob,
  queue: Queue | null,
  place: Place | null,
  wording: Wording,
): WaitReason[] {
  const reasons: WaitReason[] = [];
  if (job.held !== undefined) reasons.push({ code: 'HELD', text: heldText(job, job.held, wording) });
  if (queue !== null) reasons.push(...queueReasons(job, queue, wording));
  if (place !== null) reasons.push({ code: 'PLACE', text: placeText(job, place, wording) });
  if (place !== null && place.otherFunctions.length > 0) {
    const text = `the workers of ${job.function} also run ${place.otherFunctions.join(', ')}, whose queued jobs may start first if they are older or have a higher priority`;
    reasons.push({ code: 'OTHER_FUNCTIONS', text });
  }
  return reasons;
}

export function heldText(owner: Owner, held: Hold, { counted, when, advice }: Wording): string {
  const { reason, used, max, perMs, untilWall, blockedBy } = held;
  const own = reason.startsWith('key-') ? `the key "${owner.key}"` : `the function ${owner.function}`;
  const subject = held.sharedLimit ? `the shared limit ${held.sharedLimit}` : own;
  switch (reason) {
    case 'running':
    case 'key-running':
    case 'shared-running':
      return `${subject} has reached its concurrency limit of ${max}: ${counted(used, 'job is', 'jobs are')} running`;
    case 'quota-running':
      return `the namespace has reached its quota of ${counted(max, 'running job')}: ${counted(used, 'job is', 'jobs are')} running`;
    case 'rate':
    case 'key-rate':
    case 'shared-rate':
    case 'shared-cost': {
      const next = untilWall === 0 ? '' : `; the next job can start ${when('at', untilWall)}`;
      if (reason === 'shared-cost')
        return `${subject} has used a cost of ${used} of ${max} per ${showMs(perMs)}${next}`;
      return `${subject} has reached its rate limit of ${counted(max, 'start')} per ${showMs(perMs)}${next}`;
    }
    case 'key-paused':
    case 'shared-paused':
      return `${subject} is paused ${when('until', untilWall)}${advice?.[reason] ?? ''}`;
    case 'key-order':
      return `the jobs of ${subject} run in order, and ${blockedBy === '' ? 'an earlier job' : `job ${blockedBy}`} has not ended`;
    case 'key-failed':
      return `the failed job ${blockedBy} blocks ${subject}; delete that job, or retry it${advice?.[reason] ?? ''}`;
    case 'other':
      return 'a limit holds the job back; a newer version of this command can name it';
  }
}

function* queueReasons(job: WaitingJob, queue: Queue, { counted, advice }: Wording): Generator<WaitReason> {
  const { paused, workers, credits, running, queued, jobsMax, stuckSlots = 0, stuckWorkers = [] } = queue;
  const fn = job.function;
  if (queue.pausedByRestore === true) {
    yield {
      code: 'QUEUE_PAUSED',
      text: `a restore from a backup has paused the queue${advice?.restored ?? ''}`,
    };
  } else if (paused)
    yield { code: 'QUEUE_PAUSED', text: `the queue is paused${advice?.['queue-paused'] ?? ''}` };
  if (stuckSlots > 0) {
    const names = stuckWorkers.length === 0 ? '' : `, beginning with ${stuckWorkers.join(', ')}`;
    const text = `the workers that offer ${fn} have ${counted(stuckSlots, 'stuck slot')}: handlers still run after the end of their attempts; restart these workers${names}`;
    yield { code: 'SLOTS_STUCK', text };
  }
  const { drainedWorkers = 0 } = queue;
  if (drainedWorkers > 0 && credits === 0) {
    const text = `${counted(drainedWorkers, 'worker that offers', 'workers that offer')} ${fn} ${drainedWorkers === 1 ? 'is' : 'are'} drained`;
    yield { code: 'WORKERS_DRAINED', text };
  }
  const step = job.journal?.findLast(({ kind }) => !['signal', 'message', 'cancel'].includes(kind));
  const durable = step ? ` with a durable handler, which must continue after the step "${step.name}"` : '';
  // A worker that leases jobs with single calls is not connected while it works.
  if (workers === 0 && running === 0)
    yield {
      code: 'NO_WORKER',
      text: `no ${drainedWorkers > 0 ? 'other ' : ''}worker offers ${fn}${durable}`,
    };
  else if (credits === 0) {
    const count = workers === 0 ? '' : ` (workers: ${workers})`;
    // Other work takes the slots, so the count of running jobs is not that of the workers.
    const jobs = running === 0 ? `no job of ${fn} is` : counted(running, 'job is', 'jobs are');
    const text = `no worker that offers ${fn} has free capacity${count}; ${jobs} running, ${counted(queued, 'is', 'are')} queued`;
    yield { code: 'WORKERS_BUSY', text };
  } else if (job.state === 'queued' && !paused && job.held === undefined) {
    const text = `the job is waiting for its turn; workers accept jobs of ${fn}, and ${counted(queued, 'job is', 'jobs are')} queued`;
    yield { code: 'IN_TURN', text };
  }
  const live = queued + queue.scheduled + running + queue.unacknowledged;
  if (jobsMax > 0 && live >= jobsMax) {
    const text = `the queue is full (${live} of ${counted(jobsMax, 'job')}): further jobs of this priority are rejected`;
    yield { code: 'QUEUE_FULL', text };
  }
}

function placeText(job: Owner, place: Place, { counted }: Wording): string {
  const { ahead, isExact, otherKeys, otherFunctions, otherJobs } = place;
  const line = job.key ? `the key "${job.key}"` : otherKeys > 0 ? 'the jobs without a key' : job.function;
  const turns = otherKeys === 0 ? '' : `; this line takes turns with ${counted(otherKeys, 'other key')}`;
  const own = `is number ${ahead + 1}${isExact ? '' : ' or later'} in the line of ${line}${turns}`;
  if (otherFunctions.length === 0) return `the job ${own}`;
  const jobs = otherJobs ? `up to ${counted(otherJobs, 'queued job')}` : 'queued jobs';
  return `${jobs} of ${otherFunctions.join(', ')} may start before this job, which ${own}`;
}
