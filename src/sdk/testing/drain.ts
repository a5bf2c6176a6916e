/** Brings the jobs of a node to their end. It only moves times forward, through the public API; the node does the scheduling. */
import { setTimeout as sleep } from 'node:timers/promises';
import { GearmeshError } from '../../shared/model/errors.js';
import type { JobInfo, JobState, QueueInfo } from '../../shared/model/types.js';
import type { Client } from '../client/client.js';

const POLL_MS = 5;
/** Time for which no job can continue before the drain fails, milliseconds. A worker may be about to connect. */
const STUCK_MS = 2_000;
/** Number of unfinished jobs that an error lists. */
const LISTED_MAX = 5;

/** Returns the client of a namespace. */
type Clients = (namespace: string) => Client;

interface Unfinished {
  readonly job: JobInfo;
  readonly queue: QueueInfo;
}

/** Resolves with the queues when none has an unfinished job. */
export async function drain(clients: Clients, timeoutMs: number): Promise<QueueInfo[]> {
  const began = performance.now();
  let movedAt = began;
  for (; ; await sleep(POLL_MS)) {
    const queues = await clients('default').queues.list({ allNamespaces: true });
    const busy = queues.filter((queue) => queue.running + queue.scheduled + queued(queue) > 0);
    if (busy.length === 0) return queues;
    const now = performance.now();
    const isLate = now - began > timeoutMs;
    if (!isLate && busy.some((queue) => queue.running > 0)) {
      movedAt = now;
      continue;
    }
    const jobs: Unfinished[] = [];
    for (const queue of busy)
      for (const job of await jobsOf(clients, queue, ['scheduled', 'queued', 'running']))
        jobs.push({ job, queue });
    if (isLate)
      throw failure('DEADLINE_EXCEEDED', 'TIMED_OUT', `jobs have not ended within ${timeoutMs} ms`, jobs);
    const goesOn = jobs.length === 0 || jobs.some(isAboutToRun) || (await skipWaits(clients, jobs));
    if (goesOn || jobs.some(({ job }) => job.held?.until !== undefined)) movedAt = performance.now();
    else if (now - movedAt > STUCK_MS)
      throw failure('FAILED_PRECONDITION', 'WRONG_STATE', 'jobs cannot end', jobs);
  }
}

export async function jobsOf(
  clients: Clients,
  queue: QueueInfo,
  states: JobState[],
  view?: 'full',
): Promise<JobInfo[]> {
  const jobs: JobInfo[] = [];
  for await (const job of clients(queue.namespace).list({ function: queue.function, states, view }))
    jobs.push(job);
  return jobs;
}

function queued({ waiting }: QueueInfo): number {
  return waiting.high + waiting.normal + waiting.low;
}

function isAboutToRun({ job, queue }: Unfinished): boolean {
  if (job.state !== 'queued') return job.state === 'running';
  return job.held === undefined && queue.workers > 0 && !queue.paused;
}

/** Ends the pauses of keys, and queues the delayed jobs in the order of their times. Returns false if there are none. */
async function skipWaits(clients: Clients, jobs: readonly Unfinished[]): Promise<boolean> {
  const paused = jobs.filter(({ job }) => job.held?.reason === 'key-paused');
  for (const { job } of paused)
    await clients(job.namespace).queues.limitKey(job.function, job.key, { pauseMs: 0 });
  const delayed = jobs.flatMap(({ job }) => (job.dueAt === undefined ? [] : job));
  for (const job of delayed.sort((a, b) => a.dueAt!.getTime() - b.dueAt!.getTime())) {
    await clients(job.namespace)
      .update(job.id, { delayMs: 0, ifRevision: job.revision })
      .catch((error: GearmeshError) => {
        // The job has changed meanwhile.
        if (error.reason !== 'WRONG_STATE' && error.reason !== 'NOT_FOUND') throw error;
      });
  }
  return paused.length + delayed.length > 0;
}

function failure(
  code: GearmeshError['code'],
  reason: string,
  problem: string,
  jobs: readonly Unfinished[],
): GearmeshError {
  const causes = [...new Set(jobs.map((one) => `a job of '${one.job.function}' ${obstacle(one)}`))];
  return new GearmeshError(code, reason, `${problem}: ${causes.slice(0, LISTED_MAX).join('; ')}`);
}

function obstacle({ job, queue }: Unfinished): string {
  if (job.state === 'running') return 'is still running';
  if (job.state === 'scheduled' && job.dueAt === undefined) {
    const group = job.after.find((after) => after.state === 'open')?.groupId;
    return group ? `waits for the group '${group}', which must be closed` : 'waits for another job';
  }
  if (queue.paused) return 'is in a paused queue';
  if (queue.workers === 0) return 'has no worker: call handle and start';
  if (job.held !== undefined) return `is held by the limit '${job.held.reason}'`;
  return `is ${job.state} after ${job.attempt} attempts and ${job.snoozes} snoozes`;
}
