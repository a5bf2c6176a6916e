import type { Clock } from '../../../shared/base/time/clock.js';
import {
  leaseAt,
  leaseRequest,
  leaseReturn,
  leaseStop,
  leaseWithdraw,
  leaseWithin,
} from '../../state/commands/leases.js';
import { outcomesBytes } from '../../state/encoding/batch-outcome.js';
import { GearmeshError } from '../../state/errors.js';
import { IN_PLACE_REASON } from '../../state/failure-types.js';
import type { Core } from '../../state/interface.js';
import { SINCE } from '../../state/levels.js';
import type { FunctionSpec } from '../../state/types.js';
import type { Assignment, CallOptions, LeaseRequest } from '../contract/interface.js';
import { inDoubt } from '../operations/in-doubt.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { proposeCommand, proposeForAnswer } from '../proposals/propose.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import { deadlineOf } from '../serving/session-parts.js';
import type { Undelivered } from '../serving/undelivered.js';

/** One waiting call. A repeated request adds another waiting call for the same session. */
interface Poll {
  readonly session: number;
  readonly finish: () => void;
}

export interface LeasePollsParts {
  readonly core: Core;
  readonly clock: Clock;
  readonly proposals: ProposalQueue;
  readonly reads: LinearizableReads;
  readonly undelivered: Undelivered;
}

interface Request extends LeaseRequest {
  /** False if the caller does not know the request id. */
  readonly isRepeatable: boolean;
}

/**
 * Leases jobs to workers without a stream. A call opens a session that takes the available jobs, or the first job that arrives.
 * The leases are part of the replicated state and belong to no node or connection: a repeated request with the same id gets the
 * same leases, also from another node.
 */
export class LeasePolls {
  readonly #parts: LeasePollsParts;
  /** The waiting calls of each session. The key is the id of the session. */
  readonly #waiting = new Map<number, Set<Poll>>();
  /** Sessions of waiting calls that got a job, or were removed, in the entries being applied. */
  readonly #assigned = new Set<number>();
  /** Interrupts each running call. */
  readonly #calls = new Set<(error: unknown) => void>();
  #closed = false;

  constructor(parts: LeasePollsParts) {
    this.#parts = parts;
  }

  lease(o: Request, call: CallOptions): Promise<readonly Assignment[]> {
    return new Promise((resolve, reject) => {
      const interrupt = (error: unknown): void => {
        if (!o.isRepeatable)
          void proposeCommand(this.#parts.proposals, leaseWithdraw(o), {
            repeatable: true,
            hasCaller: false,
            isAlwaysAccepted: true,
          });
        reject(error);
      };
      this.#calls.add(interrupt);
      const isOpen = (): boolean => this.#calls.has(interrupt);
      (o.isOrdered || o.isNext ? this.#leaseWaiting(o, call, isOpen) : this.#lease(o, call))
        .then(resolve, reject)
        .finally(() => this.#calls.delete(interrupt));
    });
  }

  /** Ends all calls without waiting for the log. Their jobs are released, unless a repeated request can get them at another node. */
  interrupt(error: GearmeshError): void {
    for (const interrupt of this.#calls) interrupt(inDoubt(error));
    this.#calls.clear();
    this.#endWaits();
  }

  /**
   * Requests only functions with waiting jobs, and then waits for all of them. Ordered functions are requested one by one, because
   * limits may hold their jobs back. A call without a wait writes nothing to the log if no job waits. `isOpen` is false after an
   * interruption.
   */
  async #leaseWaiting(o: Request, call: CallOptions, isOpen: () => boolean): Promise<readonly Assignment[]> {
    const { core, reads } = this.#parts;
    const hasJobs = ({ name }: FunctionSpec): boolean => {
      const queue = core.queue(o.namespace, name);
      return queue !== null && !queue.paused && queue.waiting.some((count) => count > 0);
    };
    if (!o.isNext && !hasJobs(o.functions[0]!)) await reads.linearizable(call.signal);
    for (const functions of o.isOrdered ? o.functions.map((fn) => [fn]) : [o.functions]) {
      if (!isOpen() || !functions.some(hasJobs)) continue;
      const jobs = await this.#lease({ ...o, waitMs: 0 }, call, functions);
      if (jobs.length > 0) return jobs;
    }
    const isRepeated = core.sessionOfRequest(o.namespace, o.requestId) !== 0;
    return isOpen() && (o.waitMs > 0 || isRepeated) ? this.#lease(o, call) : [];
  }

  async #lease(o: Request, call: CallOptions, functions = o.functions): Promise<readonly Assignment[]> {
    const { core, clock, proposals } = this.#parts;
    // The command would move an existing session to this node.
    this.#requirePermitted(core.sessionOfRequest(o.namespace, o.requestId), o, call);
    const fields = { ...o, functions, name: o.worker, host: o.host ?? '', max: o.maxJobs };
    const hasHost = fields.host !== '' && core.level >= SINCE.workerDrains;
    const command = hasHost ? leaseAt(fields) : o.bytesMax > 0 ? leaseWithin(fields) : leaseRequest(fields);
    const session = await proposeForAnswer(proposals, command, {
      signal: call.signal,
      repeatable: 'same effect',
      result: ({ value }) => value,
      // The caller has given up, so its session must not take jobs that arrive later.
      onAbandoned: (opened) => {
        if (this.#waiting.has(opened) || !this.#isPermitted(opened, o, call)) return;
        // After a failure, the node may have closed its state.
        void this.#stop(opened).then((isStopped) => isStopped && this.#returnUnsent(opened, o));
      },
    });
    // The replica may not have had the session at the first check.
    this.#requirePermitted(session, o, call);
    const hasJobs = (): boolean => core.heldTokens(session).length > 0;
    if (hasJobs()) return this.#answer(session, o, call);
    if (o.waitMs > 0 && !this.#closed && call.signal?.aborted !== true) {
      await new Promise<void>((resolve) => {
        const finish = (): void => {
          if (!this.#leave(poll)) return;
          timer.cancel();
          call.signal?.removeEventListener('abort', finish);
          resolve();
        };
        const poll: Poll = { session, finish };
        const timer = clock.setTimer(o.waitMs, finish);
        this.#join(poll);
        call.signal?.addEventListener('abort', finish, { once: true });
      });
    }
    // A job may be assigned before the stop takes effect.
    const stopped = hasJobs() || this.#waiting.has(session) || (await this.#stop(session));
    if (hasJobs() || call.signal?.aborted !== true) return this.#answer(session, o, call);
    throw new GearmeshError('CANCELLED', { outcome: stopped ? 'NOT_APPLIED' : 'UNKNOWN' });
  }

  /** Loads the jobs of the session as soon as the answer has room. If the caller has left, they return to their queues instead. */
  #answer(
    session: number,
    o: Request,
    { room, signal }: CallOptions,
  ): readonly Assignment[] | Promise<readonly Assignment[]> {
    const { core, undelivered } = this.#parts;
    const unsent = (): GearmeshError => new GearmeshError('CANCELLED', { outcome: 'UNKNOWN' });
    if (signal?.aborted && this.#returnUnsent(session, o)) throw unsent();
    const tokens = core.heldTokens(session);
    let bytes = 0;
    for (const token of room ? tokens : []) bytes += core.assignmentBytes(core.seqOfToken(token));
    const turn = room?.reserve(bytes) ?? null;
    if (turn === null) return this.#limitBytes(session, this.#assignments(session), o.bytesMax);
    for (const token of tokens) undelivered.add(token);
    return turn.then((hasRoom) => {
      const timeouts = new Map(tokens.map((token) => [token, undelivered.delete(token)]));
      if (!hasRoom) {
        this.#returnUnsent(session, o);
        throw unsent();
      }
      const jobs = this.#assignments(session).map((one) => {
        const runTimeoutMs = timeouts.get(one.token) ?? one.job.runTimeoutMs;
        return { ...one, job: { ...one.job, runTimeoutMs } };
      });
      return this.#limitBytes(session, jobs, o.bytesMax);
    });
  }

  /** Returns the jobs of an answer that is not sent, at no cost. False if there are none, or if their leases must expire. */
  #returnUnsent(session: number, o: Request): boolean {
    const { core, proposals } = this.#parts;
    const tokens = core.heldTokens(session);
    if (tokens.length === 0) return false;
    if (o.isRepeatable)
      void proposeCommand(proposals, leaseReturn({ session }), { repeatable: true, isAlwaysAccepted: true });
    else void this.#release(session, tokens, IN_PLACE_REASON);
    return true;
  }

  /** True while a call waits for jobs. */
  get hasWaitingCalls(): boolean {
    return this.#waiting.size > 0;
  }

  assigned(session: number): void {
    if (this.#waiting.size === 0) return;
    if (this.#waiting.has(session)) this.#assigned.add(session);
  }

  /** Resolves the calls whose session has changed. Called after entries were applied. */
  deliver(): void {
    if (this.#assigned.size === 0) return;
    for (const session of this.#assigned) {
      for (const poll of [...(this.#waiting.get(session) ?? [])]) poll.finish();
    }
    this.#assigned.clear();
  }

  /**
   * Resolves the waiting calls whose session has a job or no longer exists. Called when the incarnation of the node has ended,
   * because a node that installs a snapshot misses the assignments in the skipped entries.
   */
  resync(): void {
    for (const session of this.#waiting.keys()) {
      const known = this.#parts.core.session(session);
      if (known === null || known.held > 0) this.#assigned.add(session);
    }
    this.deliver();
  }

  /** The node stops: resolves all waiting calls. */
  close(): void {
    this.#closed = true;
    this.#endWaits();
  }

  #endWaits(): void {
    for (const session of this.#waiting.keys()) this.#assigned.add(session);
    this.deliver();
  }

  /**
   * False if the session has a function that the request does not name and the caller may not work. Another caller opened such
   * a session with the same request id.
   */
  #isPermitted(session: number, o: LeaseRequest, call: CallOptions): boolean {
    const known = this.#parts.core.session(session);
    if (known === null) return true;
    const requested = new Set(o.functions.map(({ name }) => name));
    return known.functions.every(({ name }) => requested.has(name) || call.mayWork?.(name) === true);
  }

  #requirePermitted(session: number, o: LeaseRequest, call: CallOptions): void {
    if (this.#isPermitted(session, o, call)) return;
    throw new GearmeshError('ID_REUSED', {
      message: 'request_id is in use by a request for other functions: use a new id for each new request',
    });
  }

  #join(poll: Poll): void {
    const polls = this.#waiting.get(poll.session);
    if (polls === undefined) this.#waiting.set(poll.session, new Set([poll]));
    else polls.add(poll);
  }

  #leave(poll: Poll): boolean {
    const polls = this.#waiting.get(poll.session);
    if (polls === undefined || !polls.delete(poll)) return false;
    if (polls.size === 0) this.#waiting.delete(poll.session);
    return true;
  }

  /**
   * Returns the jobs that fit into `bytesMax` bytes, at least the first one, and releases the rest without counting their
   * attempts. Usually all jobs fit, because the state machine applies the limit too. The exception is a
   * repeated request with a smaller limit.
   */
  #limitBytes(
    session: number,
    jobs: readonly Assignment[],
    bytesMax: number,
  ): readonly Assignment[] | Promise<readonly Assignment[]> {
    let bytes = 0;
    const end = jobs.findIndex(({ job }, i) => {
      bytes += this.#parts.core.assignmentBytes(job.seq);
      return i > 0 && bytes > bytesMax;
    });
    if (end < 0) return jobs;
    const kept = new Set(jobs.slice(0, end).map(({ token }) => token));
    // Payloads are views into the state, so they are read again after the commit.
    const others = jobs.slice(end).map(({ token }) => token);
    return this.#release(session, others, 'the job exceeded the size limit of the answer').then(() =>
      this.#assignments(session).filter(({ token }) => kept.has(token)),
    );
  }

  /** Returns jobs to their queues. If that fails, their leases expire. */
  #release(session: number, tokens: readonly number[], reason: string): Promise<boolean> {
    const outcomes = tokens.map(
      (token) => ({ kind: 'release', seq: this.#parts.core.seqOfToken(token), token, reason }) as const,
    );
    const epoch = this.#parts.core.session(session)?.epoch ?? 0;
    return proposeCommand(
      this.#parts.proposals,
      { bytes: outcomesBytes(outcomes), encode: (builder) => builder.outcomes(session, epoch, 0, outcomes) },
      { repeatable: true, isAlwaysAccepted: true },
    );
  }

  #assignments(session: number): Assignment[] {
    const { core } = this.#parts;
    const jobs: Assignment[] = [];
    for (const token of core.heldTokens(session)) {
      const seq = core.seqOfToken(token);
      const job = seq === 0 ? null : core.assignedJob(seq);
      if (job === null) continue;
      const deadlineWall = deadlineOf(job, core.lease(token)?.endWall);
      jobs.push({ token, attempt: job.attempt, deadlineWall, job });
    }
    return jobs;
  }

  /** Ends the assignment of jobs to the session. Resolves with false if it is unknown whether that was applied. */
  #stop(session: number): Promise<boolean> {
    return proposeCommand(this.#parts.proposals, leaseStop({ session }), { repeatable: true });
  }
}
