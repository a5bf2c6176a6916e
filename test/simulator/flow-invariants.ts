import type { Core, FlowLimit, Held, JobView, KeyView, QueueView } from '../../src/cluster/state/index.js';

const ALL = { pageSize: Number.POSITIVE_INFINITY, after: 0, budget: Number.POSITIVE_INFINITY };

type Report = (isTrue: boolean, what: string) => void;

/**
 * Compares the counts and gates of keys and limits with the records of the jobs, and returns the differences. Call it between
 * entries. It reads all jobs once for each function with keys or limits. A gate may be above a lowered limit, so only the history
 * can show that no start exceeded a limit.
 */
export function flowViolations(core: Core): string[] {
  const found: string[] = [];
  let keysInUse = 0;
  // Gates may be out of date while a sweep runs or timers are due.
  const isSettled = !core.nextDue().hasWork;
  for (const queue of core.queues(null)) {
    if (queue.flow === undefined) continue;
    const report: Report = (isTrue, what) => {
      if (!isTrue) found.push(`${queue.namespace}/${queue.function}: expected that ${what}`);
    };
    const query = { namespace: queue.namespace, function: queue.function, ...ALL };
    const jobs = liveJobs(core, queue);
    const { keys } = core.listKeys(query);
    keysInUse += keys.length;
    checkCounts(queue, jobs, keys, report);
    if (!isSettled) continue;
    checkGates(core, queue, jobs, keys, report);
    checkSessions(core, queue, jobs, report);
  }
  if (isSettled && keysInUse !== core.counts().keys)
    found.push(`${core.counts().keys} keys are counted, but ${keysInUse} are listed`);
  return found;
}

function liveJobs(core: Core, { namespace, function: fn }: QueueView): readonly JobView[] {
  return core.listJobs({
    namespace,
    function: fn,
    ...ALL,
    states: ['scheduled', 'queued', 'running'],
    uniqueKey: '',
  }).jobs;
}

function isLeased(job: JobView): boolean {
  return job.token !== 0;
}

function isWaiting(job: JobView): boolean {
  return job.state === 'queued' && !isLeased(job);
}

function checkCounts(
  { flow }: QueueView,
  jobs: readonly JobView[],
  keys: readonly KeyView[],
  report: Report,
): void {
  report(flow!.keys === keys.length, `${flow!.keys} keys are listed`);
  report(flow!.held === jobs.filter((job) => job.held !== undefined).length, `${flow!.held} jobs are held`);
  const listed = new Set(keys.map(({ key }) => key));
  for (const { key } of jobs) report(key === undefined || listed.has(key), `key ${key} is listed`);
  for (const { key, running, waiting, scheduled } of keys) {
    const own = jobs.filter((job) => job.key === key);
    report(own.filter(isLeased).length === running, `key ${key} has ${running} leases`);
    report(own.filter(isWaiting).length === waiting, `key ${key} has ${waiting} waiting jobs`);
    report(own.length === running + waiting + scheduled, `key ${key} has ${scheduled} scheduled jobs`);
  }
}

function isFull({ runningMax }: FlowLimit, leases: number): boolean {
  return runningMax !== 0 && leases >= runningMax;
}

/** Checks that a full gate is closed, and that each closed gate has its reason. */
function checkGates(
  core: Core,
  queue: QueueView,
  jobs: readonly JobView[],
  keys: readonly KeyView[],
  report: Report,
): void {
  const { all, perKey, ordered, stopAfterFailure, shared } = queue.flow!;
  const sharedLeases = core
    .queues(queue.namespace)
    .filter(({ flow }) => shared !== undefined && flow?.shared?.name === shared.name)
    .flatMap((one) => liveJobs(core, one).filter(isLeased)).length;
  const leases = jobs.filter(isLeased).length;
  const quota = core.inspector.quotaOf(queue.namespace).running;
  const isAtQuota =
    quota !== 0 && liveJobs(core, { ...queue, function: '' }).filter(isLeased).length >= quota;
  for (const job of jobs.filter(isWaiting)) {
    const { held } = job;
    const key = keys.find((one) => one.key === job.key);
    const blocker = core.findJob(queue.namespace, held?.blockedBy ?? '');
    const isAtRate =
      held !== undefined &&
      held.max > 0 &&
      held.used >= held.max &&
      (held.untilWall === 0 || held.untilWall >= core.wall);
    const applies: Record<Held['reason'], boolean> = {
      running: isFull(all, leases),
      rate: held?.reason === 'rate' && isAtRate,
      'key-running': key !== undefined && isFull(key.limit ?? perKey, key.running),
      'key-rate': held?.reason === 'key-rate' && isAtRate,
      'key-paused': key !== undefined && key.pausedUntilWall !== 0 && key.pausedUntilWall >= core.wall,
      'key-order': key !== undefined && ordered && (key.running > 0 || blocker?.state === 'scheduled'),
      'key-failed': stopAfterFailure && blocker?.state === 'failed',
      'shared-running': shared !== undefined && isFull(shared, sharedLeases),
      'shared-rate': held?.reason === 'shared-rate' && isAtRate,
      'shared-cost': held?.reason === 'shared-cost' && held.used > 0 && held.untilWall >= core.wall,
      'shared-paused': shared !== undefined && shared.pausedUntilWall >= core.wall,
      'quota-running': isAtQuota,
    };
    if (held === undefined) report(!Object.values(applies).includes(true), `job ${job.seq} is held`);
    else report(applies[held.reason], `job ${job.seq} is not held by ${held.reason}`);
    if (held?.reason === 'running') report(held.used === leases, `the function has ${held.used} leases`);
  }
}

/** Checks that no session has free credit while a job could start. */
function checkSessions(core: Core, queue: QueueView, jobs: readonly JobView[], report: Report): void {
  const startable = jobs.find((job) => isWaiting(job) && job.held === undefined);
  if (startable === undefined || queue.paused) return;
  for (const session of core.sessions(queue.namespace)) {
    const spec = session.functions.findLast(({ name }) => name === queue.function);
    if (spec === undefined || session.credit === 0) continue;
    const leases = jobs.filter((job) => job.session === session.id).length;
    report(
      spec.concurrency !== 0 && leases >= spec.concurrency,
      `session ${session.id} gets job ${startable.seq}`,
    );
  }
}
