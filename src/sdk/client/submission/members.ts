import { GearmeshError } from '../../../shared/model/errors.js';
import type { PendingJob } from './pending-jobs.js';

/** Number of groups whose submissions are remembered. A client that only adds members never closes their groups. */
const GROUPS_MAX = 10_000;

interface Pending {
  count: number;
  readonly waiting: (() => void)[];
}

/** What this client has submitted to a group since it created or closed the group. */
interface Submitted {
  /** The first rejection. */
  rejection?: GearmeshError;
  /** Number of jobs that the cluster has created. */
  created: number;
  /** Number of rows that were inserted into an outbox, whether or not their transactions have committed. */
  rows: number;
}

/**
 * A group must not be closed before it has all its members. Example: a caller submits 100 members without awaiting them, and closes the
 * group. This class counts the pending submissions of each group, so that the closing can wait for them, and keeps the first rejection.
 * It knows only the submissions of this client.
 */
export class Members {
  readonly #pending = new Map<string, Pending>();
  readonly #submitted = new Map<string, Submitted>();

  /** Counts an unsettled submission that has a group. */
  add(job: PendingJob): void {
    const { groupId } = job.spec;
    const release = this.hold(groupId);
    job.whenSettled((end) => {
      if (end instanceof GearmeshError) this.reject(groupId, end);
      else if (end === job.spec.id) this.count(groupId, 'created');
      release();
    });
  }

  /** Counts a pending submission until the returned function is called. */
  hold(groupId: string): () => void {
    const pending = this.#pending.get(groupId) ?? { count: 0, waiting: [] };
    if (pending.count++ === 0) this.#pending.set(groupId, pending);
    return () => {
      if (--pending.count > 0) return;
      this.#pending.delete(groupId);
      for (const resolve of pending.waiting) resolve();
    };
  }

  /** Records a rejection. Has no effect without a group. */
  reject(groupId: string | undefined, error: GearmeshError): void {
    if (groupId) this.#of(groupId).rejection ??= error;
  }

  count(groupId: string, kind: 'created' | 'rows'): void {
    this.#of(groupId)[kind]++;
  }

  /** Resolves when no submission to the group is pending. */
  settled(groupId: string): Promise<void> {
    const pending = this.#pending.get(groupId);
    return pending === undefined
      ? Promise.resolve()
      : new Promise((resolve) => pending.waiting.push(resolve));
  }

  submitted(groupId: string): Readonly<Submitted> | undefined {
    return this.#submitted.get(groupId);
  }

  forget(groupId: string): void {
    this.#submitted.delete(groupId);
  }

  #of(groupId: string): Submitted {
    const all = this.#submitted;
    if (!all.has(groupId)) {
      if (all.size >= GROUPS_MAX) all.delete(all.keys().next().value!);
      all.set(groupId, { created: 0, rows: 0 });
    }
    return all.get(groupId)!;
  }
}
