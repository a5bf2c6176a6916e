/**
 * Computes the digest that a submission would have without its traceparent, because two tries of one job can have different traces.
 * A second checksum would have to read the payload, which may be on disk. CRC-32 is linear, so the effect of the traceparent is
 * computed from the head of the body and the length of the payload instead, and removed from the stored digest by XOR.
 */
import { crc32 } from 'node:zlib';
import { ByteWriter } from '../../../shared/base/bytes.js';
import { crcShift } from '../../../shared/base/crc-shift.js';
import { hasTraceparent, readSubmission, writeMeta } from '../encoding/bodies.js';

/** What a traceparent adds to a body. With it, the digest without the traceparent needs no read of the payload. */
export interface TraceShare {
  readonly bytes: number;
  /** XOR of the checksums of the body with and without it, each with its length in front. */
  readonly crc: number;
}

const scratch = new ByteWriter(1024);

/** Returns null for the body of a submission without a traceparent. */
export function traceShareOf(body: Uint8Array): TraceShare | null {
  if (!hasTraceparent(body)) return null;
  const submission = readSubmission(body);
  const { length } = submission.payload;
  scratch.reset();
  scratch.u32(body.length);
  scratch.raw(body.subarray(0, body.length - length));
  const traced = crc32(scratch.view());
  scratch.rewind(4);
  writeMeta(scratch, { ...submission, traceparent: '' });
  const untracedBytes = scratch.length - 4 + length;
  scratch.u32At(0, untracedBytes);
  return { bytes: body.length - untracedBytes, crc: crcShift(traced ^ crc32(scratch.view()), length) };
}

/** Removes the share from a digest. `before` is the checksum of what precedes the body of `bodyBytes` in that digest. */
export function withoutTrace(digest: number, before: number, bodyBytes: number, share: TraceShare): number {
  const moved = crcShift(crcShift(before, share.bytes) ^ before, 4 + bodyBytes - share.bytes);
  return (digest ^ moved ^ share.crc) >>> 0;
}
