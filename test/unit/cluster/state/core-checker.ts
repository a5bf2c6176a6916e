import { expect } from 'vitest';
import { type Core, JOB_STATES, type JobView } from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { flowViolations } from '../../../simulator/flow-invariants.js';

const ENDED = new Set(['succeeded', 'failed', 'cancelled', 'expired']);

/** Checks the guarantees of a core after each entry, using only the views and effects of the core. */
export class CoreChecker {
  readonly #core: Core;
  /** Jobs that were accepted and have not ended. */
  readonly #open = new Set<number>();
  /** Summary of each ended job by its seq, to detect a later change. */
  readonly #ends = new Map<number, string>();
  readonly #ids = new Set<string>();
  /** Jobs that have stopped their key, from `SINCE.repetitionComparesOptions` on. Limits and unique keys do not apply to them. */
  readonly #exempt = new Set<number>();
  /** Jobs that were skipped. Limits do not apply to their revival. */
  readonly #skipped = new Set<number>();
  /** Ids of guests, and of the jobs that conditions have named. They may be kept beyond `retainedJobsMax`, as may members of groups. */
  readonly #awaited = new Set<string>();
  /** The first function of each job by its seq, and the jobs that have left it. They are no submissions of their new function. */
  readonly #firstFunctions = new Map<number, string>();
  readonly #moved = new Set<number>();
  #lastToken = 0;
  /** The queues before the entry; null from its first batch on. Schedules fire before the batches, under the former limits. */
  #formerQueues: ReturnType<Core['queues']> | null = null;
  /** Blobs that were added and not released, with their sizes. */
  readonly #blobs = new Map<string, number>();

  constructor(core: Core) {
    this.#core = core;
  }

  /** Ids of all sessions, ascending. */
  sessions(): number[] {
    const ids: number[] = [];
    for (let id = 1; id < 1000 && ids.length < this.#core.counts().sessions; id++) {
      if (this.#core.session(id) !== null) ids.push(id);
    }
    return ids;
  }

  /** The views do not show that a job is the guest of a group. */
  noteGuest(id: string): void {
    this.#awaited.add(id);
  }

  check(lines: readonly string[]): void {
    for (const line of lines) this.#note(line);
    this.#formerQueues = structuredClone(this.#core.queues(null));
    const jobs = this.#jobs();
    for (const { seq, id, namespace, function: fn, key, state } of jobs) {
      if (state !== 'failed' || !key || this.#core.level < SINCE.repetitionComparesOptions) continue;
      if (this.#core.key(namespace, fn, key).held?.blockedBy === id) this.#exempt.add(seq);
    }
    for (const { seq, function: fn, after = [], error } of jobs) {
      if (!this.#firstFunctions.has(seq)) this.#firstFunctions.set(seq, fn);
      if (this.#firstFunctions.get(seq) !== fn) this.#moved.add(seq);
      for (const { id } of after) this.#awaited.add(id);
      if (error?.code === 'SKIPPED' || error?.code === 'NOT_NEEDED') this.#skipped.add(seq);
    }
    this.#checkStates(jobs);
    this.#checkLeases(jobs);
    this.#checkAssigned(jobs);
    this.#checkUniqueKeys(jobs);
    this.#checkQueues(jobs);
    this.#checkBlobs(jobs);
    expect(flowViolations(this.#core)).toEqual([]);
    const { settings } = this.#core;
    const live = jobs.filter(
      ({ state, seq }) => !ENDED.has(state) && !this.#exempt.has(seq) && !this.#skipped.has(seq),
    );
    expect(live.length).toBeLessThanOrEqual(settings.jobsMax);
    expect(this.#core.counts().sessions).toBeLessThanOrEqual(settings.sessionsMax);
    expect(this.#core.counts().functions).toBeLessThanOrEqual(settings.functionsMax);
    expect(this.#core.counts().schedules).toBeLessThanOrEqual(settings.schedulesMax);
  }

  #note(line: string): void {
    if (line.startsWith('batch ')) this.#formerQueues = null;
    const accepted = /^job (\d+) accepted$/.exec(line);
    if (accepted !== null) {
      this.#checkQueueLimit(Number(accepted[1]));
      this.#open.add(Number(accepted[1]));
      // This also checks the jobs of schedules, whose ids are derived from schedule and minute.
      const id = this.#core.job(Number(accepted[1]))?.id;
      if (id !== undefined) {
        expect(this.#ids.has(id), `${id} was accepted once`).toBe(false);
        this.#ids.add(id);
      }
    }
    const ended = /^job (\d+) ended$/.exec(line);
    if (ended !== null) {
      expect(this.#open.delete(Number(ended[1])), `${line}: it was live`).toBe(true);
    }
    const queued = /^job (\d+) queued$/.exec(line);
    if (queued !== null && !this.#open.has(Number(queued[1]))) {
      // The job had ended and was retried.
      this.#open.add(Number(queued[1]));
      this.#ends.delete(Number(queued[1]));
    }
    const taken = /^blob taken (\w+) (\d+)$/.exec(line);
    if (taken !== null) {
      expect(this.#blobs.has(taken[1]!), `${line}: by one job`).toBe(false);
      this.#blobs.set(taken[1]!, Number(taken[2]));
    }
    const released = /^blob released (\w+)$/.exec(line);
    if (released !== null) expect(this.#blobs.delete(released[1]!), `${line}: it was taken`).toBe(true);
    const token = /^assigned .* token (\d+)$/.exec(line);
    if (token !== null) {
      expect(Number(token[1]), 'tokens ascend').toBeGreaterThan(this.#lastToken);
      this.#lastToken = Number(token[1]);
    }
  }

  /**
   * Checks that the function had fewer unfinished jobs than its limit for this priority when the job was accepted.
   */
  #checkQueueLimit(seq: number): void {
    const job = this.#core.job(seq);
    if (job === null) return;
    const queue = (this.#formerQueues ?? this.#core.queues(null)).find(
      (one) => one.namespace === job.namespace && one.function === job.function,
    );
    const limit = queue?.jobsMax[job.priority] ?? 0;
    // The first job of a fan-out takes the place of the template, which ends after the last one was accepted.
    const index = job.after?.[0]?.on === 'each' ? new Map(job.metadata).get('index') : undefined;
    if (limit === 0 || index === '0') return;
    let live = index === undefined ? 0 : -1;
    for (const other of this.#open) {
      const { namespace, function: fn } = this.#core.job(other) ?? {};
      if (namespace === job.namespace && fn === job.function) live++;
    }
    expect(live, `job ${seq}: the limit of its queue`).toBeLessThan(limit);
  }

  #jobs(): readonly JobView[] {
    const page = this.#core.listJobs({
      namespace: 'default',
      function: '',
      states: [],
      uniqueKey: '',
      pageSize: 10_000,
      after: 0,
      budget: 1_000_000,
    });
    const other = this.#core.listJobs({
      namespace: 'other',
      function: '',
      states: [],
      uniqueKey: '',
      pageSize: 10_000,
      after: 0,
      budget: 1_000_000,
    });
    expect(page.next).toBe(0);
    // Jobs of dropped functions are hidden, and removed by sweeps.
    const seen = page.jobs.length + other.jobs.length;
    expect(seen).toBeLessThanOrEqual(this.#core.counts().jobs);
    if (!this.#core.nextDue().hasWork) expect(seen).toBe(this.#core.counts().jobs);
    return [...page.jobs, ...other.jobs];
  }

  #checkStates(jobs: readonly JobView[]): void {
    const live = jobs.filter(({ state }) => !ENDED.has(state)).map(({ seq }) => seq);
    expect(live.sort((a, b) => a - b)).toEqual(Array.from(this.#open).sort((a, b) => a - b));
    for (const job of jobs) {
      if (!ENDED.has(job.state)) continue;
      const before = this.#ends.get(job.seq);
      const now = `${job.state} ${job.finishedWall} ${job.result.length} ${job.error?.code}`;
      if (before !== undefined) expect(now, 'an outcome does not change').toBe(before);
      this.#ends.set(job.seq, now);
    }
    expect(
      jobs.filter(
        ({ state, seq, id, groupId }) =>
          ENDED.has(state) && !this.#exempt.has(seq) && !this.#awaited.has(id) && !groupId,
      ).length,
    ).toBeLessThanOrEqual(this.#endedMax(jobs) + (this.#core.nextDue().hasWork ? 100 : 0));
  }

  /** Unacknowledged failures do not count. Below that level, failed jobs may fill the limit, and leave half of it to the others. */
  #endedMax(jobs: readonly JobView[]): number {
    const max = this.#core.settings.retainedJobsMax;
    if (this.#core.level < SINCE.failedEvictedLast) return max;
    if (this.#core.level >= SINCE.failuresStay) return max + jobs.filter((job) => job.unacknowledged).length;
    return Math.max(max, Math.min(max, jobs.filter(({ state }) => state === 'failed').length) + max / 2);
  }

  /** Checks that the worker of a job receives the same values as the view of the job. */
  #checkAssigned(jobs: readonly JobView[]): void {
    for (const job of jobs) {
      if (job.token === 0) continue;
      const { maxAttempts, runTimeoutMs, ...assigned } = this.#core.assignedJob(job.seq)!;
      expect(job).toMatchObject(assigned);
      expect(maxAttempts).toBe(job.retry.maxAttempts);
      // When an attempt starts, the worker's run timeout may replace that of the job. `dueWall` must then be within that timeout.
      if (runTimeoutMs === job.runTimeoutMs) continue;
      expect(job.state).toBe('running');
      expect(job.dueWall).toBeGreaterThan(0);
      expect(job.dueWall).toBeLessThanOrEqual(this.#core.wall + runTimeoutMs);
    }
  }

  #checkLeases(jobs: readonly JobView[]): void {
    const running = jobs.filter(({ state }) => state === 'running');
    const reserved = jobs.filter(({ state, token }) => state === 'queued' && token !== 0);
    expect(jobs.filter(({ token }) => token !== 0)).toHaveLength(running.length + reserved.length);
    const held = new Map<number, number>();
    for (const id of this.sessions()) {
      const session = this.#core.session(id)!;
      const tokens = this.#core.heldTokens(id);
      expect(tokens.length).toBe(session.held);
      expect([...tokens].sort((a, b) => a - b)).toEqual(tokens);
      for (const token of tokens) {
        expect(held.has(token), 'one session holds a lease').toBe(false);
        const seq = this.#core.seqOfToken(token);
        held.set(token, seq);
      }
      expect(session.credit).toBeGreaterThanOrEqual(0);
    }
    expect(held.size).toBe(running.length + reserved.length);
    for (const job of [...running, ...reserved]) expect(held.get(job.token)).toBe(job.seq);
    for (const job of reserved) expect(this.#core.session(job.session)!.reserves).toBe(true);
    expect(running.length).toBe(this.#core.counts().running);
  }

  #checkBlobs(jobs: readonly JobView[]): void {
    const named = jobs.flatMap(({ payloadBlob, resultBlob }) =>
      [payloadBlob, resultBlob].flatMap((ref) => (ref === null ? [] : [ref.id])),
    );
    // A hidden job of a dropped function keeps its payload and its result until a sweep removes it.
    const hidden = this.#core.counts().jobs - jobs.length;
    expect(named.sort()).toEqual([...this.#blobs.keys()].filter((id) => named.includes(id)).sort());
    expect(this.#blobs.size - named.length, 'blobs without a visible job').toBeLessThanOrEqual(2 * hidden);
    const bytes = [...this.#blobs.values()].reduce((a, b) => a + b, 0);
    expect(this.#core.counts()).toMatchObject({ blobs: this.#blobs.size, blobBytes: bytes });
    expect(bytes).toBeLessThanOrEqual(this.#core.settings.blobsTotalBytesMax);
  }

  #checkUniqueKeys(jobs: readonly JobView[]): void {
    const seen = new Map<string, string>();
    for (const job of jobs) {
      if (job.uniqueKey === '' || ENDED.has(job.state) || this.#exempt.has(job.seq)) continue;
      const key = `${job.namespace}/${job.function}/${job.uniqueKey}`;
      const follows = job.state === 'scheduled' && job.after?.some(({ id }) => id === seen.get(key));
      expect(seen.has(key) && !follows, `one live job for ${key}, and its follower`).toBe(false);
      seen.set(key, job.id);
    }
  }

  #checkQueues(jobs: readonly JobView[]): void {
    const { hasWork } = this.#core.nextDue();
    for (const queue of this.#core.queues(null)) {
      const mine = jobs.filter((job) => job.namespace === queue.namespace && job.function === queue.function);
      for (const state of JOB_STATES) {
        const count = mine.filter((job) => job.state === state).length;
        const shown = state === 'queued' ? queue.waiting.reduce((a, b) => a + b) : queue[state];
        expect(shown, `${queue.function}: ${state}`).toBe(count);
      }
      for (const priority of [0, 1, 2]) {
        const waiting = mine.filter((job) => job.state === 'queued' && job.priority === priority).length;
        expect(queue.waiting[priority]).toBe(waiting);
      }
      const { totals } = queue;
      expect(totals.submitted).toBeGreaterThanOrEqual(mine.filter(({ seq }) => !this.#moved.has(seq)).length);
      // No session with credit may be idle while a job for it waits, unless its limit for the function is reached.
      const unheld = mine.some(
        ({ state, token, held }) => state === 'queued' && token === 0 && held === undefined,
      );
      if (!hasWork && !queue.paused && unheld) {
        const free = this.sessions()
          .map((id) => this.#core.session(id)!)
          .filter((session) => session.credit > 0 && session.namespace === queue.namespace)
          .filter((session) => {
            const spec = session.functions.find(({ name }) => name === queue.function);
            if (spec === undefined) return false;
            if (spec.concurrency === 0) return true;
            const runs = this.#core
              .heldTokens(session.id)
              .filter((token) => this.#core.job(this.#core.seqOfToken(token))!.function === queue.function);
            return runs.length < spec.concurrency;
          });
        expect(free.map(({ id }) => id)).toEqual([]);
      }
    }
  }
}
