import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { AbortedError, closedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import type { PayloadStream } from '../../../shared/model/payload.js';
import type { CallOptions, ReadOptions, SubmitOptions, SubmitResult } from '../../../shared/model/types.js';
import type { Calls } from '../connection/calls.js';
import type { Cursor } from '../connection/endpoints.js';
import { toRead } from '../connection/reads.js';
import { whenAborted } from '../connection/signals.js';
import { bytesSource, type Source, toBytesOrSource } from '../payloads/source.js';
import type { LargePayloads } from './large.js';
import type { Members } from './members.js';
import { type CallLimits, Order, type Ticket } from './order.js';
import { JobList, ListedJob, type PendingJob, SingleJob } from './pending-jobs.js';
import { Predecessors } from './predecessors.js';
import { Run } from './run.js';
import type { RunHost, RunStart } from './run-types.js';
import { Submitter, type SubmitterHost } from './submitter.js';
import type { JobIdGenerator } from './ulid.js';

export interface SubmitManyOptions extends CallOptions {
  /**
   * True: either all jobs are accepted or none is created. All jobs together must fit into one log entry, 768 KiB. A payload
   * that is too large for a message is rejected, not uploaded. Default false.
   */
  readonly allOrNothing?: boolean;
}

/** Parts of the client that its submissions use. */
interface SubmissionsHost extends Pick<RunHost, 'ids' | 'large' | 'namespace' | 'cancel'> {
  readonly calls: Calls;
  readonly members: Members;
  /** One cursor for each connection that carries submissions. */
  readonly cursors: readonly Cursor[];
}

const NO_TICKETS: readonly Ticket[] = [];

/**
 * Submits and follows the converted jobs of one client. A job reaches the cluster in one of two ways, and keeps its order in both.
 *
 * Example: a client submits a job of 100 bytes, one of 20 MiB, and another of 100 bytes. The small jobs are messages on a shared
 * stream, which costs the least. The large one is sent *apart*: its payload is uploaded, and a call of its own then submits it.
 *
 * Each `Submitter` has one such stream. A job that could overtake another, or be overtaken, first takes a `Ticket` from `Order`.
 *
 *     SubmitPipeline ──▶ ticket, if needed ──▶ Submitter ──▶ settled
 *                           │                      │ too large, or a medium payload has met an obstacle
 *                           └──────────────────────┴──▶ apart (LargePayloads, Run) ──▶ settled
 *
 * The order costs time: the third job of the example waits for the whole upload if it has the same function and key.
 */
export class Submissions {
  readonly #ids: JobIdGenerator;
  readonly #large: LargePayloads;
  readonly #timeoutMs: number;
  readonly #submitters: Submitter[];
  readonly #order = new Order();
  readonly #predecessors: Predecessors;
  readonly #members: Members;
  readonly #runHost: RunHost;
  readonly #runs = new Set<Run<unknown>>();
  /** Submitter for the submissions of the current turn of the event loop. Null before the first submission of the turn. */
  #currentSubmitter: Submitter | null = null;
  #closed = false;

  constructor({ calls, cursors, ids, large, namespace, members, cancel }: SubmissionsHost) {
    this.#members = members;
    this.#predecessors = new Predecessors(this.#order, cursors.length);
    this.#ids = ids;
    this.#large = large;
    this.#timeoutMs = calls.timeoutMs;
    const submitterHost: SubmitterHost = {
      ids,
      namespace,
      answered: (payloadBytesMax) => large.confirmInlineLimit(payloadBytesMax),
      upload: (job, error) => {
        const isHindered = job.isMedium && (error === null || error.metadata.limit === 'pending-bytes-max');
        if (isHindered) large.medium.failed();
        else if (!large.learnInlineLimit(error)) return false;
        job.ticket ??= this.#order.take([job.spec]);
        job.ticket.setLeading(false);
        job.leaveSubmitter();
        this.#sendApart(job, bytesSource(job.spec.payload));
        return true;
      },
    };
    this.#submitters = cursors.map((cursor) => new Submitter(cursor, submitterHost));
    this.#runHost = {
      cursor: calls.cursor,
      ids,
      namespace,
      large,
      cancel,
      submit: (job, stream) => this.#submit(job, stream, this.#register(job)),
      ended: (run) => this.#runs.delete(run as Run<unknown>),
    };
  }

  /** `stream` replaces the payload of `spec`. */
  submit(spec: JobSpec, stream: PayloadStream | null, options: SubmitOptions): Promise<SubmitResult> {
    return new Promise((resolve, reject) => {
      const job = new SingleJob(spec, options.id === undefined, this.#limits(options), resolve, reject);
      const ahead = this.#register(job);
      if (this.#closed) job.fail(closedError('NOT_APPLIED'));
      else observeSignal(job);
      this.#submit(job, stream, ahead);
    });
  }

  /** Submits at least one job, and resolves with the result or error of each. `isOwnId` tells whether the SDK may replace the id of a job. */
  async submitSpecs(
    specs: readonly JobSpec[],
    options: SubmitManyOptions,
    isOwnId: (index: number) => boolean,
  ): Promise<(SubmitResult | GearmeshError)[]> {
    const { signal, allOrNothing = false } = options;
    if (this.#closed || signal?.aborted) {
      const error = this.#closed ? closedError('NOT_APPLIED') : new AbortedError(signal!, 'NOT_APPLIED');
      for (const { groupId } of specs) this.#members.reject(groupId, error);
      throw error;
    }
    const list = new JobList(specs.length, this.#limits(options));
    const jobs = specs.map((spec, i) => new ListedJob(spec, isOwnId(i), list, i));
    if (allOrNothing) this.#submitAtomic(jobs);
    else for (const job of jobs) this.#submit(job, null, this.#register(job));
    const stop = (): void => {
      for (const job of jobs) job.abandon(new AbortedError(signal!, 'NOT_APPLIED'));
    };
    whenAborted(signal, stop);
    const results = await list.results;
    signal?.removeEventListener('abort', stop);
    if (allOrNothing || signal?.aborted) {
      const refused = firstRefusal(results);
      if (refused !== null) throw refused;
    }
    return results;
  }

  run(job: Omit<RunStart, 'read' | 'call'>, options: ReadOptions): Run<unknown> {
    if (this.#closed) throw closedError('NOT_APPLIED');
    const run = new Run<unknown>(this.#runHost, {
      ...job,
      read: toRead(options),
      call: this.#limits(options),
    });
    this.#runs.add(run);
    return run;
  }

  watch(jobId: string, options: ReadOptions): Run {
    return this.run({ spec: null, stream: null, jobId, ownId: false }, options) as Run;
  }

  /** Stops following jobs, and waits for pending submissions. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const run of [...this.#runs]) run.close();
    await this.#order.drained();
    for (const submitter of this.#submitters) submitter.close();
  }

  #limits({ timeoutMs, signal }: CallOptions): CallLimits {
    return { timeoutMs: timeoutMs ?? this.#timeoutMs, signal };
  }

  /** Records a new submission for its group and its successors. Returns the tickets of its predecessors. */
  #register(job: PendingJob): readonly Ticket[] {
    const ahead = this.#ticketsAhead(job);
    this.#record(job);
    return ahead;
  }

  #ticketsAhead({ spec: { after } }: PendingJob): readonly Ticket[] {
    return after.length === 0 ? NO_TICKETS : this.#predecessors.ticketsAhead(after);
  }

  #record(job: PendingJob): void {
    if (job.spec.groupId !== '') this.#members.add(job);
    if (!job.ownId || job.follower !== null) this.#predecessors.add(job);
  }

  #submit(job: PendingJob, stream: PayloadStream | null, ahead: readonly Ticket[]): void {
    if (
      stream === null &&
      ahead.length === 0 &&
      job.spec.payload.length <= this.#large.safeBytesMax &&
      this.#order.isFree(job.spec)
    ) {
      this.#enterSubmitter(job);
      return;
    }
    job.ticket = this.#order.take([job.spec], ahead);
    // The stream of a settled job is opened too, so that it gets closed.
    if (stream !== null) void this.#read(job, stream);
    if (job.settled) job.ticket.pass();
    else if (stream === null) this.#sendInOrder(job, job.ticket);
  }

  /** Reads a payload stream until it ends or proves too large for a message. */
  async #read(job: PendingJob, stream: PayloadStream): Promise<void> {
    const { timeoutMs, signal } = job.call;
    try {
      const options = { idleMs: timeoutMs, signal, onData: this.#order.progressed };
      const content = await toBytesOrSource(stream, this.#large.inlineBytesMax, options);
      if (!(content instanceof Uint8Array)) return this.#sendApart(job, content);
      if (job.settled) return;
      job.setPayload(content);
      job.until = performance.now() + timeoutMs;
      this.#sendInOrder(job, job.ticket!);
    } catch (error) {
      job.fail(error);
    }
  }

  #sendInOrder(job: PendingJob, ticket: Ticket): void {
    const { payload } = job.spec;
    const { medium } = this.#large;
    const isLarge = (): boolean => payload.length > this.#large.inlineBytesMax;
    const send = (): void => {
      if (isLarge() && !medium.fits(job)) {
        this.#sendApart(job, bytesSource(payload));
        return;
      }
      if (isLarge()) medium.add(job);
      this.#enterSubmitter(job);
      if (job.isMedium) ticket.setLeading(true);
      // If the job may yet need an upload, later jobs wait for its answer, except those with medium payloads.
      if (payload.length > this.#large.safeBytesMax) return;
      job.ticket = null;
      ticket.pass();
    };
    if (!isLarge()) {
      this.#whenDue(ticket, [job], send);
      return;
    }
    medium.whenMeasured(job, () => {
      if (!medium.fitsAlone(job)) return send();
      this.#whenDue(ticket, [job], send);
      // A predecessor may be in another submitter.
      if (job.spec.after.length === 0) ticket.follow(() => isLarge() && medium.fits(job));
    });
  }

  #submitAtomic(jobs: PendingJob[]): void {
    const send = (): void => {
      const submitter = this.#pickSubmitter(jobs.some((job) => keepsOrder(job.spec)));
      for (const job of jobs) job.generation = this.#order.enterSubmitter();
      submitter.addAtomic(jobs);
    };
    // The jobs are recorded afterwards, because they must not wait for each other.
    const ahead = jobs.flatMap((job) => this.#ticketsAhead(job));
    for (const job of jobs) this.#record(job);
    if (ahead.length === 0 && jobs.every((job) => this.#order.isFree(job.spec))) {
      send();
      return;
    }
    const ticket = this.#order.take(
      jobs.map((job) => job.spec),
      ahead,
    );
    for (const job of jobs) job.ticket = ticket;
    this.#whenDue(ticket, jobs, () => {
      send();
      ticket.pass();
    });
  }

  /** Calls `send` when the ticket of the jobs is due, unless they are settled or time out before. */
  #whenDue(ticket: Ticket, jobs: readonly PendingJob[], send: () => void): void {
    const { until, call } = jobs[0]!;
    const onDue = (): void => {
      for (const job of jobs) {
        job.until = this.#order.deadline(until, call.timeoutMs);
        job.renewId(this.#ids);
      }
      send();
    };
    const onLate = (): void => {
      for (const job of jobs) job.fail(timedOut('the submission', 'NOT_APPLIED'));
    };
    ticket.whenDueOrLate(until, call.timeoutMs, onDue, onLate);
  }

  #sendApart(job: PendingJob, source: Source): void {
    if (job.settled) source.close();
    else if (job.follower !== null) job.follower.runApart(source);
    else {
      job.isApart = true;
      this.#large.submit(job, source).then(
        (result) => job.succeed(result),
        (error: unknown) => job.fail(error),
      );
    }
  }

  #enterSubmitter(job: PendingJob): void {
    if (job.settled) return;
    job.generation = this.#order.enterSubmitter();
    this.#pickSubmitter(keepsOrder(job.spec)).add(job);
  }

  /**
   * Jobs with a key or rules use the first submitter, so that they keep their order. All others of one turn of the event loop use the
   * same submitter, so that they share frames. Each turn picks the one with the fewest unanswered jobs.
   */
  #pickSubmitter(usesFirst: boolean): Submitter {
    if (usesFirst || this.#submitters.length === 1) return this.#submitters[0]!;
    if (this.#currentSubmitter !== null) return this.#currentSubmitter;
    let best = this.#submitters[0]!;
    for (const submitter of this.#submitters) if (submitter.load < best.load) best = submitter;
    this.#currentSubmitter = best;
    setImmediate(() => {
      this.#currentSubmitter = null;
    });
    return best;
  }
}

/** True if a job has a key or rules, for which its order matters. */
function keepsOrder({ key, unique, groupId, after }: JobSpec): boolean {
  return key !== undefined || unique !== undefined || groupId !== '' || after.length > 0;
}

/** Rejects a job when the signal of its call is aborted, possibly at once. */
function observeSignal(job: PendingJob): void {
  const { signal } = job.call;
  if (signal === undefined) return;
  const stop = (): void => job.abandon(new AbortedError(signal, 'NOT_APPLIED'));
  whenAborted(signal, stop);
  job.whenSettled(() => signal.removeEventListener('abort', stop));
  if (signal.aborted) stop();
}

/** Returns the error of a call that fails as a whole. Its outcome covers all jobs. */
export function firstRefusal(results: readonly (SubmitResult | GearmeshError)[]): GearmeshError | null {
  let refused: GearmeshError | null = null;
  for (const result of results) {
    if (!(result instanceof GearmeshError)) continue;
    // Prefers an error that names the cause. An error with the code ABORTED only reports an unknown outcome.
    if (refused === null || (refused.code === 'ABORTED' && result.code !== 'ABORTED')) refused = result;
  }
  const isUntouched = results.every((one) => one instanceof GearmeshError && one.outcome === 'NOT_APPLIED');
  return refused === null || isUntouched ? refused : refused.inDoubt();
}
