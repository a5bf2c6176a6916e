/**
 * File format of a blob: a header of 128 bytes, then the content in chunks of `BLOB_CHUNK_BYTES` (the last one may be
 * shorter), each preceded by its checksum. The checksum is seeded with the blob's id and the chunk's number, so that a chunk of
 * another blob or position is detected. The header is written last, before the file gets its final name.
 *
 *     header  16 bytes magic, 16 bytes id, f64 size, 32 bytes SHA-256, u32 chunk size, u32 CRC-32 of the preceding bytes
 *     chunk   u32 CRC-32, content
 */

import { crc32 } from '../../shared/base/crc32.js';
import { bufferOf } from '../../shared/common/buffer-of.js';

export const BLOB_CHUNK_BYTES = 128 * 1024;
export const HEADER_BYTES = 128;
const CRC_BYTES = 4;
const MAGIC = Buffer.from('gearmesh blob 1\n');
const CRC_AT = 76;

export interface BlobHeader {
  readonly id: string;
  /** Size of the content in bytes. */
  readonly size: number;
  /** SHA-256 digest of the content. */
  readonly digest: Uint8Array;
}

export function encodeHeader(header: BlobHeader): Buffer {
  const out = Buffer.alloc(HEADER_BYTES);
  MAGIC.copy(out);
  out.write(header.id, 16, 'hex');
  out.writeDoubleLE(header.size, 32);
  out.set(header.digest, 40);
  out.writeUInt32LE(BLOB_CHUNK_BYTES, 72);
  out.writeUInt32LE(crc32(out.subarray(0, CRC_AT)), CRC_AT);
  return out;
}

/** Returns null if the bytes are not a valid blob header. */
export function decodeHeader(bytes: Uint8Array): BlobHeader | null {
  const from = bufferOf(bytes);
  if (from.length < HEADER_BYTES || !from.subarray(0, 16).equals(MAGIC)) return null;
  if (crc32(from.subarray(0, CRC_AT)) !== from.readUInt32LE(CRC_AT)) return null;
  if (from.readUInt32LE(72) !== BLOB_CHUNK_BYTES) return null;
  return {
    id: from.toString('hex', 16, 32),
    size: from.readDoubleLE(32),
    digest: Buffer.from(from.subarray(40, 72)),
  };
}

/** Returns the file offset of the checksum that precedes chunk `number`. */
export function chunkAt(number: number): number {
  return HEADER_BYTES + number * (CRC_BYTES + BLOB_CHUNK_BYTES);
}

export function chunkCount(size: number): number {
  return Math.ceil(size / BLOB_CHUNK_BYTES);
}

/** Returns the size of the content in `count` chunks from `number` on of a blob of this size, in bytes. */
export function chunkLength(size: number, number: number, count = 1): number {
  return Math.max(0, Math.min(count * BLOB_CHUNK_BYTES, size - number * BLOB_CHUNK_BYTES));
}

/** Returns the size of the file of a blob of this size, in bytes. */
export function fileBytes(size: number): number {
  return HEADER_BYTES + storedLength(size);
}

export function storedLength(length: number): number {
  return chunkCount(length) * CRC_BYTES + length;
}

/** Returns the checksum to be written before a chunk. */
export function encodeChecksum(id: string, number: number, content: Uint8Array): Buffer {
  const head = Buffer.allocUnsafe(CRC_BYTES);
  head.writeUInt32LE(checksum(id, number, content));
  return head;
}

/**
 * Returns the `length` bytes of the chunks from `first` on, which were read with their checksums; null if one is damaged. The
 * content is joined at the end of `stored`.
 */
export function chunkContent(id: string, first: number, stored: Uint8Array, length: number): Buffer | null {
  if (stored.length !== storedLength(length)) return null;
  const bytes = bufferOf(stored);
  const joined = bytes.subarray(stored.length - length);
  for (let i = chunkCount(length) - 1; i >= 0; i--) {
    const at = i * (CRC_BYTES + BLOB_CHUNK_BYTES);
    const content = bytes.subarray(at + CRC_BYTES, at + CRC_BYTES + BLOB_CHUNK_BYTES);
    if (checksum(id, first + i, content) !== bytes.readUInt32LE(at)) return null;
    if (at + CRC_BYTES + content.length < bytes.length) joined.set(content, i * BLOB_CHUNK_BYTES);
  }
  return joined;
}

function checksum(id: string, number: number, content: Uint8Array): number {
  return crc32(content, crc32(`${id}/${number}`));
}

const NAME = /^([0-9a-f]{32})-([0-9]{1,16})\.blob$/;

/** Returns the file name of a blob. It contains the size, so that a starting node need not read every file. */
export function blobName(id: string, size: number): string {
  return `${id}-${size}.blob`;
}

export function parseBlobName(name: string): { readonly id: string; readonly size: number } | null {
  const match = NAME.exec(name);
  return match === null ? null : { id: match[1]!, size: Number(match[2]) };
}
