/**
 * Format of the write-ahead log.
 *
 * A segment is a file of fixed size. Segments are numbered without a gap: `0000000000000001.wal` and so on. The first block is
 * the segment header. Write batches follow, each starting at a block boundary, so that no synced byte shares a page with a later
 * write. A *write batch* is what the log writes and syncs at once: a header, a table of its entries, and their data. The entries
 * themselves contain batches of commands.
 *
 *   header (128 bytes)         magic, checksum, nonce, segment number, own position, body length, body checksum,
 *                              hard state, mark, index of the last entry before it, end of the previous segment
 *   body                       24 bytes per entry: term, index, length, kind; then the data of all entries
 *
 * Each write batch repeats the hard state and the mark, so the newest valid write batch contains both, and a new segment does not
 * depend on an older one. The `nonce` of a segment is random, and new whenever its file is created or recycled. Data from
 * an earlier use of the file, or a client's payload, can therefore never be mistaken for a write batch of this segment.
 *
 * A write batch is written only after the previous one was synced. The valid header of a write batch therefore proves that
 * everything before it was synced. The first write batch of a segment proves the same for the previous segment up to
 * `previousEnd`.
 *
 * From feature level 10, the header of a segment names the disk that has written it. Once the next segment has a synced write batch,
 * the nonce is also written to byte 512. This *link* shows that the log does not end here. Earlier releases ignore both.
 */

import { crc32 } from '../../shared/base/crc32.js';
import type { EntryKind, HardState, LogEntry } from '../consensus/types.js';
import { newerFormat } from './errors.js';

/** Size of a page in the page cache, and of a sector on most disks, in bytes. */
export const BLOCK = 4096;
/** Size of the header of a write batch, in bytes. */
export const BATCH_HEADER = 128;
/** Size of one entry in the table of a write batch, in bytes. */
export const ENTRY_HEADER = 24;

const FORMAT = 1;
const SEGMENT_MAGIC = 0x47534d47;
const BATCH_MAGIC = 0x54424d47;
const NONCE_BYTES = 8;
const SEGMENT_HEADER = 40;
/** Position of the link. It is not in the sector of the header, so its write cannot tear the header. */
export const LINK_AT = 512;
const FLAG_RESET = 1;
const FLAG_HARD_STATE = 2;
const KINDS: readonly EntryKind[] = ['command', 'membership'];

export interface Mark {
  readonly index: number;
  readonly term: number;
}

export const NO_MARK: Mark = { index: 0, term: 0 };

/** Fields of a valid segment header. */
export interface SegmentHeader {
  readonly number: number;
  /** Size in bytes with which the file was prepared. */
  readonly capacity: number;
  readonly nonce: Buffer;
  /** See `WalOptions.owner`; 0: unknown. */
  readonly owner: number;
}

export interface BatchHeader {
  readonly position: number;
  readonly bodyBytes: number;
  readonly bodyCrc: number;
  readonly entries: number;
  /** True if the write batch discards everything before it. */
  readonly reset: boolean;
  readonly hardState: HardState | null;
  readonly mark: Mark;
  /** Index of the last log entry before this write batch. */
  readonly previousLast: number;
  /**
   * In the first write batch of a segment: end of the write batches in the previous segment. 0 if there is no valid previous
   * segment.
   */
  readonly previousEnd: number;
}

export function segmentName(number: number): string {
  return `${String(number).padStart(16, '0')}.wal`;
}

/** Returns the number in the name of a segment; null for any other name. */
export function segmentNumber(name: string): number | null {
  return /^\d{16}\.wal$/.test(name) ? Number.parseInt(name, 10) : null;
}

/** Returns the size of a write batch with a body of this size, including padding, in bytes. */
export function batchBytes(bodyBytes: number): number {
  return Math.ceil((BATCH_HEADER + bodyBytes) / BLOCK) * BLOCK;
}

/** Returns the first block of a segment. */
export function encodeSegmentHeader(header: SegmentHeader): Buffer {
  const block = Buffer.alloc(BLOCK);
  block.writeUInt32LE(SEGMENT_MAGIC, 0);
  block.writeUInt32LE(FORMAT, 8);
  block.writeUInt32LE(header.owner, 12);
  block.writeDoubleLE(header.number, 16);
  block.writeDoubleLE(header.capacity, 24);
  header.nonce.copy(block, 32, 0, NONCE_BYTES);
  block.writeUInt32LE(crc32(block.subarray(8, SEGMENT_HEADER)), 4);
  return block;
}

/** Returns null if the block is not the header of this segment. Throws `FORMAT` for a segment of a newer version. */
export function decodeSegmentHeader(block: Buffer, number: number): SegmentHeader | null {
  if (block.length < SEGMENT_HEADER || block.readUInt32LE(0) !== SEGMENT_MAGIC) return null;
  if (block.readUInt32LE(4) !== crc32(block.subarray(8, SEGMENT_HEADER))) return null;
  if (block.readUInt32LE(8) > FORMAT) throw newerFormat(`the log segment ${segmentName(number)}`);
  if (block.readUInt32LE(8) !== FORMAT || block.readDoubleLE(16) !== number) return null;
  return {
    number,
    capacity: block.readDoubleLE(24),
    nonce: Buffer.from(block.subarray(32, 32 + NONCE_BYTES)),
    owner: block.readUInt32LE(12),
  };
}

/** True if the first block of the segment shows that the next segment has a synced write batch. */
export function hasLink(block: Buffer, { nonce }: SegmentHeader): boolean {
  return nonce.equals(block.subarray(LINK_AT, LINK_AT + NONCE_BYTES));
}

/** Writes the table of entries `from` to `to` - 1 after the header. Returns the checksum of the body. */
export function encodeTable(out: Buffer, entries: readonly LogEntry[], from: number, to: number): number {
  let at = BATCH_HEADER;
  for (let i = from; i < to; i++) {
    const entry = entries[i]!;
    at = out.writeDoubleLE(entry.term, at);
    at = out.writeDoubleLE(entry.index, at);
    at = out.writeUInt32LE(entry.data.length, at);
    at = out.writeUInt32LE(entry.kind === 'command' ? 0 : 1, at);
  }
  let crc = crc32(out.subarray(BATCH_HEADER, at));
  for (let i = from; i < to; i++) {
    const { data } = entries[i]!;
    if (data.length > 0) crc = crc32(data, crc);
  }
  return crc;
}

export function encodeBatchHeader(out: Buffer, segment: SegmentHeader, batch: BatchHeader): void {
  out.fill(0, 0, BATCH_HEADER);
  out.writeUInt32LE(BATCH_MAGIC, 0);
  segment.nonce.copy(out, 8);
  out.writeDoubleLE(segment.number, 16);
  out.writeDoubleLE(batch.position, 24);
  out.writeUInt32LE(batch.bodyBytes, 32);
  out.writeUInt32LE(batch.bodyCrc, 36);
  out.writeUInt32LE(batch.entries, 40);
  out.writeUInt32LE((batch.reset ? FLAG_RESET : 0) | (batch.hardState === null ? 0 : FLAG_HARD_STATE), 44);
  if (batch.hardState !== null) {
    out.writeDoubleLE(batch.hardState.term, 48);
    out.writeDoubleLE(batch.hardState.vote, 56);
    out.writeDoubleLE(batch.hardState.commit, 64);
  }
  out.writeDoubleLE(batch.mark.index, 72);
  out.writeDoubleLE(batch.mark.term, 80);
  out.writeDoubleLE(batch.previousLast, 88);
  out.writeDoubleLE(batch.previousEnd, 96);
  out.writeUInt32LE(crc32(out.subarray(8, BATCH_HEADER)), 4);
}

/** True if the bytes begin like a write batch of this segment, even if the rest is damaged. */
function isOwnBatch(bytes: Buffer, nonce: Buffer): boolean {
  return (
    bytes.length >= 16 && bytes.readUInt32LE(0) === BATCH_MAGIC && bytes.compare(nonce, 0, 8, 8, 16) === 0
  );
}

/**
 * True if the bytes were written as a write batch of this segment at `position`. Four fields identify a write batch: magic,
 * nonce, segment number and position. It is enough if the first two or any three match, so that a single damaged field does not
 * hide the write batch. Data from an earlier use of the file differs in both nonce and segment number.
 */
export function wasOwnBatch(bytes: Buffer, segment: SegmentHeader, position: number): boolean {
  if (bytes.length < BATCH_HEADER) return false;
  if (isOwnBatch(bytes, segment.nonce)) return true;
  const matches = [
    bytes.readUInt32LE(0) === BATCH_MAGIC,
    bytes.compare(segment.nonce, 0, 8, 8, 16) === 0,
    bytes.readDoubleLE(16) === segment.number,
    bytes.readDoubleLE(24) === position,
  ];
  return matches.filter((isMatch) => isMatch).length >= 3;
}

/** Returns null if the bytes do not begin with a valid header of a write batch of this segment at `position`. */
export function decodeBatchHeader(
  bytes: Buffer,
  segment: SegmentHeader,
  position: number,
): BatchHeader | null {
  if (bytes.length < BATCH_HEADER || !isOwnBatch(bytes, segment.nonce)) return null;
  return decodeAnyBatchHeader(bytes, segment.number, position);
}

/** Like `decodeBatchHeader`, for a segment whose nonce is not readable. */
export function decodeAnyBatchHeader(bytes: Buffer, number: number, position: number): BatchHeader | null {
  if (bytes.length < BATCH_HEADER || bytes.readUInt32LE(0) !== BATCH_MAGIC) return null;
  if (bytes.readUInt32LE(4) !== crc32(bytes.subarray(8, BATCH_HEADER))) return null;
  if (bytes.readDoubleLE(16) !== number || bytes.readDoubleLE(24) !== position) return null;
  const flags = bytes.readUInt32LE(44);
  return {
    position,
    bodyBytes: bytes.readUInt32LE(32),
    bodyCrc: bytes.readUInt32LE(36),
    entries: bytes.readUInt32LE(40),
    reset: (flags & FLAG_RESET) !== 0,
    hardState:
      (flags & FLAG_HARD_STATE) === 0
        ? null
        : { term: bytes.readDoubleLE(48), vote: bytes.readDoubleLE(56), commit: bytes.readDoubleLE(64) },
    mark: { index: bytes.readDoubleLE(72), term: bytes.readDoubleLE(80) },
    previousLast: bytes.readDoubleLE(88),
    previousEnd: bytes.readDoubleLE(96),
  };
}

/**
 * Returns the entries, whose data are views of `body`, or null if the body does not match its header. Throws `FORMAT` for an
 * entry kind of a newer version.
 */
export function decodeBody(body: Buffer, header: BatchHeader): LogEntry[] | null {
  if (body.length !== header.bodyBytes || crc32(body) !== header.bodyCrc) return null;
  const entries: LogEntry[] = [];
  let data = header.entries * ENTRY_HEADER;
  if (data > body.length) return null;
  for (let at = 0; entries.length < header.entries; at += ENTRY_HEADER) {
    const length = body.readUInt32LE(at + 16);
    const kind = KINDS[body.readUInt32LE(at + 20)];
    if (kind === undefined) throw newerFormat('an entry of the log');
    if (data + length > body.length) return null;
    entries.push({
      term: body.readDoubleLE(at),
      index: body.readDoubleLE(at + 8),
      kind,
      data: body.subarray(data, data + length),
    });
    data += length;
  }
  return data === body.length ? entries : null;
}

export function newNonce(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.subarray(0, NONCE_BYTES));
}
