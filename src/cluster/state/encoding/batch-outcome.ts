import type { ByteWriter } from '../../../shared/base/bytes.js';
import { crc32 } from '../../../shared/base/crc32.js';
import { BLOB_CLAIM, BLOB_DIGEST_BYTES, BLOB_ID_BYTES, CLAIM_BYTES } from '../blobs/blob-refs.js';
import { LIMIT_USE } from '../flow/format.js';
import type { BlobCount, BlobRef, Outcome } from '../types.js';
import { writeResult } from './bodies.js';
import { OUTCOME, RETRYABLE } from './codec.js';

/**
 * Writes a reference to a blob. Adds the size and the SHA-256 of the blob to the running CRC-32 `crc`, and returns the new value.
 * The id of the blob is left out of the CRC, because a repeated upload gets a new id. `count` null: no majority is known to store
 * the blob, and the command will be refused.
 */
export function writeClaim(out: ByteWriter, ref: BlobRef, count: BlobCount | null, crc: number): number {
  BLOB_CLAIM.write(out, { ...ref, configuration: count?.configuration ?? 0, wall: count?.wall ?? 0 });
  const at = out.length - CLAIM_BYTES + BLOB_ID_BYTES;
  return crc32(out.view().subarray(at, at + 8 + BLOB_DIGEST_BYTES), crc);
}

/**
 * Writes an outcome: kind, digest, seq, lease token, the reference to the result's blob if there is one, then the fields that
 * depend on the kind. The digest is a CRC-32 by which a repeated outcome is recognised. It covers the kind, the size and the
 * SHA-256 of the blob, and the fields that depend on the kind.
 */
export function writeOutcome(
  out: ByteWriter,
  outcome: Outcome,
  countOf: (ref: BlobRef) => BlobCount | null,
): void {
  const resultBlob = outcome.kind === 'complete' ? outcome.resultBlob : null;
  const kind = resultBlob === null ? OUTCOME[outcome.kind] : OUTCOME.completeBlob;
  if (outcome.limitUse !== undefined) {
    out.u8(OUTCOME.usesLimit);
    LIMIT_USE.write(out, outcome.limitUse);
  }
  if (outcome.pauseKeyMs !== undefined && outcome.pauseKeyMs > 0) {
    out.u8(OUTCOME.pausesKey);
    out.f64(outcome.pauseKeyMs);
  }
  if (outcome.kind === 'fail' && outcome.error.stack !== undefined) {
    out.u8(OUTCOME.hasStack);
    out.bytes(outcome.error.stack);
  }
  out.u8(kind);
  const digestAt = out.length;
  out.u32(0);
  out.f64(outcome.seq);
  out.f64(outcome.token);
  const crc = resultBlob === null ? 0 : writeClaim(out, resultBlob, countOf(resultBlob), 0);
  const contentAt = out.length;
  if (outcome.kind === 'complete') {
    out.u32(outcome.dataCount);
    const bodyAt = out.length;
    out.u32(0);
    writeResult(out, outcome.resultContentType, outcome.result);
    out.u32At(bodyAt, out.length - bodyAt - 4);
  } else if (outcome.kind === 'fail') {
    out.u32(outcome.dataCount);
    out.u8(RETRYABLE.indexOf(outcome.retryable));
    out.f64(outcome.retryAfterMs);
    out.string(outcome.error.code);
    out.string(outcome.error.message);
    out.bytes(outcome.error.details);
  } else if (outcome.kind === 'snooze') {
    out.f64(outcome.delayMs);
  } else if (outcome.kind === 'suspend') {
    out.u32(outcome.steps.length);
    for (const step of outcome.steps) out.string(step);
  } else {
    out.string(outcome.reason);
  }
  out.u32At(digestAt, (crc32(out.view().subarray(contentAt), crc) ^ kind) >>> 0);
}

/** An outcome as a worker reports it. The node adds the seq. */
export type ReportedOutcome<O = Outcome> = O extends Outcome ? Omit<O, 'seq'> : never;

/** Upper bound of the encoded size of an outcome, bytes. */
export function outcomeBytes(outcome: ReportedOutcome): number {
  switch (outcome.kind) {
    case 'complete':
      return 192 + outcome.result.length + outcome.resultContentType.length * 3;
    case 'fail': {
      const { code, message, details, stack } = outcome.error;
      return 128 + (code.length + message.length) * 3 + details.length + (stack?.length ?? 0);
    }
    case 'snooze':
      return 64;
    case 'suspend':
      return outcome.steps.reduce((bytes, step) => bytes + 4 + Buffer.byteLength(step), 64);
    case 'release':
      return 64 + outcome.reason.length * 3;
  }
}

/** Upper bound of the encoded size of the command `outcomes`, bytes. */
export function outcomesBytes(outcomes: readonly Outcome[]): number {
  let bytes = 64;
  for (const outcome of outcomes) bytes += outcomeBytes(outcome);
  return bytes;
}
