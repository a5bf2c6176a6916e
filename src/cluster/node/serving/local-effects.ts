import type { Log } from '../../../shared/base/log.js';
import type { AuditRecord } from '../../state/access/types.js';
import type {
  BlobRef,
  CommandResult,
  Disposition,
  Effects,
  JobEventKind,
  LeaseLostReason,
  Refusal,
} from '../../state/types.js';
import type { Blobs } from '../blobs/blobs.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import type { JobWatchers } from './job-watchers.js';
import type { LiveData } from './live-data.js';
import type { Sessions } from './sessions.js';

export interface LocalEffectsParts {
  readonly log: Log;
  readonly proposals: ProposalQueue;
  readonly sessions: Sessions;
  readonly jobWatchers: JobWatchers;
  readonly liveData: LiveData;
  readonly blobs: Pick<Blobs, 'taken' | 'released'>;
  /** Called just before an ended job is deleted. */
  readonly deleting: (seq: number) => void;
  /** Called when a session has got a job or was removed: a `leaseJobs` call may be waiting for it. */
  readonly sessionChanged: (session: number) => void;
  readonly nodeUp: (name: string, nonce: number, incarnation: number) => void;
  readonly nodeRetired: (incarnation: number) => void;
}

/** Passes the effects of applied entries to the parts of this node that they concern. Effects for other nodes are ignored. */
export class LocalEffects implements Effects {
  /** Index of the log entry that is being applied. */
  index = 0;
  readonly #parts: LocalEffectsParts;
  #isOwnBatch = false;

  constructor(parts: LocalEffectsParts) {
    this.#parts = parts;
  }

  batchStart(incarnation: number, batchNumber: number): boolean {
    this.#isOwnBatch = this.#parts.proposals.batchStart(incarnation, batchNumber);
    return this.#isOwnBatch;
  }

  batchEnd(): void {
    if (!this.#isOwnBatch) return;
    this.#isOwnBatch = false;
    this.#parts.proposals.batchEnd(this.index);
  }

  batchSkipped(incarnation: number, _batchNumber: number, expected: number): void {
    this.#parts.proposals.batchSkipped(incarnation, expected);
  }

  submitted(
    position: number,
    disposition: Disposition,
    seq: number,
    refusal: Refusal | null,
    limit: string,
    limitValue: number,
  ): void {
    this.#parts.proposals.submitted(position, disposition, seq, refusal, limit, limitValue);
  }

  outcome(position: number, token: number, refusal: Refusal | null, revision: number): void {
    this.#parts.proposals.outcome(position, token, refusal, revision);
  }

  command(position: number, result: CommandResult): void {
    this.#parts.proposals.command(position, result);
  }

  assigned(session: number, epoch: number, seq: number, token: number): void {
    this.#parts.sessionChanged(session);
    this.#parts.sessions.assigned(session, epoch, seq, token, this.#isOwnBatch);
  }

  leaseLost(session: number, epoch: number, seq: number, token: number, reason: LeaseLostReason): void {
    this.#parts.liveData.leaseEnded(seq);
    this.#parts.sessions.leaseLost(session, epoch, token, reason);
  }

  cancelRequested(
    session: number,
    epoch: number,
    _seq: number,
    token: number,
    reason: string,
    graceMs: number,
  ): void {
    this.#parts.sessions.cancelRequested(session, epoch, token, reason, graceMs);
  }

  job(seq: number, kind: JobEventKind): void {
    if (kind === 'ended') this.#parts.liveData.jobEnded(seq);
    else if (kind === 'attempt-failed' || kind === 'queued') this.#parts.liveData.leaseEnded(seq);
    else if (kind === 'deleted') this.#parts.deleting(seq);
    this.#parts.jobWatchers.job(seq, kind);
  }

  sessionDetached(session: number, epoch: number): void {
    this.#parts.sessions.detached(session, epoch);
  }

  sessionClosed(session: number): void {
    this.#parts.sessionChanged(session);
    this.#parts.sessions.closed(session);
  }

  nodeUp(name: string, nonce: number, incarnation: number): void {
    this.#parts.nodeUp(name, nonce, incarnation);
  }

  nodeRetired(incarnation: number): void {
    this.#parts.nodeRetired(incarnation);
  }

  blobTaken(ref: BlobRef): void {
    this.#parts.blobs.taken(ref);
  }

  blobReleased(id: string): void {
    this.#parts.blobs.released(id);
  }

  audited(record: AuditRecord): void {
    this.#parts.log.info('access.audit', record);
  }
}
