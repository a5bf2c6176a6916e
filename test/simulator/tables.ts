import type { Submission } from '../../src/cluster/state/encoding/bodies.js';
import { hasContent, writeMeta } from '../../src/cluster/state/encoding/bodies.js';
import type { Core } from '../../src/cluster/state/interface.js';
import type { JobState, JobView, QueueView } from '../../src/cluster/state/types.js';
import { ByteWriter } from '../../src/shared/base/bytes.js';
import { flowViolations } from './flow-invariants.js';
import { failureViolations } from './repair-invariants.js';

/** Receives the name of a violated rule and a description. */
export type Report = (rule: string, text: string) => void;

/**
 * `Limits` compares counts with their limits only if at most this many entries were applied since its last check. With more
 * entries, a limit may have been raised and lowered again in between.
 */
const ENTRIES_AT_ONCE = 4;
/** Upper bound of the jobs that `ENTRIES_AT_ONCE` entries add. Queues that are further from their limit are not read. */
const NEW_JOBS_MAX = 100_000;

/**
 * Checks that no two jobs share a lease, that each unique key has at most one unfinished job and its follower, and that the tables of
 * jobs, leases, sessions, keys and failures agree.
 */
export function checkTables(name: string, core: Core, report: Report): void {
  const at = `at index ${core.appliedIndex} of ${name}`;
  for (const text of flowViolations(core)) report('gates', `${text} ${at}`);
  for (const text of failureViolations(core)) report('failures', `${text} ${at}`);
  const stored = listJobs(core, ['queued', 'running', 'scheduled', 'failed']);
  for (const text of useViolations(core, stored)) report('use', `${text} ${at}`);
  const tokens = new Set<number>();
  const held = new Map<number, number>();
  const keys = new Map<string, string>();
  for (const job of stored.filter(({ state }) => state !== 'failed')) {
    if (job.token !== 0) {
      if (tokens.has(job.token)) report('one-lease', `two jobs hold the lease ${job.token} ${at}`);
      tokens.add(job.token);
      held.set(job.session, (held.get(job.session) ?? 0) + 1);
      if (core.seqOfToken(job.token) !== job.seq)
        report('one-lease', `the lease ${job.token} of ${job.id} belongs to another job ${at}`);
      if (core.session(job.session) === null)
        report('one-lease', `${job.id} is leased to session ${job.session}, which does not exist, ${at}`);
    } else if (job.state === 'running') {
      report('one-lease', `${job.id} is running without a lease ${at}`);
    }
    if (job.uniqueKey === '') continue;
    const key = JSON.stringify([job.namespace, job.function, job.uniqueKey]);
    const other = keys.get(key);
    // The retry of a job that stopped its key ignores the unique key. The checker of the history covers jobs with keys.
    if (job.key) continue;
    const isFollower = job.state === 'scheduled' && job.after?.[0]?.id === other;
    if (other !== undefined && !isFollower)
      report('unique-key', `${job.id} and ${other} are both live with the unique key ${job.uniqueKey} ${at}`);
    keys.set(key, job.id);
  }
  for (const [id, count] of held) {
    const session = core.session(id);
    if (session !== null && (session.held !== count || core.heldTokens(id).length !== count))
      report('one-lease', `session ${id} has a count of ${session.held} jobs but holds ${count} ${at}`);
  }
}

/** Compares the use of all namespaces with their unfinished and failed jobs. Each replica derives that use, so no hash covers it. */
function* useViolations(core: Core, stored: readonly JobView[]): Iterable<string> {
  let blobBytes = 0;
  for (const { name, used } of core.inspector.namespaces()) {
    const held = stored.filter(
      (job) => job.namespace === name && (job.state !== 'failed' || job.unacknowledged),
    );
    const leases = held.filter(({ token }) => token !== 0).length;
    if (used.jobs !== held.length || used.running !== leases)
      yield `${name} has ${held.length} jobs and ${leases} leases, but counts ${used.jobs} and ${used.running}`;
    const { schedules } = core.listSchedules({
      namespace: name,
      pageSize: Infinity,
      after: 0,
      budget: Infinity,
    });
    blobBytes += [...held, ...schedules].reduce((rest, job) => rest - bodyBytes(job), used.bytes);
  }
  if (blobBytes !== core.counts().blobBytes)
    yield `the namespaces count ${blobBytes} of ${core.counts().blobBytes} bytes of blobs`;
}

const body = new ByteWriter();

function bodyBytes(job: Submission): number {
  body.reset();
  writeMeta(body, job);
  return job.payload.length > 0 || hasContent(body.view()) ? body.length + job.payload.length : 0;
}

/** Checks that no count grows above its limit. A count above a limit that was lowered may stay, but must not grow. */
export class Limits {
  #before = new Map<string, { readonly count: number; readonly limit: number }>();
  /** Total of the retried and revived jobs of each queue at the last check. */
  readonly #retried = new Map<string, number>();
  #index = 0;

  /** Call it each time the node has applied entries. */
  check(name: string, core: Core, report: Report): void {
    const { settings } = core;
    const counts = core.counts();
    const before = this.#before;
    const now = new Map<string, { count: number; limit: number }>();
    const isReliable = core.appliedIndex <= this.#index + ENTRIES_AT_ONCE;
    const checkLimit = (what: string, count: number, limit: number, exempt = 0): void => {
      now.set(what, { count, limit });
      const last = before.get(what);
      if (!isReliable || last?.limit !== limit || count - exempt <= Math.max(limit, last.count)) return;
      report(
        'limits',
        `${count} ${what} at index ${core.appliedIndex} of ${name}: the limit is ${limit}, the last count was ${last.count}`,
      );
    };
    checkLimit('live jobs', counts.waiting + counts.running, settings.jobsMax);
    checkLimit('sessions', counts.sessions, settings.sessionsMax);
    checkLimit('functions', counts.functions, settings.functionsMax);
    checkLimit('schedules', counts.schedules, settings.schedulesMax);
    checkLimit('bytes of blobs', counts.blobBytes, settings.blobsTotalBytesMax);
    const isOutOfReach = settings.jobsPerFunctionMax > counts.jobs + NEW_JOBS_MAX;
    for (const queue of isOutOfReach ? [] : core.queues(null)) {
      // The retry of a job that stopped its key ignores the limit.
      if (queue.flow?.stopAfterFailure === true) continue;
      const waiting = queue.waiting[0] + queue.waiting[1] + queue.waiting[2];
      const live = waiting + queue.scheduled + queue.running;
      const what = `live jobs of ${queue.namespace}/${queue.function}`;
      const retried = queue.totals.retried - (this.#retried.get(what) ?? 0);
      this.#retried.set(what, queue.totals.retried);
      // A retry revives the skipped successors of its job and the skipped members of its group, even above the limit.
      const revived = retried > 0 ? Math.min(retried, changedSuccessors(core, queue, this.#index)) : 0;
      checkLimit(what, live, settings.jobsPerFunctionMax, revived);
    }
    this.#before = now;
    this.#index = core.appliedIndex;
  }
}

/** Returns the number of live jobs in the queue that have changed after this log index, and that a condition or a group can have skipped. */
function changedSuccessors(core: Core, queue: QueueView, index: number): number {
  return listJobs(core, ['queued', 'running', 'scheduled']).filter(
    (job) =>
      job.namespace === queue.namespace &&
      job.function === queue.function &&
      (job.after !== undefined || (job.groupId !== undefined && job.attempts.length === 0)) &&
      job.revision > index,
  ).length;
}

function listJobs(core: Core, states: readonly JobState[]): JobView[] {
  const namespaces = new Set(core.queues(null).map(({ namespace }) => namespace));
  return [...namespaces].flatMap(
    (namespace) =>
      core.listJobs({
        namespace,
        function: '',
        states,
        uniqueKey: '',
        pageSize: 1_000_000,
        after: 0,
        budget: 100_000_000,
      }).jobs,
  );
}
