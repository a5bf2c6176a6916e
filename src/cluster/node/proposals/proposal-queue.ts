import { invariant } from '../../../shared/base/invariant.js';
import type { Log } from '../../../shared/base/log.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { GearmeshError } from '../../state/errors.js';
import type { BatchBuilder, Core } from '../../state/interface.js';
import { limitReached } from '../../state/limits.js';
import type { CommandResult, Disposition, Effects, Refusal } from '../../state/types.js';
import type { NodeObserver } from '../contract/options.js';

/** Maximum size of a batch with several proposals, so that it fits into one log entry of at most 1 MiB. */
export const BATCH_BYTES = 768 * 1024;
/** Maximum number of this node's batches that are encoded and not applied yet. */
const WINDOW_BATCHES = 64;
/** Time after which a batch that is not applied is sent again. The leader drops duplicates. */
const RESEND_MS = 1_000;
/** Longest time for which proposals with `mayWait` are gathered, milliseconds. */
const GATHER_MS = 4;

/**
 * Receives the answers to the commands of one proposal while its batch is applied. `position` counts the answers of this
 * proposal from 0.
 */
export type AnswerHandler = Partial<Pick<Effects, 'submitted' | 'outcome' | 'command'>>;

/** The commands of one call, to be encoded into a batch. */
export interface Proposal extends AnswerHandler {
  /** Upper bound of the encoded size in bytes, so that no batch becomes too large. */
  readonly bytes: number;
  /** Adds the commands to a batch. Called again if the batch is discarded or the proposal is repeated. */
  encode(builder: BatchBuilder): void;
  /** Called after all answers. `revision`: log index of the entry that contained the commands. */
  done(revision: number): void;
  /** Called instead of `done` if the commands were not applied, or if that is unknown: see `error.outcome`. */
  failed(error: GearmeshError): void;
  /** True if the commands are idempotent, for example by job id or lease token, and may be repeated in a later batch. */
  readonly repeatable: boolean;
  /** Called before a retry whose first attempt may have been applied. */
  beforeRetry?(): void;
  /** False if no caller waits for the answer. A stopping node does not wait for such a proposal. */
  readonly hasCaller?: false;
  /**
   * True if the queue accepts the proposal even above `pendingBytesMax`: for small commands that no caller would retry, for
   * example the end of a session or its credit.
   */
  readonly isAlwaysAccepted?: boolean;
  /** True if no worker waits for the commands, so that they can share a batch with those of the next milliseconds. */
  readonly mayWait?: boolean;
  /** True if the caller can turn to another node: see `interrupt`. Answers and `done` may then follow `failed`. */
  readonly isInterruptible?: boolean;
}

/** A proposal in a batch, with the positions of its answers: from `first`, up to but not including `end`. */
interface PlacedProposal {
  readonly proposal: Proposal;
  readonly first: number;
  readonly end: number;
}

interface Batch {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly calls: readonly PlacedProposal[];
  /** Number of answers to expect. */
  readonly answers: number;
  readonly createdMs: number;
  /** Monotonic ms at which the batch was last sent. -1 if it never was: then it has certainly not been applied. */
  sentMs: number;
}

export interface ProposalQueueParts {
  readonly core: Core;
  readonly builder: BatchBuilder;
  readonly clock: Clock;
  readonly log: Log;
  readonly observer: NodeObserver;
  /** Maximum size of all pending proposals together. Further ones are rejected. */
  readonly pendingBytesMax: number;
  /** Sends a batch to the leader, which may be this node. Returns false if that is not possible now. */
  readonly deliver: (incarnation: number, batchNumber: number, bytes: Uint8Array) => boolean;
  /** True if this node can send a batch to the leader now. */
  readonly leaderInReach: () => boolean;
  readonly scheduleTurn: () => void;
}

/**
 * The queue of this node's proposals on their way into the log. The proposals of one turn of the event loop become one batch.
 * Batches are numbered within the incarnation of the node and stay in the queue until this node has applied them, so that a
 * lost batch can be sent again. The state machine applies each number once, in ascending order.
 */
export class ProposalQueue {
  readonly #parts: ProposalQueueParts;
  /** Proposals that are not encoded yet. */
  #waiting: Proposal[] = [];
  #waitingBytes = 0;
  /** Runs while all waiting proposals have `mayWait`. */
  #gathering: Timer | null = null;
  /** Current incarnation of this node; 0 while it is not registered in the log. */
  #incarnation = 0;
  /** Number of the next batch. */
  #nextNumber = 1;
  /** Batches that are encoded and not applied yet, in order of their numbers. */
  #inFlight: Batch[] = [];
  #inFlightBytes = 0;
  /** Index in `#inFlight` of the first batch to send. */
  #firstUnsent = 0;
  /** The batch of this node that is being applied. */
  #applying: Batch | null = null;
  /** Index in `#applying.calls` of the call that was answered last. */
  #applyingCall = 0;
  /** Error for new proposals after `close`; null while the queue is open. */
  #closed: GearmeshError | null = null;
  /** See `interrupt`. */
  #rejection: (() => GearmeshError) | null = null;
  /** Proposals that wait for a retry although the first attempt may have been applied. */
  readonly #maybeApplied = new WeakSet<Proposal>();
  /** Proposals that may still be applied although their callers no longer wait. */
  readonly #abandoned = new WeakSet<Proposal>();

  constructor(parts: ProposalQueueParts) {
    this.#parts = parts;
  }

  get incarnation(): number {
    return this.#incarnation;
  }

  /** Size of all proposals that are not applied yet, bytes. */
  get pendingBytes(): number {
    return this.#waitingBytes + this.#inFlightBytes;
  }

  /** True while a caller waits for an answer. Iterates over all pending proposals: intended for the stop of the node. */
  get hasWaitingCallers(): boolean {
    const awaits = (one: Proposal): boolean => one.hasCaller !== false && !this.#abandoned.has(one);
    return (
      this.#waiting.some(awaits) ||
      this.#inFlight.some((batch) => batch.calls.some((call) => awaits(call.proposal)))
    );
  }

  /**
   * Adds a proposal to the next batch, or fails it at once if the queue is full or closed. Returns a function that withdraws the
   * proposal if its caller gives up. That function returns false if the proposal was or may be applied, or has already failed.
   */
  propose(proposal: Proposal): () => boolean {
    const rejection = this.#closed ?? (proposal.isInterruptible && this.#rejection?.());
    if (rejection) {
      proposal.failed(rejection);
      return () => false;
    }
    if (
      proposal.isAlwaysAccepted !== true &&
      this.pendingBytes + proposal.bytes > this.#parts.pendingBytesMax
    ) {
      proposal.failed(
        limitReached(
          'pendingBytesMax',
          this.#parts.pendingBytesMax,
          `this node has ${this.pendingBytes} bytes of pending proposals`,
          100,
        ),
      );
      return () => false;
    }
    const isFirst = this.#waiting.push(proposal) === 1;
    this.#waitingBytes += proposal.bytes;
    if (proposal.mayWait !== true) this.#stopGathering();
    else if (isFirst) this.#gathering ??= this.#parts.clock.setTimer(GATHER_MS, this.#stopGathering);
    return () => {
      this.#unpackUnsent();
      const at = this.#waiting.indexOf(proposal);
      if (at < 0) {
        this.#abandoned.add(proposal);
        return false;
      }
      this.#waiting.splice(at, 1);
      this.#waitingBytes -= proposal.bytes;
      return !this.#maybeApplied.has(proposal);
    };
  }

  readonly #stopGathering = (): void => {
    this.#gathering?.cancel();
    this.#gathering = null;
    this.#parts.scheduleTurn();
  };

  /**
   * Encodes and sends the waiting proposals. Without an incarnation or a leader the proposals stay unencoded, so that they can be
   * withdrawn and fail with a known outcome.
   */
  flush(): void {
    if (this.#incarnation === 0) return;
    this.#send();
    while (
      this.#waiting.length > 0 &&
      this.#gathering === null &&
      this.#firstUnsent === this.#inFlight.length &&
      // A sick node may apply nothing, but the last outcomes of its workers must still reach the leader.
      (this.#inFlight.length < WINDOW_BATCHES || this.#rejection !== null) &&
      this.#parts.leaderInReach()
    ) {
      this.#encode();
      this.#send();
    }
  }

  /**
   * Sends the batches again from this number on: after a change of leader, a new connection to the leader, or a gap that the
   * leader reported.
   */
  resendFrom(batchNumber: number): void {
    let at = this.#inFlight.findIndex((batch) => batch.number >= batchNumber);
    if (at < 0) at = this.#inFlight.length;
    this.#firstUnsent = Math.min(this.#firstUnsent, at);
    this.#parts.scheduleTurn();
  }

  /** Called a few times per second: sends the batches again if the oldest one is not applied after `RESEND_MS`. */
  check(): void {
    const oldest = this.#inFlight[0];
    if (oldest === undefined || this.#firstUnsent === 0) {
      if (oldest !== undefined) this.#parts.scheduleTurn();
      return;
    }
    if (this.#parts.clock.monotonicMs() - oldest.sentMs > RESEND_MS) this.resendFrom(oldest.number);
  }

  /** Starts a new incarnation. Its batches are numbered from 1. */
  begin(incarnation: number): void {
    invariant(this.#inFlight.length === 0, 'no batch of an earlier incarnation is in flight', {
      incarnation,
    });
    this.#incarnation = incarnation;
    this.#nextNumber = 1;
    this.#firstUnsent = 0;
    this.#parts.scheduleTurn();
  }

  /**
   * Ends the incarnation. `applied` states what is known about the batches in flight. `none`: the node was marked as down, and no
   * batch in flight will be applied; all proposals wait for the next incarnation. `unknown`: the node skipped log entries, which
   * may have contained the batches; only repeatable proposals wait, and the others fail with OUTCOME_UNKNOWN.
   */
  retire(applied: 'none' | 'unknown'): void {
    this.#unpackUnsent();
    const flight = this.#inFlight;
    this.#incarnation = 0;
    this.#inFlight = [];
    this.#inFlightBytes = 0;
    this.#firstUnsent = 0;
    const requeued: Proposal[] = [];
    for (const batch of flight) {
      for (const { proposal } of batch.calls) {
        // Its caller has given up. A late repetition could undo the changes that the caller has made since.
        if (this.#abandoned.has(proposal)) continue;
        if (applied === 'none' || proposal.repeatable) {
          requeued.push(proposal);
          if (applied === 'unknown') {
            this.#maybeApplied.add(proposal);
            proposal.beforeRetry?.();
          }
        } else proposal.failed(new GearmeshError('OUTCOME_UNKNOWN', { outcome: 'UNKNOWN' }));
      }
    }
    for (const proposal of requeued) this.#waitingBytes += proposal.bytes;
    this.#waiting = requeued.concat(this.#waiting);
  }

  /** Fails the interruptible proposals, and rejects new ones until it is called with null. Those that were sent may still be applied. */
  interrupt(rejection: (() => GearmeshError) | null): void {
    this.#rejection = rejection;
    if (rejection === null) return;
    const error = rejection();
    const message = `the call may have been applied; ${error.message}`;
    const unknown = new GearmeshError('OUTCOME_UNKNOWN', { message, outcome: 'UNKNOWN' });
    this.#unpackUnsent();
    const unsent = this.#waiting.filter((one) => one.isInterruptible);
    this.#waiting = this.#waiting.filter((one) => !one.isInterruptible);
    for (const { proposal } of this.#inFlight.flatMap((batch) => batch.calls)) {
      if (!proposal.isInterruptible) continue;
      this.#abandoned.add(proposal);
      proposal.failed(unknown);
    }
    for (const proposal of unsent) {
      this.#waitingBytes -= proposal.bytes;
      proposal.failed(this.#maybeApplied.has(proposal) ? unknown : error);
    }
  }

  /** Fails all proposals, because the node stops. Proposals that were already sent fail with OUTCOME_UNKNOWN. */
  close(): void {
    this.#gathering?.cancel();
    this.#unpackUnsent();
    this.#closed = new GearmeshError('SHUTTING_DOWN');
    const unknown = new GearmeshError('OUTCOME_UNKNOWN', { outcome: 'UNKNOWN' });
    for (const proposal of this.#waiting) {
      proposal.failed(this.#maybeApplied.has(proposal) ? unknown : this.#closed);
    }
    this.#waiting = [];
    this.#waitingBytes = 0;
    for (const batch of this.#inFlight) for (const { proposal } of batch.calls) proposal.failed(unknown);
    this.#inFlight = [];
    this.#inFlightBytes = 0;
  }

  // The following methods are called while entries are applied.

  /** Returns true for a batch of this node. Its answers must then be passed to this queue. */
  batchStart(incarnation: number, batchNumber: number): boolean {
    if (incarnation !== this.#incarnation || incarnation === 0) return false;
    const batch = this.#inFlight[0];
    invariant(
      batch !== undefined && batch.number === batchNumber,
      'the batches of this node are applied in order',
      {
        batchNumber,
        oldest: batch?.number ?? 0,
      },
    );
    this.#applying = batch;
    this.#applyingCall = 0;
    return true;
  }

  batchEnd(revision: number): void {
    const batch = this.#applying;
    invariant(batch !== null, 'batchEnd follows batchStart');
    this.#applying = null;
    this.#inFlight.shift();
    this.#inFlightBytes -= batch.bytes.length;
    if (this.#firstUnsent > 0) this.#firstUnsent -= 1;
    this.#parts.observer.proposed(this.#parts.clock.monotonicMs() - batch.createdMs, batch.answers);
    for (const { proposal } of batch.calls) proposal.done(revision);
    if (this.#waiting.length > 0) this.#parts.scheduleTurn();
  }

  /** A batch was not applied, because the one with the number `expected` is missing. */
  batchSkipped(incarnation: number, expected: number): void {
    if (incarnation === this.#incarnation && incarnation !== 0 && expected > 0) this.resendFrom(expected);
  }

  submitted(
    position: number,
    disposition: Disposition,
    seq: number,
    refusal: Refusal | null,
    limit: string,
    limitValue: number,
  ): void {
    const call = this.#callAt(position);
    call.proposal.submitted?.(position - call.first, disposition, seq, refusal, limit, limitValue);
  }

  outcome(position: number, token: number, refusal: Refusal | null, revision: number): void {
    const call = this.#callAt(position);
    call.proposal.outcome?.(position - call.first, token, refusal, revision);
  }

  command(position: number, result: CommandResult): void {
    const call = this.#callAt(position);
    call.proposal.command?.(position - call.first, result);
  }

  /**
   * Returns the proposal that gets the answer at this position. Answers arrive in ascending order, so the search starts at the
   * proposal that got the previous answer.
   */
  #callAt(position: number): PlacedProposal {
    const calls = this.#applying!.calls;
    while (position >= calls[this.#applyingCall]!.end) this.#applyingCall += 1;
    return calls[this.#applyingCall]!;
  }

  /** Encodes waiting proposals into one batch, up to `BATCH_BYTES`. */
  #encode(): void {
    const { builder, log } = this.#parts;
    const unencodable: Proposal[] = [];
    const calls: PlacedProposal[] = [];
    let taken = 0;
    while (taken < this.#waiting.length) {
      const proposal = this.#waiting[taken]!;
      // A proposal that exceeds the limit gets a batch of its own.
      if (calls.length > 0 && builder.length + proposal.bytes > BATCH_BYTES) break;
      const first = builder.positions;
      this.#waitingBytes -= proposal.bytes;
      taken += 1;
      builder.mark();
      try {
        proposal.encode(builder);
      } catch (error) {
        builder.rewind();
        log.error('call.encoding_failed', { err: error });
        unencodable.push(proposal);
        continue;
      }
      calls.push({ proposal, first, end: builder.positions });
    }
    this.#waiting = taken === this.#waiting.length ? [] : this.#waiting.slice(taken);
    if (builder.commands === 0) {
      // No proposal added a command, and a batch must not be empty.
      for (const { proposal } of calls) proposal.done(this.#parts.core.appliedIndex);
    } else {
      const answers = builder.positions;
      const number = this.#nextNumber++;
      const bytes = builder.finish(this.#incarnation, number);
      this.#inFlight.push({
        number,
        bytes,
        calls,
        answers,
        createdMs: this.#parts.clock.monotonicMs(),
        sentMs: -1,
      });
      this.#inFlightBytes += bytes.length;
    }
    for (const proposal of unencodable) proposal.failed(this.#encodingError(proposal));
  }

  /** Discards batches that were never sent. Their proposals wait again, so that they can be withdrawn. */
  #unpackUnsent(): void {
    for (let last = this.#inFlight.at(-1); last?.sentMs === -1; last = this.#inFlight.at(-1)) {
      this.#inFlight.pop();
      this.#inFlightBytes -= last.bytes.length;
      this.#nextNumber = last.number;
      for (const { proposal } of last.calls) this.#waitingBytes += proposal.bytes;
      this.#waiting = last.calls.map((call) => call.proposal).concat(this.#waiting);
    }
  }

  /** Error of a proposal that cannot be encoded. Its outcome is known unless an earlier incarnation sent it. */
  #encodingError(proposal: Proposal): GearmeshError {
    const outcome = this.#maybeApplied.has(proposal) ? 'UNKNOWN' : 'NOT_APPLIED';
    return new GearmeshError('INTERNAL', { message: 'the call could not be encoded', outcome });
  }

  #send(): void {
    while (this.#firstUnsent < this.#inFlight.length) {
      const batch = this.#inFlight[this.#firstUnsent]!;
      if (!this.#parts.deliver(this.#incarnation, batch.number, batch.bytes)) return;
      batch.sentMs = this.#parts.clock.monotonicMs();
      this.#firstUnsent += 1;
    }
  }
}
