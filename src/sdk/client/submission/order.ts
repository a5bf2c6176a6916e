import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { AbortedError, timedOut } from '../../../shared/model/errors.js';
import { settledWithin } from '../connection/backoff.js';
import { timerMs } from '../connection/timers.js';

/** Limits of the call that submits a job. */
export interface CallLimits {
  /** Milliseconds. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** The jobs that entered a submitter between two calls of `Order.submittersSettled`. They share one counter. */
export interface Generation {
  unsettled: number;
  onSettled: (() => void) | null;
}

/**
 * The cluster must accept the jobs of a *line* in the order of their calls. A line is the jobs with the same function and key. Jobs
 * with rules for the same unique key form a further line, because the later one may replace the earlier one.
 *
 * Example: A and C have 100 bytes, and B has 2 MiB. A goes to a submitter at once. B is uploaded at once, but is submitted only after
 * the answer to A. C goes to a submitter after the answer to B.
 *
 * A submitter keeps the order of its own jobs, so most jobs go straight there. A job that cannot, like B, takes a `Ticket`: a place in
 * its line. The later jobs of that line take tickets too, until none is left.
 *
 * Jobs without a ticket are not recorded by line, because that would slow down every job. B therefore waits for all jobs that are in
 * the submitters when its ticket is due, including those of other lines.
 */
export class Order {
  /** Latest ticket of each line that has one. */
  readonly #last = new Map<string, Ticket>();
  #generation: Generation = { unsettled: 0, onSettled: null };
  #earlierGenerations: Promise<unknown> = Promise.resolve();
  #progressAt = -Infinity;

  /** True if no ticket is ahead of this job. */
  isFree(spec: JobSpec): boolean {
    return this.#last.size === 0 || !linesOf(spec).some((line) => this.#last.has(line));
  }

  /** Returns the next ticket in the lines of these jobs, which also waits for the tickets `ahead`. The caller must call its `pass`. */
  take(specs: readonly JobSpec[], ahead: readonly Ticket[] = []): Ticket {
    const lines = [...new Set(specs.flatMap(linesOf))];
    const ticket: Ticket = new Ticket(
      this,
      [...ahead, ...lines.flatMap((line) => this.#last.get(line) ?? [])],
      () => {
        for (const line of lines) if (this.#last.get(line) === ticket) this.#last.delete(line);
      },
    );
    for (const line of lines) this.#last.set(line, ticket);
    return ticket;
  }

  /** Counts a job that enters a submitter. The job must decrement the returned counter when it leaves. */
  enterSubmitter(): Generation {
    this.#generation.unsettled++;
    return this.#generation;
  }

  /** Resolves when the jobs that are now in the submitters have been settled. */
  submittersSettled(): Promise<unknown> {
    const generation = this.#generation;
    if (generation.unsettled > 0) {
      this.#generation = { unsettled: 0, onSettled: null };
      const earlier = this.#earlierGenerations;
      this.#earlierGenerations = new Promise<void>((resolve) => {
        generation.onSettled = resolve;
      }).then(() => earlier);
    }
    return this.#earlierGenerations;
  }

  /** Resolves when all present submissions have been settled. */
  async drained(): Promise<void> {
    do {
      const last = new Ticket(this, [...this.#last.values()], () => {});
      await new Promise<void>((resolve) => last.whenDue(resolve));
      await this.submittersSettled();
    } while (this.#last.size > 0);
  }

  /** Reports the progress of a job with a ticket. It restarts the time limits of the jobs that wait. */
  readonly progressed = (): void => {
    this.#progressAt = performance.now();
  };

  /** Returns the deadline of a waiting job, by `performance.now()`. `until` is its deadline without any progress. */
  deadline(until: number, timeoutMs: number): number {
    return Math.max(until, this.#progressAt + timeoutMs);
  }
}

function lineOf({ function: fn, key = '' }: JobSpec): string {
  return `${fn}\0${key}`;
}

function linesOf(spec: JobSpec): string[] {
  return spec.unique === undefined ? [lineOf(spec)] : [lineOf(spec), `${spec.function}\0\0${spec.uniqueKey}`];
}

/** Place of a submission in its lines. It is *due* once all earlier tickets of these lines are due and have passed. */
export class Ticket {
  /** Tickets that are due and have passed, but have not released their successors. The list replaces a deep recursion. */
  static readonly #finished: Ticket[] = [];
  readonly order: Order;
  readonly #next: Ticket[] = [];
  readonly #onFinished: () => void;
  /** Number of unfinished tickets directly ahead. */
  #ahead: number;
  /** The only ticket directly ahead, until it has finished. */
  #previous: Ticket | null;
  #isLeading = false;
  #mayFollow: (() => boolean) | null = null;
  #hasPassed = false;
  /** True once the ticket has released its successors. */
  #isFinished = false;
  #onDue: (() => void) | null = null;
  #timer: NodeJS.Timeout | undefined;
  #clear: Promise<unknown> | null = null;

  constructor(order: Order, ahead: readonly Ticket[], onFinished: () => void) {
    this.order = order;
    const unfinished = ahead.filter((ticket) => !ticket.#isFinished);
    this.#ahead = unfinished.length;
    this.#previous = unfinished.length === 1 ? unfinished[0]! : null;
    this.#onFinished = onFinished;
    for (const ticket of unfinished) ticket.#next.push(this);
  }

  /** Calls `action` when the ticket is due, possibly at once, unless it has passed before. A ticket has only one such action. */
  whenDue(action: () => void): void {
    if (this.#ahead === 0) action();
    else this.#onDue = action;
  }

  /** Calls `onLate` if the ticket is not due by its deadline, otherwise `onDue`. */
  whenDueOrLate(until: number, timeoutMs: number, onDue: () => void, onLate: () => void): void {
    const check = (): void => {
      const leftMs = this.order.deadline(until, timeoutMs) - performance.now();
      if (leftMs > 0) this.#timer = setTimeout(check, timerMs(leftMs));
      else onLate();
    };
    this.whenDue(onDue);
    if (this.#ahead > 0) check();
  }

  /** A *leading* job is in a submitter, and can leave it for an upload only together with the jobs that have followed it. */
  setLeading(isLeading: boolean): void {
    this.#isLeading = isLeading;
    for (const next of this.#next) next.#tryToFollow();
  }

  /** Lets the action of `whenDue` run early, if the only ticket ahead is leading and `mayFollow` returns true. */
  follow(mayFollow: () => boolean): void {
    this.#mayFollow = mayFollow;
    this.#tryToFollow();
  }

  #tryToFollow(): void {
    if (this.#previous === null || !this.#previous.#isLeading || this.#hasPassed || !this.#mayFollow?.())
      return;
    const action = this.#onDue;
    this.#onDue = this.#mayFollow = null;
    clearTimeout(this.#timer);
    action?.();
  }

  /**
   * Resolves when all earlier jobs of the line have been settled, so that the job may be sent outside the submitters. Rejects with
   * GearmeshError if the signal is aborted, or after `timeoutMs` without progress.
   */
  async untilClear({ timeoutMs, signal }: CallLimits): Promise<void> {
    this.#clear ??= new Promise<void>((resolve) => this.whenDue(resolve)).then(() =>
      this.order.submittersSettled(),
    );
    const until = performance.now() + timeoutMs;
    for (;;) {
      const leftMs = this.order.deadline(until, timeoutMs) - performance.now();
      if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
      if (leftMs <= 0) throw timedOut('the submission', 'NOT_APPLIED');
      if ((await settledWithin(this.#clear, leftMs, signal)) !== null) return;
    }
  }

  /** Lets the later jobs continue, once the ticket is due. Further calls have no effect. */
  pass(): void {
    if (this.#hasPassed) return;
    this.#hasPassed = true;
    this.#isLeading = false;
    clearTimeout(this.#timer);
    if (this.#ahead > 0) return;
    const finished = Ticket.#finished;
    if (finished.push(this) > 1) return;
    for (const ticket of finished) {
      ticket.#isFinished = true;
      ticket.#onFinished();
      for (const next of ticket.#next.splice(0)) {
        if (--next.#ahead > 0) continue;
        next.#previous = null;
        clearTimeout(next.#timer);
        if (next.#hasPassed) finished.push(next);
        else next.#onDue?.();
      }
    }
    finished.length = 0;
  }
}
