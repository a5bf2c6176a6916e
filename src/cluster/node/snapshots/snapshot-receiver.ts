import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import { messageFromWire } from '../../consensus/index.js';
import type { RaftMessage } from '../../consensus/types.js';
import type { PeerFrame, Transport } from '../../peer/types.js';
import { levelOfPage } from '../../state/index.js';
import type { Core } from '../../state/interface.js';
import type { SnapshotStore, SnapshotWriter } from '../../storage/types.js';
import type { FullDisk } from './full-disk.js';
import { pieceBytes, TRANSFER_STALL_MS, UNWRITTEN_BYTES_MAX } from './snapshot-sender.js';

/** Progress is reported to the sender once this many bytes are written, or earlier if no piece waits to be written. */
const REPORT_BYTES = UNWRITTEN_BYTES_MAX / 8;
/** Number of abandoned transfers that may wait for the disk. Each keeps its unwritten pieces in memory. */
const ABANDONED_MAX = 2;

export interface ReceiverParts {
  readonly core: Pick<Core, 'appliedIndex'>;
  readonly store: SnapshotStore;
  readonly transport: Pick<Transport, 'send'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly fullDisk: FullDisk;
  /** Resolves when this node is not writing a snapshot of its own. */
  readonly storeFree: () => Promise<unknown>;
  /** See `EngineParts`. */
  readonly allowLevel: (level: number) => Promise<void>;
  /** A complete snapshot is durable, or this node does not need it. Its message can be passed to consensus. */
  readonly arrived: (message: RaftMessage) => void;
}

/** A transfer from another node. */
interface Incoming {
  readonly from: string;
  readonly transfer: number;
  readonly message: RaftMessage;
  readonly writer: Promise<SnapshotWriter>;
  /** Resolves when all pieces received so far are written, in order. */
  work: Promise<void>;
  /** Number of the next expected piece. */
  next: number;
  /** Bytes that are received and not written yet. */
  unwritten: number;
  /** Bytes written since the last report to the sender. */
  unreported: number;
  /** Monotonic ms at which a piece was last received or written. */
  progressMs: number;
}

/** Receives snapshots of other nodes, one at a time, and writes them to the disk. */
export class SnapshotReceiver {
  readonly #parts: ReceiverParts;
  #incoming: Incoming | null = null;
  /**
   * Resolves when no abandoned transfer writes any more. The next transfer waits for that, because the store allows one writer.
   */
  #abandoned: Promise<void> = Promise.resolve();
  /** Number of the transfers for which `#abandoned` waits. */
  #abandonedCount = 0;
  #stopped = false;

  constructor(parts: ReceiverParts) {
    this.#parts = parts;
  }

  /** True during a transfer. As a side effect, abandons a transfer that has made no progress for 20 s. */
  get receiving(): boolean {
    if (this.#incoming === null) return false;
    const silentMs = this.#parts.clock.monotonicMs() - this.#incoming.progressMs;
    if (silentMs > TRANSFER_STALL_MS * 2) this.#abandon(this.#incoming, 'no more pieces arrived');
    return this.#incoming !== null;
  }

  /** Resolves when no abandoned transfer is being written. */
  get idle(): Promise<void> {
    return this.#abandoned;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    if (this.#incoming !== null) this.#abandon(this.#incoming, 'the node is stopping');
    await this.#abandoned;
  }

  /** Processes a piece. Piece 0 starts a transfer. */
  piece(from: string, frame: Extract<PeerFrame, { type: 'piece' }>): void {
    if (this.#stopped) return;
    if (frame.piece === 0) {
      this.#begin(from, frame);
      return;
    }
    const incoming = this.#incoming;
    if (incoming === null || incoming.from !== from || incoming.transfer !== frame.transfer) return;
    if (frame.piece !== incoming.next) {
      this.#abandon(incoming, `piece ${frame.piece} arrived instead of piece ${incoming.next}`);
      return;
    }
    const page = readPage(frame.body);
    if (page === null && !frame.last) {
      this.#abandon(incoming, 'a piece is malformed');
      return;
    }
    const bytes = pieceBytes(page);
    if (incoming.unwritten > 0 && incoming.unwritten + bytes > UNWRITTEN_BYTES_MAX) {
      this.#abandon(incoming, `more than ${UNWRITTEN_BYTES_MAX} received bytes are not written yet`);
      return;
    }
    incoming.next += 1;
    incoming.unwritten += bytes;
    incoming.progressMs = this.#parts.clock.monotonicMs();
    incoming.work = incoming.work.then(async () => {
      if (this.#incoming !== incoming) return;
      const writer = await incoming.writer;
      const level = page === null ? null : levelOfPage(page.key, page.bytes);
      if (level !== null) await this.#parts.allowLevel(level);
      // The disk may have no room for a second copy of the backlog.
      if (page !== null) await writer.reuseOrWrite(page);
      if (frame.last) await writer.finish();
      this.#written(incoming, frame.piece, bytes, frame.last);
    });
    incoming.work.catch((error: unknown) => this.#failed(incoming, error));
  }

  peerLost(peer: string): void {
    if (this.#incoming?.from === peer) this.#abandon(this.#incoming, 'the connection was lost');
  }

  #written(incoming: Incoming, piece: number, bytes: number, last: boolean): void {
    incoming.unwritten -= bytes;
    incoming.unreported += bytes;
    incoming.progressMs = this.#parts.clock.monotonicMs();
    if (this.#incoming !== incoming) return;
    if (last || incoming.unwritten === 0 || incoming.unreported >= REPORT_BYTES) {
      incoming.unreported = 0;
      this.#report(incoming.from, incoming.transfer, piece, '');
    }
    if (!last) return;
    this.#incoming = null;
    this.#parts.fullDisk.reset();
    if (this.#stopped) return;
    const { index } = incoming.message.snapshot!;
    this.#parts.log.info('snapshot.received', { from: incoming.from, index });
    this.#parts.arrived(incoming.message);
  }

  #begin(from: string, frame: Extract<PeerFrame, { type: 'piece' }>): void {
    if (this.#incoming !== null) this.#abandon(this.#incoming, 'another snapshot begins');
    const message = messageFromWire(frame.body);
    const mark = message.snapshot;
    if (mark === null) return;
    if (mark.index <= this.#parts.core.appliedIndex) {
      // This node has already applied the entries of the snapshot. Consensus reports that to the leader, which then sends the
      // entries that follow.
      this.#parts.arrived(message);
      return;
    }
    if (this.#parts.fullDisk.isWaiting) {
      this.#report(from, frame.transfer, 0, 'the disk is full, or no file descriptor is free');
      return;
    }
    if (this.#abandonedCount >= ABANDONED_MAX) {
      this.#report(from, frame.transfer, 0, 'earlier snapshots still wait for the disk');
      return;
    }
    const before = Promise.all([this.#parts.storeFree(), this.#abandoned]);
    const writer = before.then(() => this.#parts.store.begin(mark));
    const incoming: Incoming = {
      from,
      transfer: frame.transfer,
      message,
      writer,
      work: writer.then(() => {}),
      next: 1,
      unwritten: 0,
      unreported: 0,
      progressMs: this.#parts.clock.monotonicMs(),
    };
    incoming.work.catch((error: unknown) => this.#failed(incoming, error));
    this.#incoming = incoming;
    this.#parts.log.info('snapshot.receiving', { from, index: mark.index });
  }

  #failed(incoming: Incoming, error: unknown): void {
    // All pieces after the failed one fail as well. Only the first failure is handled.
    if (this.#incoming !== incoming) return;
    const { from, message } = incoming;
    const fields = { from, index: message.snapshot!.index };
    this.#parts.fullDisk.handle(error, fields);
    this.#abandon(incoming, (error as Error).message);
  }

  #abandon(incoming: Incoming, reason: string): void {
    if (this.#incoming !== incoming) return;
    this.#incoming = null;
    this.#parts.log.warn('snapshot.receive_failed', { from: incoming.from, reason });
    this.#report(incoming.from, incoming.transfer, 0, reason);
    const lastWrite = incoming.work.catch(() => {}).then(() => incoming.writer);
    const before = this.#abandoned;
    this.#abandoned = before.then(() => lastWrite.then((writer) => writer.abort())).catch(() => {});
    this.#abandonedCount += 1;
    void this.#abandoned.then(() => this.#abandonedCount--);
  }

  #report(to: string, transfer: number, piece: number, refusal: string): void {
    this.#parts.transport.send(to, 'control', { type: 'piece-taken', transfer, piece, refusal });
  }
}

function readPage(body: unknown): { key: string; version: number; bytes: Uint8Array } | null {
  if (!Array.isArray(body) || body.length !== 3) return null;
  const [key, version, bytes] = body as unknown[];
  if (typeof key !== 'string' || typeof version !== 'number' || !(bytes instanceof Uint8Array)) return null;
  return { key, version, bytes };
}
