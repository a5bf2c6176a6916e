import { GearmeshError } from '../common/errors.js';
import type { PendingJob } from './pending-jobs.js';

/** Number of groups whose rejection is remembered. A client that only adds members never closes their groups. */
const REJECTIONS_MAX = 10_000;

interface Pending {
  count: number;
  readonly waiting: (() => void)[];
}

/** Follows the submissions of one client to groups, so that no group is closed before it has all its members. */
export class Members {
  readonly #pending = new Map<string, Pending>();
  /** First rejection of each group. */
  readonly #rejections = new Map<string, GearmeshError>();

  /** Counts an unsettled submission that has a group. */
  add(job: PendingJob): void {
    const { groupId } = job.spec;
    const release = this.hold(groupId);
    job.whenSettled((end) => {
      if (end instanceof GearmeshError) this.reject(groupId, end);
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
    const rejections = this.#rejections;
    if (!groupId || rejections.has(groupId)) return;
    if (rejections.size >= REJECTIONS_MAX) rejections.delete(rejections.keys().next().value!);
    rejections.set(groupId, error);
  }

  /** Resolves when no submission to the group is pending. */
  settled(groupId: string): Promise<void> {
    const pending = this.#pending.get(groupId);
    return pending === undefined
      ? Promise.resolve()
      : new Promise((resolve) => pending.waiting.push(resolve));
  }

  rejection(groupId: string): GearmeshError | undefined {
    return this.#rejections.get(groupId);
  }

  forget(groupId: string): void {
    this.#rejections.delete(groupId);
  }
}
