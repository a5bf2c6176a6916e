import type { PeerFrame } from '../../peer/types.js';
import { GearmeshError } from '../../state/errors.js';
import type { BlobCount, BlobRef } from '../../state/types.js';
import { type BlobDraft, lacksSpace, type StoredBlob } from '../../storage/index.js';
import type { BlobReadOptions, BlobWriter, CallOptions } from '../contract/interface.js';
import { BlobReceiver } from './blob-receiver.js';
import { BlobClaims } from './claims.js';
import {
  blobNotFound,
  blobUnreachable,
  checkRef,
  DISK_LOW,
  diskFullError,
  ENOUGH_COPIES,
  isBroken,
  isDamaged,
  isMismatch,
  limitError,
  MISMATCH,
  mismatch,
  NOT_HERE,
  noMajority,
  uploadsError,
} from './errors.js';
import { Fetches } from './fetches.js';
import { Interruptions } from './interruptions.js';
import { BlobKeeper } from './keeper.js';
import { type BlobsParts, connectedPeers, Notifier } from './parts.js';
import { readBlob } from './reading.js';
import { Spread } from './spread.js';
import { type BlobSink, type BlobSource, BlobTransfers } from './transfers.js';
import { Upload, type UploadHost } from './upload.js';
import { UploadRoom } from './upload-room.js';

/** Time limit of `Blobs.recount`, milliseconds. */
const RECOUNT_MS = 30_000;
/** Maximum number of deleted blobs of which other nodes still have to be notified. */
const DELETIONS_MAX = 10_000;
/** Maximum number of blobs in `Lingering`. It bounds the open files here, and the unwritten chunks at a peer whose disk hangs. */
export const LINGERING_MAX = 32;

/** Streams of a blob that a majority has already stored. They continue because their receivers have almost the whole blob. */
interface Lingering {
  readonly id: string;
  readonly spread: Spread;
  readonly close: () => void;
}

export interface BlobStatistics {
  /** Number of complete blobs on this node's disk, and their bytes. */
  readonly held: number;
  readonly bytes: number;
  /** Number of blobs that jobs refer to and that this node lacks. */
  readonly missing: number;
  /** Number of missing blobs that another node may have. */
  readonly wanted: number;
  /** Newest applied index at which `wanted` was 0. */
  readonly completeIndex: number;
  /** Since the start of the node: number of blobs fetched from other nodes, and of failed attempts. */
  readonly fetched: number;
  readonly failedFetches: number;
  /** Number of uploads in progress at this node. */
  readonly uploads: number;
}

/**
 * Payloads and results that are stored outside the log, on this node. An upload goes to this disk and to the voters. Once a
 * majority has stored it, the blob is *counted*, and a command may refer to it. While a job refers to a blob, every node keeps or
 * fetches a copy.
 */
export class Blobs {
  readonly claims: BlobClaims;
  readonly #parts: BlobsParts;
  readonly #transfers: BlobTransfers;
  readonly #fetches: Fetches;
  readonly #interruptions = new Interruptions();
  readonly #keeper: BlobKeeper;
  readonly #uploads = new Set<Upload>();
  readonly #room: UploadRoom;
  readonly #lingering = new Set<Lingering>();
  /** Running calls of `recount`. */
  readonly #recounts = new Set<{ readonly spread: Spread; readonly notifier: Notifier }>();
  /** Maps the id of a deleted blob to the peers that have not been notified of the deletion. */
  readonly #deletions = new Map<string, string[]>();
  /** Number of uploads whose file is still being created. */
  #starting = 0;
  #stopped = false;

  constructor(parts: BlobsParts) {
    this.#parts = parts;
    this.claims = new BlobClaims(parts);
    this.#room = new UploadRoom(parts);
    this.#transfers = new BlobTransfers({
      ownName: parts.cluster.ownName,
      transport: parts.transport,
      clock: parts.clock,
      accept: (_, put) => this.#accept(put),
      serve: (ref) => this.#serve(ref),
    });
    this.#fetches = new Fetches({
      clock: parts.clock,
      transfers: this.#transfers,
      peers: () => connectedPeers(parts),
    });
    const isClaimed = (id: string): boolean => this.claims.isReferenced(id) || this.#isUploading(id);
    this.#keeper = new BlobKeeper({
      ...parts,
      transfers: this.#transfers,
      fetches: this.#fetches,
      isClaimed,
    });
  }

  get statistics(): BlobStatistics {
    const { store } = this.#parts;
    const { done, failed } = this.#keeper.fetches;
    return {
      held: store.count,
      bytes: store.bytes,
      missing: this.#keeper.missing,
      wanted: this.#keeper.wanted,
      completeIndex: this.#keeper.completeIndex,
      fetched: done,
      failedFetches: failed,
      uploads: this.#uploads.size,
    };
  }

  create(size: number, call: CallOptions): Promise<BlobWriter> {
    return this.#interruptions.call(this.#create(size, call), (upload) => upload.abort());
  }

  async #create(size: number, call: CallOptions): Promise<BlobWriter> {
    const { core, store, random, uploadsMax, cluster, diskReserveBytes } = this.#parts;
    if (call.signal?.aborted) throw new GearmeshError('CANCELLED');
    const { settings } = core;
    if (size > settings.blobBytesMax) throw limitError(settings, 'blobBytesMax');
    const { blobBytes, spareBlobBytes } = core.counts();
    if (blobBytes - spareBlobBytes + Math.max(0, size) > settings.blobsTotalBytesMax) {
      throw limitError(settings, 'blobsTotalBytesMax');
    }
    if (cluster.isDiskLow || !(await this.#hasSpace(size))) throw diskFullError(diskReserveBytes);
    if (this.#uploads.size + this.#starting >= uploadsMax) throw uploadsError(uploadsMax);
    const share = this.#room.admit(call.uploader, size);
    this.#starting += 1;
    let draft: BlobDraft;
    try {
      draft = await store.begin(Buffer.from(random.bytes(16)).toString('hex'));
    } catch (error) {
      share.end(null);
      throw this.#diskError(error);
    } finally {
      this.#starting -= 1;
    }
    const { signal } = call;
    const onAbort = (): void => upload.fail(new GearmeshError('CANCELLED'));
    const upload: Upload = new Upload(
      this.#uploadHost(() => signal?.removeEventListener('abort', onAbort)),
      draft,
      size,
      share,
    );
    this.#uploads.add(upload);
    signal?.addEventListener('abort', onAbort, { once: true });
    if (this.#stopped) upload.fail(new GearmeshError('SHUTTING_DOWN'));
    else if (signal?.aborted) onAbort();
    return upload;
  }

  read(ref: BlobRef, offset: number, call: BlobReadOptions): AsyncIterable<Uint8Array> {
    checkRef(ref);
    const chunks = readBlob(
      {
        store: this.#parts.store,
        transfers: this.#fetches,
        peers: () => connectedPeers(this.#parts),
        damaged: (reason) => this.#keeper.damaged(ref, reason),
        absent: (lacking) => this.#absent(ref, lacking),
      },
      ref,
      offset,
      call,
    );
    return this.#interruptions.stream(chunks);
  }

  /**
   * Counts again which voters of the current membership have the blob, and sends the blob to those that lack it. Rejects if no
   * majority has stored it within 30 s.
   */
  recount(ref: BlobRef, signal: AbortSignal | undefined): Promise<void> {
    return this.#interruptions.call(this.#recount(ref, signal));
  }

  async #recount(ref: BlobRef, signal: AbortSignal | undefined, mayRepair = true): Promise<void> {
    const { core, store, clock } = this.#parts;
    const opened = (await this.#openIntact(ref)) ?? (await this.#obtain(ref));
    const { wall } = core;
    this.#keeper.renewRetention(ref.id);
    const notifier = new Notifier();
    const spread = new Spread(
      { ...this.#parts, transfers: this.#transfers },
      sourceOf(opened, (reason) => this.#keeper.damaged(ref, reason)),
      () => notifier.notify(),
    );
    spread.sealedHere = store.has(ref.id) && !this.#keeper.isDamaged(ref.id);
    const recount = { spread, notifier };
    this.#recounts.add(recount);
    const notify = (): void => notifier.notify();
    signal?.addEventListener('abort', notify, { once: true });
    const until = clock.monotonicMs() + RECOUNT_MS;
    try {
      spread.startStreams();
      while (!spread.isCounted) {
        if (signal?.aborted) throw new GearmeshError('CANCELLED');
        if (this.#stopped) throw new GearmeshError('SHUTTING_DOWN');
        if (clock.monotonicMs() > until) throw noMajority();
        // Each stream would end at the damaged chunk. The second count begins by fetching an intact copy.
        if (mayRepair && this.#keeper.isDamaged(ref.id)) return this.#recount(ref, signal, false);
        await notifier.wait();
      }
      this.claims.addCount(ref, { configuration: core.configuration, wall });
    } finally {
      signal?.removeEventListener('abort', notify);
      this.#recounts.delete(recount);
      this.#linger(ref.id, spread, () => void opened.close().catch(() => {}));
    }
  }

  /** Fails the running uploads, downloads and recounts of this node's callers at once, even if they wait for the disk. */
  interrupt(error: GearmeshError): void {
    for (const upload of [...this.#uploads]) upload.fail(error);
    this.#interruptions.interrupt(error);
  }

  /** Deletes a blob on all nodes. No job may refer to the blob, and no later call may use it. */
  drop(id: string): void {
    this.claims.forget(id);
    this.#end(id, 'the upload was cancelled');
    this.#keeper.remove(id);
    if (this.#deletions.size < DELETIONS_MAX) this.#deletions.set(id, [...this.#parts.cluster.peerNames]);
    this.#sendDeletions();
  }

  /** Deletes a released blob that was kept for a backup. */
  deleteKept(id: string): void {
    this.#keeper.deleteKept(id);
  }

  // Events from the node.

  /** A job refers to the blob from now on. */
  taken(ref: BlobRef): void {
    this.#keeper.taken(ref);
    this.#parts.noteTaken(ref);
  }

  /** No job refers to the blob any more. */
  released(id: string): void {
    this.#end(id, 'no job needs it any more');
    this.#transfers.stopReceiving(id, 'no job needs it any more');
    this.#keeper.released(id);
  }

  /** The state was replaced by a snapshot. */
  installed(): void {
    this.#keeper.resync();
  }

  membershipChanged(): void {
    this.#checkCounts();
  }

  frame(from: string, frame: PeerFrame): void {
    if (this.#stopped) return;
    if (frame.type !== 'blob-drop') {
      this.#transfers.frame(from, frame);
      return;
    }
    const { id } = frame;
    this.#transfers.stopReceiving(id, 'the upload was cancelled');
    if (this.#parts.core.blob(id) === null) this.#keeper.remove(id);
  }

  peerConnected(): void {
    if (this.#stopped) return;
    this.#checkCounts();
    this.#keeper.check();
  }

  peerLost(peer: string): void {
    this.#transfers.peerLost(peer);
  }

  /** Must be called about once a second. */
  check(): void {
    if (this.#stopped) return;
    this.#transfers.checkTimeouts();
    this.#checkCounts();
    this.#keeper.check();
    this.claims.expire();
    this.#room.check();
    this.#sendDeletions();
    for (const one of this.#lingering) if (!one.spread.linger()) this.#endLingering(one);
  }

  stop(): void {
    this.#stopped = true;
    for (const upload of [...this.#uploads]) upload.fail(new GearmeshError('SHUTTING_DOWN'));
    for (const { notifier } of this.#recounts) notifier.notify();
    for (const one of [...this.#lingering]) this.#endLingering(one);
    this.#keeper.stop();
    this.#transfers.stop();
  }

  #uploadHost(ended: () => void): UploadHost {
    return {
      parts: this.#parts,
      transfers: this.#transfers,
      uploads: this.#uploads,
      counted: (ref, count: BlobCount, { spread, draft }) => {
        this.claims.addCount(ref, count);
        this.#linger(ref.id, spread, () => void draft.close().catch(() => {}));
      },
      sealedHere: (id) => this.#keeper.sealed(id),
      drop: (id) => this.drop(id),
      abandon: (id) => {
        if (this.claims.abandon(id)) this.drop(id);
      },
      ended: (upload) => {
        ended();
        this.#uploads.delete(upload);
      },
    };
  }

  #isUploading(id: string): boolean {
    for (const upload of this.#uploads) if (upload.id === id) return true;
    return false;
  }

  async #accept(put: Extract<PeerFrame, { type: 'blob-put' }>): Promise<BlobSink | null> {
    const { store, cluster } = this.#parts;
    const { id, size } = put;
    const expected = put.digest.length === 0 ? null : { size, digest: Buffer.from(put.digest) };
    if (store.has(id)) {
      const opened = expected === null ? null : await this.#openIntact({ id, ...expected });
      if (opened !== null) {
        await opened.close();
        this.#keeper.renewRetention(id);
        return null;
      }
      if (store.has(id) && !this.#keeper.isDamaged(id))
        throw new Error('another blob with this id exists here');
    }
    if (cluster.isDiskLow || !(await this.#hasSpace(size))) throw new Error(DISK_LOW);
    const replaces = this.#keeper.isDamaged(id);
    if (store.writes(id) || (store.has(id) && !replaces))
      throw new Error('the blob is already being written');
    try {
      return new BlobReceiver(this.#keeper.receiverHost, await store.begin(id, replaces), expected);
    } catch (error) {
      throw this.#diskError(error);
    }
  }

  /** True if `size` bytes fit on the disk without using its reserve. -1 and 0 stand for an unknown size. */
  async #hasSpace(size: number): Promise<boolean> {
    const { freeBytes, diskReserveBytes } = this.#parts;
    return size <= 0 || (await freeBytes()) - size >= diskReserveBytes;
  }

  async #serve(ref: BlobRef): Promise<{ readonly source: BlobSource; close(): void }> {
    const opened = await this.#open(ref);
    if (opened === null) throw new Error(NOT_HERE);
    const source = sourceOf(opened, (reason) => this.#keeper.damaged(ref, reason));
    return { source, close: () => void opened.close().catch(() => {}) };
  }

  async #obtain(ref: BlobRef): Promise<StoredBlob> {
    const reasons = await this.#keeper.obtain(ref);
    const answers = [...(reasons ?? [])];
    if (answers.some(([, reason]) => reason === MISMATCH)) throw mismatch();
    const opened = reasons === null ? await this.#open(ref) : null;
    if (opened !== null) return opened;
    throw this.#absent(
      ref,
      new Set(answers.filter(([, reason]) => reason === NOT_HERE).map(([peer]) => peer)),
    );
  }

  /** Returns the error for a blob that this node and the nodes in `lacking` do not have: either not found, or unreachable. */
  #absent(ref: BlobRef, lacking: ReadonlySet<string>): GearmeshError {
    const others = this.#parts.cluster.peerNames;
    const unanswered = others.filter((name) => !lacking.has(name));
    // If a job refers to the blob, a majority has stored it before, so a node that did not answer may have it. Any other blob
    // counts as not found once half of the nodes lack it. The `+ 1` adds this node, which lacks the blob as well.
    const isReferenced = this.#parts.core.blob(ref.id) !== null;
    const noMajority = (lacking.size + 1) * 2 >= others.length + 1;
    return unanswered.length === 0 || (noMajority && !isReferenced)
      ? blobNotFound()
      : blobUnreachable(unanswered);
  }

  /** As `#open`, but also null if a chunk is known to be damaged. */
  async #openIntact(ref: BlobRef): Promise<StoredBlob | null> {
    return this.#keeper.isDamaged(ref.id) ? null : this.#open(ref);
  }

  /** Opens the copy on this disk. Null if the blob is missing or damaged. Rejects if it has another size or digest. */
  async #open(ref: BlobRef): Promise<StoredBlob | null> {
    try {
      return await this.#parts.store.open(ref);
    } catch (error) {
      if (isMismatch(error)) throw mismatch();
      if (!isDamaged(error)) throw error;
      this.#keeper.damaged(ref, (error as Error).message);
      return null;
    }
  }

  #checkCounts(): void {
    for (const upload of this.#uploads) upload.check();
    for (const { spread, notifier } of this.#recounts) {
      spread.startStreams();
      notifier.notify();
    }
  }

  /** Called when an upload or a recount has ended: lets almost complete streams continue, then calls `close`. */
  #linger(id: string, spread: Spread, close: () => void): void {
    const one: Lingering = { id, spread, close };
    if (!this.#stopped && spread.linger()) this.#lingering.add(one);
    else this.#endLingering(one);
    const [oldest] = this.#lingering;
    if (this.#lingering.size > LINGERING_MAX) this.#end(oldest!.id, ENOUGH_COPIES);
  }

  #endLingering(one: Lingering): void {
    this.#lingering.delete(one);
    one.spread.close('the node is stopping');
    one.close();
  }

  /** Ends the remaining streams of a blob. */
  #end(id: string, reason: string): void {
    for (const one of [...this.#lingering]) {
      if (one.id !== id) continue;
      one.spread.close(reason);
      this.#endLingering(one);
    }
  }

  /** Notifies the other nodes of deleted blobs. The notice uses the same channel as blob data, so it cannot overtake the data. */
  #sendDeletions(): void {
    const { transport } = this.#parts;
    for (const [id, peers] of this.#deletions) {
      const left = peers.filter(
        (peer) => transport.isConnected(peer) && !transport.send(peer, 'bulk', { type: 'blob-drop', id }),
      );
      // A disconnected peer needs no message: every node deletes unreferenced blobs after 15 minutes.
      if (left.length === 0) this.#deletions.delete(id);
      else this.#deletions.set(id, left);
    }
  }

  #diskError(error: unknown): GearmeshError {
    const { fatal, diskReserveBytes } = this.#parts;
    if (lacksSpace(error)) return diskFullError(diskReserveBytes);
    if (isBroken(error) && !this.#stopped) fatal(error);
    return new GearmeshError('SHUTTING_DOWN', { message: (error as Error).message });
  }
}

function sourceOf(opened: StoredBlob, damaged: (reason: string) => void): BlobSource {
  const { id, chunks, size, digest } = opened;
  return {
    id,
    announced: size,
    chunks,
    end: { size, digest },
    read: (number) =>
      opened.read(number).catch((error: unknown) => {
        if (isDamaged(error)) damaged((error as Error).message);
        throw error;
      }),
  };
}
