import type { Command } from '../../state/commands/declare.js';
import {
  acks,
  passReserved,
  progress,
  reserveAhead,
  returnAhead,
  returnUnacknowledged,
} from '../../state/commands/leases.js';
import { appendLog } from '../../state/commands/reports.js';
import { credit, sessionClose, sessionDetach, sessionFunctions } from '../../state/commands/sessions.js';
import { outcomesBytes } from '../../state/encoding/batch-outcome.js';
import type { GearmeshError } from '../../state/errors.js';
import { IN_PLACE_REASON } from '../../state/failure-types.js';
import type { FunctionSpec, LeaseLostReason, Outcome } from '../../state/types.js';
import { proposeWithBlobs } from '../blobs/references.js';
import type {
  Assignment,
  OutcomeResult,
  SessionOutcome,
  SessionPort,
  WorkerSession,
} from '../contract/interface.js';
import { nameOf } from '../known/memory-room.js';
import { leaseError } from '../operations/answers.js';
import { proposeCommand, proposeForAnswer } from '../proposals/propose.js';
import { AckWatch } from './ack-watch.js';
import { Acknowledgements } from './acknowledgements.js';
import { AssignmentQueue } from './assignment-queue.js';
import { JobPace } from './job-pace.js';
import { placeOutcome, resultBlob, splitOutcomes } from './outcome-parts.js';
import { SentJobs } from './sent-jobs.js';
import { hasEnded, type SessionStart, type SessionsParts, sessionContinues } from './session-parts.js';
import type { StartReports } from './start-reports.js';

/** Age of a lease at which the worker's acknowledgement is written to the log. Most leases end earlier and need no entry. */
const ACK_AFTER_MS = 1_000;
/** Minimum interval between two log entries for the progress of one job. Watchers get every report directly. */
const PROGRESS_MS = 1_000;
/** Time after a wait for room in which a worker may still be sending the outcomes that have piled up behind it. */
const BACKLOG_MS = 5_000;

/**
 * A session whose worker is connected to this node. Turns messages of the worker into commands, and applied changes into
 * messages. Lease tokens can be guessed, so a message about the lease of another session needs the consent of the port.
 */
export class LocalSession implements WorkerSession {
  readonly id: number;
  readonly epoch: number;
  readonly secret: Uint8Array;
  readonly graceMs: number;
  readonly lostTokens: readonly number[];
  readonly namespace: string;
  readonly port: SessionPort;
  readonly #parts: SessionsParts;
  readonly #starts: StartReports;
  /** True if the edge reports the start of each reserved job. Otherwise a job starts with its acknowledgement. */
  readonly #reserves: boolean;
  readonly #queue: AssignmentQueue;
  readonly #pace = new JobPace();
  /** True once the worker was asked to leave this node. */
  #isLeaving = false;
  /** Jobs that were reserved ahead and sent to the worker, which has not acknowledged them yet. Ascending. */
  readonly #sentAhead: number[] = [];
  readonly #onEnd: (session: LocalSession) => void;
  readonly #needsDelivery: (session: LocalSession) => void;
  #open = true;
  /** The worker was asked to move to another node, or will be after a delay. */
  isRedirected = false;
  readonly #acks = new Acknowledgements();
  readonly #ackWatch = new AckWatch();
  /** Monotonic ms at which progress was last written to the log. The key is the lease token. */
  readonly #progressLogged = new Map<number, number>();
  readonly #sent: SentJobs;
  /** Number of outcomes that are proposed and not applied yet. */
  #settling = 0;
  /** Rest of `BACKLOG_MS`. */
  #backlogMs = 0;

  constructor(
    parts: SessionsParts,
    o: SessionStart,
    starts: StartReports,
    onEnd: (session: LocalSession) => void,
    needsDelivery: (session: LocalSession) => void,
  ) {
    this.#parts = parts;
    this.#starts = starts;
    this.#sent = new SentJobs(parts);
    this.#reserves = parts.core.session(o.id)?.reserves === true;
    const { core, clock } = parts;
    this.#queue = new AssignmentQueue(
      {
        core,
        clock,
        undelivered: parts.undelivered,
        creditOwed: this.deliver,
        proposeReturn: (after, isLate) => this.#returnAhead(after, isLate),
        reserve: (bytes) => o.port.reserve?.(bytes, this.deliver) ?? true,
      },
      o.credit,
    );
    this.id = o.id;
    this.epoch = o.epoch;
    this.secret = o.secret;
    this.graceMs = parts.core.settings.sessionGraceMs;
    this.namespace = o.namespace;
    this.port = o.port;
    this.lostTokens = o.lostTokens;
    this.#onEnd = onEnd;
    this.#needsDelivery = needsDelivery;
    this.#acks.confirm(o.heldTokens);
    this.#acks.add(o.heldTokens, clock.monotonicMs());
    // A cancellation may have come while the worker had no stream, or may have been lost with the last one.
    for (const token of o.heldTokens) {
      const cancel = core.lease(token)?.cancel;
      if (cancel) o.port.cancelRequested(token, cancel.reason, cancel.graceMs);
    }
  }

  settle(outcomes: readonly SessionOutcome[], credit: number, startNow = false): Promise<OutcomeResult[]> {
    if (outcomes.every((one) => resultBlob(one) === null)) return this.#settleAll(outcomes, credit, startNow);
    let remaining = credit;
    return proposeWithBlobs<OutcomeResult>(this.#parts.blobs, {
      refs: outcomes.map(resultBlob),
      field: 'result_blob',
      propose: (positions) => {
        // The credit is a total, so only the first of these proposals needs it.
        const granted = remaining;
        remaining = 0;
        return this.#settleAll(
          positions.map((position) => outcomes[position]!),
          granted,
          startNow,
        );
      },
      refused: (position, error) => ({ token: outcomes[position]!.token, revision: 0, error }),
    });
  }

  #settleAll(
    outcomes: readonly SessionOutcome[],
    credit: number,
    startNow: boolean,
  ): Promise<OutcomeResult[]> {
    if (outcomes.length <= 1) return this.#settlePart(outcomes, credit, startNow);
    const parts = splitOutcomes(outcomes);
    // The credit must be applied after all outcomes of the call, so it is proposed with the last part.
    const last = parts.length - 1;
    const results = parts.map((part, i) => this.#settlePart(part, i === last ? credit : 0, startNow));
    return Promise.all(results).then((all) => all.flat());
  }

  #settlePart(
    outcomes: readonly SessionOutcome[],
    credit: number,
    startNow: boolean,
  ): Promise<OutcomeResult[]> {
    if (!this.#open) return Promise.reject(sessionContinues('the session is no longer attached here'));
    const { core, clock, proposals } = this.#parts;
    const nowMs = clock.monotonicMs();
    for (const { token } of outcomes) this.#pace.ended(token, nowMs);
    const running = this.#sent.size - this.#settling;
    this.#settling += outcomes.length;
    const jobs = credit === 0 ? [] : this.#takeJobs(credit);
    const ahead = credit === 0 ? null : this.#aheadCommand(running);
    const total = credit === 0 ? 0 : this.#queue.takeCredit();
    const settled = new Promise<OutcomeResult[]>((resolve, reject) => {
      const placed: Outcome[] = [];
      for (const outcome of outcomes) {
        if (this.#isForbidden(outcome.token)) {
          // No lease has the token 0, so the answer is LEASE_LOST.
          placed.push(placeOutcome({ ...outcome, token: 0 }, 0));
        } else {
          // An edge can release a job that has not reached its worker.
          if (outcome.kind !== 'release') this.#ackWatch.named(outcome.token);
          this.#settleStart(outcome);
          const seq = core.seqToSettle(this.namespace, outcome.jobId, outcome.token);
          placed.push(placeOutcome(outcome, seq));
        }
      }
      const results = new Array<OutcomeResult>(outcomes.length);
      proposals.propose({
        bytes: outcomesBytes(placed) + (ahead?.bytes ?? 0),
        repeatable: false,
        // A Gearman worker cannot repeat an outcome, so its edge limits the bytes.
        isAlwaysAccepted: this.#reserves,
        mayWait: jobs.length > 0 && ahead !== null,
        encode: (builder) => {
          builder.outcomes(this.id, this.epoch, total, placed, startNow);
          ahead?.encode(builder);
        },
        outcome: (position, _, refusal, revision) => {
          const error = refusal === null ? null : leaseError(refusal, placed[position]!, core);
          results[position] = { token: outcomes[position]!.token, revision, error };
        },
        done: () => {
          this.#settling -= outcomes.length;
          // Read after the batch, when the jobs have the states that result from the outcomes.
          for (let i = 0; i < results.length; i++) {
            const { token, error } = results[i]!;
            const accepted = error === null ? placed[i]! : null;
            this.#sent.settled(token, accepted, nowMs);
            if (accepted?.kind === 'fail')
              results[i] = { ...results[i]!, jobEnded: hasEnded(core, accepted) };
          }
          resolve(results);
        },
        failed: (error) => {
          this.#settling -= outcomes.length;
          reject(error);
        },
      });
    });
    if (jobs.length > 0) this.port.assigned(jobs);
    return settled;
  }

  /** An outcome implies the start. A release does not, but a job that a gRPC worker returns must go to the end of its queue. */
  #settleStart({ kind, token }: SessionOutcome): void {
    if (!this.#reserves && !this.#queue.mayHaveAhead) return;
    // A worker need not acknowledge a job whose outcome it sends at once.
    const at = this.#sentAhead.indexOf(token);
    if (at >= 0) this.start(this.#sentAhead.splice(at, 1)[0]!);
    if (kind === 'release' && !this.#reserves) this.#starts.reportNow([token]);
    else this.#starts.remove(token);
    if (kind !== 'release' || !this.#reserves) return;
    // A reserved or unacknowledged job returns to the head of its queue, so the jobs behind it must return too.
    this.#acknowledgeUntil(Number.POSITIVE_INFINITY);
    this.#queue.returnAhead();
  }

  /** A worker that runs many jobs at once gains nothing, because it is not idle while it waits for the log. */
  #aheadCommand(running: number): Command | null {
    const { core } = this.#parts;
    const count = this.#pace.depth;
    if (count < Math.max(1, running) || this.#isLeaving || this.#queue.isReturning) return null;
    if (!core.mayFillAhead(this.id)) return null;
    this.#queue.mayHaveAhead = true;
    return reserveAhead({ session: this.id, epoch: this.epoch, count });
  }

  #returnAhead(after: number, isLate: boolean): void {
    if (isLate) this.#pace.reset();
    this.#parts.proposals.propose({
      ...returnAhead({ ...this.#named, after }),
      repeatable: false,
      hasCaller: false,
      isAlwaysAccepted: true,
      command: (_, { value }) => this.#queue.returned(value),
      // Jobs may have waited behind those that were returned.
      done: () => this.#needsDelivery(this),
      // The proposal fails only if the incarnation ends, and with it this attachment.
      failed: () => {},
    });
  }

  credit(total: number): void {
    const jobs = this.#takeJobs(total);
    this.#proposeCredit();
    if (jobs.length > 0) this.port.assigned(jobs);
  }

  #proposeCredit(): void {
    this.#propose(credit({ ...this.#named, total: this.#queue.takeCredit() }));
  }

  pass(token: number, to: number): Promise<unknown> {
    if (this.#isForbidden(token)) return Promise.resolve();
    this.#queue.returnAhead();
    const options = { repeatable: false, isAlwaysAccepted: true };
    return proposeCommand(this.#parts.proposals, passReserved({ token, to }), options);
  }

  ack(tokens: readonly number[]): void {
    const upTo = this.#acks.confirm(tokens);
    this.#ackWatch.named(upTo);
    while (this.#sentAhead.length > 0 && this.#sentAhead[0]! <= upTo) this.start(this.#sentAhead.shift()!);
  }

  start(token: number): void {
    if (this.#isForbidden(token)) return;
    this.#ackWatch.named(token);
    this.#starts.add(token);
    this.#sent.started(token, this.#parts.clock.monotonicMs());
  }

  progress(token: number, numerator: number, denominator: number, message: string): void {
    const seq = this.#parts.core.seqOfToken(token);
    if (seq === 0 || this.#isForbidden(token)) return;
    this.#parts.liveData.progress(seq, token, numerator, denominator, message);
    const now = this.#parts.clock.monotonicMs();
    const last = this.#progressLogged.get(token);
    if (last !== undefined && now - last < PROGRESS_MS) return;
    this.#progressLogged.set(token, now);
    this.#propose(progress({ ...this.#named, token, numerator, denominator, message }), false);
  }

  data(token: number, first: number, chunks: readonly Uint8Array[]): void {
    const seq = this.#parts.core.seqOfToken(token);
    if (seq === 0 || this.#isForbidden(token)) return;
    this.#parts.liveData.data(seq, token, first, chunks);
  }

  log(token: number, offset: number | null, text: Uint8Array): void {
    const { core } = this.#parts;
    if (core.seqOfToken(token) === 0 || this.#isForbidden(token)) return;
    this.#propose(appendLog({ token, offset, text }), false);
  }

  stuck(slots: number): void {
    if (this.#open) this.#parts.stuck.set(this.id, slots);
  }

  changeFunctions(functions: readonly FunctionSpec[]): Promise<void> {
    this.#queue.returnAhead();
    const command = sessionFunctions({ ...this.#named, functions });
    return this.#parts.memory.forFunctions(this.namespace, functions, nameOf, () =>
      proposeForAnswer(this.#parts.proposals, command, { repeatable: 'same answer', result: () => {} }),
    );
  }

  detach(): void {
    if (!this.#open) return;
    this.#queue.returnAhead();
    this.#release(this.#queue.takeWaiting());
    this.#end();
    // Report pending starts before the detach: the jobs that the worker has just started are lost with it, and their attempts
    // must count.
    this.#starts.reportNow(this.#parts.core.heldTokens(this.id));
    this.#acknowledgeUntil(Number.POSITIVE_INFINITY);
    this.#propose(sessionDetach(this.#named));
  }

  close(): Promise<void> {
    if (!this.#open) return Promise.resolve();
    this.#release(this.#queue.takeWaiting());
    this.#end();
    return new Promise((resolve, reject) => {
      this.#parts.proposals.propose({
        ...sessionClose(this.#named),
        repeatable: true,
        isAlwaysAccepted: true,
        done: () => resolve(),
        failed: reject,
      });
    });
  }

  lost(token: number, reason: LeaseLostReason): void {
    this.#sent.delete(token);
    if (!this.#queue.withholds(token)) this.port.leasesLost([{ token, reason }]);
  }

  /** The state machine ended the session or its connection (attached elsewhere, closed, expired). The worker gets the reason. */
  ended(error: GearmeshError | null): void {
    if (!this.#open) return;
    this.#end();
    this.port.closed(error);
  }

  /** Called while an assignment is applied. `deliver` follows. */
  assigned(seq: number, token: number): void {
    this.#queue.add(seq, token);
  }

  cancelRequested(token: number, reason: string, graceMs: number): void {
    if (!this.#queue.remove(token)) this.port.cancelRequested(token, reason, graceMs);
    else this.#release([token], reason);
  }

  /** Returns jobs that the worker has not received. If that fails, their leases end with the session or a grace period. */
  #release(tokens: readonly number[], reason = IN_PLACE_REASON): void {
    const outcomes = tokens.map((token) => ({ kind: 'release', token, jobId: '', reason }) as const);
    if (outcomes.length > 0) this.#settleAll(outcomes, 0, false).catch(() => {});
  }

  /** Stops reserving jobs ahead, because the worker is asked to leave this node. */
  prepareToLeave(): void {
    this.#isLeaving = true;
    this.#queue.returnAhead();
    this.#release(this.#queue.takeWaiting());
  }

  /** Sends the jobs that were assigned in this turn, or have waited for room. */
  readonly deliver = (): void => {
    if (!this.#open) return;
    const jobs = this.#takeJobs(0);
    if (this.#queue.isCreditOwed) this.#proposeCredit();
    if (jobs.length > 0) this.port.assigned(jobs);
  };

  /** Returns the jobs that the worker can receive with this total credit; 0: no change. The caller must send them. */
  #takeJobs(total: number): Assignment[] {
    const { core, clock } = this.#parts;
    const jobs: Assignment[] = [];
    const tokens: number[] = [];
    this.#queue.grant(total);
    this.#queue.take((job, isAhead, postponedMs) => {
      const { token, attempt, runTimeoutMs } = job;
      this.#sent.add(job);
      this.#ackWatch.sent(token, job.payload.length + (job.checkpoint?.value.length ?? 0));
      if (job.state === 'running') {
        const fromWall = postponedMs === null ? job.startedWall : clock.wallMs();
        jobs.push({
          token,
          attempt,
          deadlineWall: this.#deadline(postponedMs ?? runTimeoutMs, fromWall),
          job,
        });
        tokens.push(token);
      } else if (isAhead && !this.#reserves) {
        const deadlineWall = this.#deadline(runTimeoutMs, core.wall);
        jobs.push({ token, attempt: attempt + 1, deadlineWall, job });
        this.#sentAhead.push(token);
      } else {
        // A reserved job is acknowledged by its start.
        jobs.push({ token, attempt, deadlineWall: 0, job });
      }
    });
    if (jobs.length === 0) return jobs;
    const sinceMs = clock.monotonicMs();
    this.#pace.began(jobs[0]!.token, sinceMs);
    this.#acks.add(tokens, sinceMs);
    for (const token of tokens) this.#sent.started(token, sinceMs);
    return jobs;
  }

  /** A stall of the log before the delivery does not count for the run timeout. */
  #deadline(runTimeoutMs: number, startedWall: number): number {
    const { clock, stallMs } = this.#parts;
    return runTimeoutMs && Math.max(startedWall, Math.floor(clock.wallMs() - stallMs)) + runTimeoutMs;
  }

  checkAcknowledgements(passedMs: number): void {
    const { core } = this.#parts;
    const held = (): readonly number[] => core.heldTokens(this.id);
    this.#backlogMs = this.port.isHeld ? BACKLOG_MS : Math.max(0, this.#backlogMs - passedMs);
    if (this.#backlogMs > 0) this.#parts.undelivered.keep(held());
    const tokens = this.#ackWatch.check(passedMs, core.settings.ackTimeoutMs, this.port.activity ?? 0, held);
    if (tokens.length === 0) return;
    this.#release(this.#queue.takeWaiting());
    this.#propose(returnUnacknowledged({ ...this.#named, tokens }));
  }

  /** Acknowledges older leases in the log. Must be called about once a second. */
  acknowledge(ageMs = ACK_AFTER_MS): void {
    const { core, clock } = this.#parts;
    this.#acknowledgeUntil(clock.monotonicMs() - ageMs);
    for (const token of this.#progressLogged.keys()) {
      if (core.seqOfToken(token) === 0) this.#progressLogged.delete(token);
    }
  }

  /** Acknowledges in the log the leases that were assigned up to this time (monotonic ms) and confirmed by the worker. */
  #acknowledgeUntil(before: number): void {
    const held = this.#acks.takeUntil(before, (token) => this.#parts.core.seqOfToken(token) !== 0);
    if (held.length > 0) this.#propose(acks({ ...this.#named, tokens: held }));
  }

  #isForbidden(token: number): boolean {
    return this.#parts.core.isForeignLease(this.id, token) && this.port.mayUseLease?.(token) !== true;
  }

  #end(): void {
    this.stuck(0);
    this.#open = false;
    this.#queue.stop();
    this.#onEnd(this);
  }

  /** Proposes a command without waiting for its answer. If this node fails first, its NodeDown detaches the session. */
  #propose(command: Command, isAlwaysAccepted = true): void {
    void proposeCommand(this.#parts.proposals, command, {
      repeatable: false,
      hasCaller: false,
      isAlwaysAccepted,
    });
  }

  /** The session and its epoch, as commands name them. */
  get #named(): { readonly session: number; readonly epoch: number } {
    return { session: this.id, epoch: this.epoch };
  }
}
