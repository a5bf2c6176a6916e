import { expect } from 'vitest';
import type { Core } from '../../../../src/cluster/state/index.js';
import { NO_WAITERS_LEFT } from '../../../../src/cluster/state/jobs/waiters.js';

interface Waited {
  /** Number of waiting clients by the incarnation of their node. */
  readonly counts: Map<number, number>;
  /** True while all submissions of the job came from waiting clients. */
  droppable: boolean;
}

const sum = ({ counts }: Waited): number => Array.from(counts.values()).reduce((a, b) => a + b, 0);

/** The expected waiting clients of each job, derived from commands and answers, for comparison with the core. */
export class WaitingModel {
  readonly #core: Core;
  readonly #graceUs: number;
  readonly #live = new Map<number, Waited>();
  /** For each ended incarnation: elapsed time at which its clients no longer count, microseconds. */
  readonly #departed = new Map<number, number>();
  /** Number of firings of each schedule that joined an existing job. */
  readonly #joined = new Map<number, number>();
  /** Number of jobs that were dropped because no client waited. */
  dropped = 0;

  constructor(core: Core, graceMs: number) {
    this.#core = core;
    this.#graceUs = graceMs * 1000;
  }

  /** Seqs of live jobs with or without waiting clients. */
  get seqs(): number[] {
    return Array.from(this.#live.keys());
  }

  /**
   * Updates the model with the effects (`lines`) of one entry, and checks the core against it.
   * `waits`: for each submission of the batch, whether its client waits. `incarnation`: the sender of the batch.
   * `changes`: seq -> change in the number of waiters; only in entries without submissions.
   */
  entry(
    lines: readonly string[],
    waits: readonly boolean[],
    incarnation: number,
    changes: ReadonlyMap<number, number> = new Map(),
  ): void {
    const ended: [number, Waited][] = [];
    this.#joinedBySchedules();
    for (const line of lines) {
      const [what, first, second, third] = line.split(' ');
      if (what === 'submitted')
        this.#submitted(waits[Number(first)] ?? false, second!, Number(third), incarnation);
      if (what === 'retired') this.#departed.set(Number(first), this.#core.elapsedUs + this.#graceUs);
      if (what !== 'job') continue;
      const seq = Number(first);
      const waited = this.#live.get(seq);
      if ((second === 'queued' || second === 'accepted') && waited === undefined)
        this.#live.set(seq, { counts: new Map(), droppable: false });
      if (second === 'ended') {
        this.#live.delete(seq);
        ended.push([seq, waited!]);
      }
    }
    const before = new Map([...this.#live, ...ended]);
    for (const [seq, change] of changes) {
      const waited = before.get(seq);
      if (waited === undefined) continue;
      // If the job ended in this entry, only a decrease of its waiters counts, because that may have dropped the job. An increase
      // came too late.
      if (change < 0 || this.#live.has(seq)) count(waited, incarnation, change);
    }
    for (const [gone, dueUs] of this.#departed) {
      if (dueUs <= this.#core.elapsedUs) for (const waited of before.values()) waited.counts.delete(gone);
    }
    for (const [seq, waited] of ended) this.#checkDropped(seq, waited);
    if (!this.#core.nextDue().hasWork) this.#compare();
  }

  /**
   * A firing is a submission without a waiting client, so a job that it joined is never dropped. Firings precede the batches of
   * an entry.
   */
  #joinedBySchedules(): void {
    const query = { namespace: null, pageSize: 1_000, after: 0, budget: 1_000 };
    for (const { seq, namespace, function: fn, uniqueKey, coalesced } of this.#core.listSchedules(query)
      .schedules) {
      if (coalesced === (this.#joined.get(seq) ?? 0)) continue;
      this.#joined.set(seq, coalesced);
      for (const [live, waited] of this.#live) {
        const job = this.#core.job(live);
        if (job === null || job.namespace !== namespace || job.function !== fn) continue;
        if (job.uniqueKey === uniqueKey) waited.droppable = false;
      }
    }
  }

  #submitted(waits: boolean, disposition: string, seq: number, incarnation: number): void {
    if (seq === 0) return;
    if (disposition === 'created') this.#live.set(seq, { counts: new Map(), droppable: waits });
    const waited = this.#live.get(seq);
    if (waited === undefined) return;
    if (waits) count(waited, incarnation, 1);
    else waited.droppable = false;
  }

  #checkDropped(seq: number, waited: Waited): void {
    const job = this.#core.job(seq);
    if (job === null || job.cancelReason !== NO_WAITERS_LEFT) return;
    this.dropped++;
    expect(job.state).toBe('cancelled');
    expect(waited.droppable, `job ${seq} may be dropped`).toBe(true);
    expect(sum(waited), `job ${seq}: no waiting clients`).toBe(0);
  }

  #compare(): void {
    for (const [seq, waited] of this.#live) {
      const job = this.#core.job(seq)!;
      expect(job.waiters, `waiters of job ${seq}`).toBe(sum(waited));
      if (waited.droppable && sum(waited) === 0) expect(job.state, `job ${seq}`).toBe('running');
    }
  }
}

function count({ counts }: Waited, incarnation: number, change: number): void {
  const total = (counts.get(incarnation) ?? 0) + change;
  if (total > 0) counts.set(incarnation, total);
  else counts.delete(incarnation);
}
