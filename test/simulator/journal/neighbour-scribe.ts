import type { Core } from '../../../src/cluster/state/interface.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { Effects } from '../../../src/cluster/state/types.js';
import type { Scribe } from './journal.js';

export interface NeighbourReports {
  /** No client sees an eviction, so the history needs it as a deletion. */
  evicted(job: string, isFailed: boolean): void;
  /** A worker with a running job got one of a function of which it held none. */
  shared(): void;
  violated(rule: 'eviction' | 'function-turns' | 'second-start' | 'worker-policy', text: string): void;
}

/** Checks that the jobs of one function take neither all slots of a worker, nor the room of failed jobs, and that none starts against its policy. */
export class NeighbourScribe implements Scribe<never> {
  readonly entries = [];
  /** The key is the lease token. Ended leases are removed at the next assignment. */
  readonly #leases = new Map<number, { readonly name: string; readonly session: number }>();

  constructor(readonly reports: NeighbourReports) {}

  listen(core: Core): Partial<Effects> {
    this.entries.length = 0;
    let evictions = evictionCount(core);
    return {
      assigned: (session, _epoch, seq, token) => this.#checkTurn(core, session, seq, token),
      job: (seq, kind) => {
        if (kind !== 'deleted' || evictionCount(core) === evictions) return;
        evictions++;
        this.#checkEviction(core, seq);
      },
    };
  }

  #checkEviction(core: Core, seq: number): void {
    const { id, state, unacknowledged } = core.job(seq, false)!;
    this.reports.evicted(id, state === 'failed');
    let [failed, attention, others] = [0, 0, 0];
    for (const queue of core.queues(null)) {
      failed += queue.failed;
      attention += queue.unacknowledged;
      others += queue.succeeded + queue.cancelled + queue.expired;
    }
    const max = core.settings.retainedJobsMax;
    if (core.level >= SINCE.failuresStay) {
      if (!unacknowledged && failed - attention + others > max) return;
    } else if (state === 'failed' && attention > max) return;
    else if (!unacknowledged && failed + others > max && failed - attention + others > max / 2) return;
    const counts = `${failed} failed jobs, of which ${attention} need attention, and ${others} other ended jobs, at a limit of ${max}`;
    this.reports.violated('eviction', `the ${state} job ${id} was evicted with ${counts}`);
  }

  #checkTurn(core: Core, session: number, seq: number, token: number): void {
    for (const old of this.#leases.keys()) if (core.seqOfToken(old) === 0) this.#leases.delete(old);
    const leases = [...this.#leases.values()];
    const { function: name, id, priority, attempt, atMostOnce } = core.job(seq, false)!;
    if (atMostOnce && attempt > 1 && core.level >= SINCE.noSecondStart)
      this.reports.violated('second-start', `the at-most-once job ${id} got attempt ${attempt}`);
    this.#leases.set(token, { name, session });
    const { namespace, resumable, reserves, functions } = core.session(session)!;
    const policy = functions.find((one) => one.name === name)?.policy;
    if ((policy?.atMostOnce && !atMostOnce) || (policy?.runTimeoutMs && !core.assignedJob(seq)!.runTimeoutMs))
      this.reports.violated(
        'worker-policy',
        `${id} lacks the policy ${JSON.stringify(policy)} of its worker`,
      );
    const held = new Set(leases.filter((one) => one.session === session).map((one) => one.name));
    if (!resumable || reserves || core.isAhead(seq) || core.queue(namespace, name)!.flow !== undefined)
      return;
    if (held.size > 0 && !held.has(name)) this.reports.shared();
    for (const { name: other } of held.has(name) ? functions : []) {
      const queue = core.queue(namespace, other)!;
      if (held.has(other) || queue.paused || queue.flow !== undefined) continue;
      // Reserved jobs count as waiting.
      if (queue.waiting[priority] > leases.filter((one) => one.name === other).length)
        this.reports.violated(
          'function-turns',
          `${id} of ${name} took a further slot while ${other} had none`,
        );
    }
  }
}

function evictionCount(core: Core): number {
  return core.evictions.reduce((sum, { jobs }) => sum + jobs, 0);
}
