import type { After } from '../../../../proto/gen/gearmesh/v1/common.js';
import { type Order, Ticket } from './order.js';
import type { PendingJob } from './pending-jobs.js';

/** Successors that wait for the answer to a submission. */
interface Successors {
  readonly ticket: Ticket;
  readonly conditions: After[];
}

/**
 * A job must reach the cluster after the jobs that its `after` names, because the cluster rejects a condition on an unknown job.
 *
 * Example: a caller submits A with an id of its choice, and without awaiting it submits B with `after: A`. If A needs an upload, or
 * uses another connection, B would arrive first.
 *
 * This class records the pending submissions whose ids a caller can know: it has chosen the id, or read it from `Run.jobId`. A successor
 * waits for a ticket that passes when its predecessor is answered. If the id of a run has changed, the successor gets the new id.
 *
 * Only the submissions of this client are known. If a predecessor is rejected, its successor is still sent, and the cluster decides.
 */
export class Predecessors {
  readonly #order: Order;
  readonly #hasOneSubmitter: boolean;
  readonly #pending = new Map<string, PendingJob>();
  readonly #successors = new Map<PendingJob, Successors>();

  constructor(order: Order, submitters: number) {
    this.#order = order;
    this.#hasOneSubmitter = submitters === 1;
  }

  /** Registers an unsettled submission whose id the caller knows. */
  add(job: PendingJob): void {
    const { id } = job.spec;
    if (this.#pending.has(id)) return;
    this.#pending.set(id, job);
    job.whenSettled((end) => {
      this.#pending.delete(id);
      const successors = this.#successors.get(job);
      if (successors === undefined) return;
      this.#successors.delete(job);
      // The id of a run changes if the local clock is wrong, or if the run joins another job.
      if (job.ownId && typeof end === 'string') for (const after of successors.conditions) after.jobId = end;
      this.#order.progressed();
      successors.ticket.pass();
    });
  }

  /** Returns the tickets that must pass before a job with these conditions is sent. */
  ticketsAhead(conditions: readonly After[]): Ticket[] {
    return conditions.flatMap((after) => {
      const job = this.#pending.get(after.jobId);
      if (job === undefined) return [];
      // A single submitter keeps the order of its jobs, so the successor need not wait for an answer.
      if (this.#hasOneSubmitter && !job.ownId) return job.ticket ?? [];
      const successors = this.#successors.get(job) ?? {
        ticket: new Ticket(this.#order, [], () => {}),
        conditions: [],
      };
      this.#successors.set(job, successors);
      successors.conditions.push(after);
      return successors.ticket;
    });
  }
}
