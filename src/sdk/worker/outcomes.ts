import { type JobOutcome, OutcomeKind, type OutcomeResult } from '../../../proto/gen/gearmesh/v1/worker.js';
import type { GearmeshError } from '../../shared/model/errors.js';
import { errorOfStatus, isRetryable } from '../client/connection/status.js';
import { INLINE_LIMIT } from '../client/submission/large.js';
import { lossOf, reportOf } from './reports.js';
import { bareOutcome, type Running } from './running.js';
import type { SendQueue } from './send-queue.js';
import { readThrown } from './thrown.js';
import type { JobReport } from './types.js';

/** An outcome that the cluster has not answered yet. */
interface Unanswered {
  readonly outcome: JobOutcome;
  readonly running: Running;
  readonly type: JobReport['type'];
  readonly error: Error | undefined;
  /** True if this is the failure that `#replace` sent because the cluster rejected the handler's outcome. */
  readonly replaced: boolean;
  /** True while `#upload` sends the result. The outcome is then not sent again. */
  readonly isUploading?: boolean;
}

export interface OutcomesHost {
  /** The cluster has answered an outcome. */
  settled(report: JobReport): void;
  /** Outcomes were rejected with a temporary error or because of the credential. They must be sent again, on another stream. */
  reconnect(error: GearmeshError): void;
  /** The upload of a rejected result has ended. Its outcome is settled, or the send queue has another one. */
  uploadEnded(): void;
}

/**
 * Outcomes without an answer. They are sent again after each reconnect. The cluster recognises repeated outcomes by
 * job and lease token, so a repetition after a lost answer is safe.
 */
export class Outcomes {
  readonly #sendQueue: SendQueue;
  readonly #host: OutcomesHost;
  readonly #unanswered = new Map<number, Unanswered>();

  constructor(sendQueue: SendQueue, host: OutcomesHost) {
    this.#sendQueue = sendQueue;
    this.#host = host;
  }

  get unanswered(): number {
    return this.#unanswered.size;
  }

  /** Lease tokens of the unanswered outcomes. Their leases count as held. */
  tokens(): IterableIterator<number> {
    return this.#unanswered.keys();
  }

  /** Puts an outcome into the send queue, and keeps it until the cluster has answered. */
  add(running: Running, outcome: JobOutcome, type: JobReport['type'], error?: Error): void {
    this.#unanswered.set(outcome.leaseToken, { outcome, running, type, error, replaced: false });
    running.jobLog?.flush();
    this.#sendQueue.outcome(outcome);
  }

  /** Puts all unanswered outcomes into the send queue again, with their logs. */
  resendAll(): void {
    for (const { outcome, running, isUploading } of this.#unanswered.values()) {
      if (isUploading) continue;
      running.jobLog?.resend();
      this.#sendQueue.outcome(outcome);
    }
  }

  /** Processes the answers of the cluster. */
  answered(results: readonly OutcomeResult[]): void {
    let temporary: GearmeshError | null = null;
    for (const result of results) {
      const entry = this.#unanswered.get(result.leaseToken);
      if (entry === undefined) continue;
      const refusal = result.error === undefined ? null : errorOfStatus(result.error);
      if (refusal !== null && (isRetryable(refusal) || refusal.code === 'UNAUTHENTICATED')) {
        temporary = refusal;
        continue;
      }
      this.#unanswered.delete(result.leaseToken);
      if (refusal === null) this.#accepted(entry, result.jobEnded === true);
      else if (refusal.reason === 'LEASE_LOST' || entry.replaced) this.#lost(entry, refusal);
      else if (refusal.metadata.limit === INLINE_LIMIT) void this.#upload(entry, refusal);
      else this.#replace(entry, refusal);
    }
    if (temporary !== null) this.#host.reconnect(temporary);
  }

  /** Uploads a result that exceeds a limit for frames which was lowered after the worker had connected. Never rejects. */
  async #upload(entry: Unanswered, refusal: GearmeshError): Promise<void> {
    const { running, outcome } = entry;
    this.#unanswered.set(outcome.leaseToken, { ...entry, isUploading: true });
    try {
      const instead = await running.uploadRejected(outcome, Number(refusal.metadata.value));
      this.#unanswered.delete(outcome.leaseToken);
      if (instead === null) this.#host.settled(reportOf(running, 'succeeded'));
      else this.add(running, instead, 'succeeded');
    } catch (error) {
      const thrown = readThrown(error);
      this.add(running, running.outcomeOf(thrown), 'failed', thrown.error);
    }
    this.#host.uploadEnded();
  }

  /** Replaces an outcome that the cluster rejected, e.g. because a field is invalid. The job fails with that error. */
  #replace({ running, outcome: { leaseToken, jobId, dataCount } }: Unanswered, refusal: GearmeshError): void {
    const outcome: JobOutcome = {
      ...bareOutcome(leaseToken, jobId, OutcomeKind.FAIL, dataCount),
      error: { code: refusal.reason, message: refusal.message, details: new Uint8Array(0), stack: '' },
    };
    this.#unanswered.set(leaseToken, { outcome, running, type: 'failed', error: refusal, replaced: true });
    this.#sendQueue.outcome(outcome);
  }

  #accepted({ running, type, error }: Unanswered, jobEnded: boolean): void {
    const report = reportOf(running, type, error);
    this.#host.settled(type === 'failed' ? { ...report, final: jobEnded } : report);
  }

  #lost({ running }: Unanswered, refusal: GearmeshError): void {
    this.#host.settled(lossOf(running, refusal, running.aborted?.kind === 'timeout'));
  }
}
