import type { ByteWriter } from '../../../shared/base/bytes.js';
import { crc32 } from '../../../shared/base/crc32.js';
import { invariant } from '../../../shared/base/invariant.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import { isUlid, ULID_BYTES, ulidToBytes } from '../../../shared/common/ulid.js';
import { RELATIONS } from '../groups/format.js';
import { isEndless } from '../jobs/retry-policy.js';
import type { BlobCount, BlobRef, JobSpec, Relations } from '../types.js';
import { writeClaim } from './batch-outcome.js';
import { writeSubmission } from './bodies.js';
import { FALLBACKS_SHIFT, SPEC_FLAG } from './codec.js';
import { SUBMITTED_RETRY, TURN } from './shared-formats.js';

const id = new Uint8Array(ULID_BYTES);

/** Encoded size of a submission without its texts and payload, bytes. */
const SPEC_HEAD_BYTES = 160;
/** Additional size of a submission that refers to a blob, bytes. */
const BLOB_CLAIM_BYTES = 96;
const RELATIONS_HEAD_BYTES = 32;
const TURN_HEAD_BYTES = 20;

/** Upper bound of a text's UTF-8 size: three bytes for each UTF-16 unit. Cheaper than measuring the text. */
const maxUtf8Bytes = (text: string): number => text.length * 3;

/** The fields that `specBytes` measures, and those of a fixed size, which `SPEC_HEAD_BYTES` includes. */
type Measured =
  | 'function'
  | 'uniqueKey'
  | 'key'
  | 'payload'
  | 'payloadBlob'
  | 'contentType'
  | 'traceparent'
  | 'metadata'
  | 'relations'
  | 'turn';
type Times = 'runAtWall' | 'delayMs' | 'runTimeoutMs' | 'startDeadlineWall' | 'retentionMs';
type SizedSpec = Exhaustive<
  JobSpec,
  Measured,
  Times | 'id' | 'seed' | 'priority' | 'foreground' | 'waits' | 'retry'
>;

/** Upper bound of a submission's encoded size, bytes. */
export function specBytes(namespace: string, spec: SizedSpec, length = maxUtf8Bytes): number {
  let bytes =
    SPEC_HEAD_BYTES +
    (spec.payloadBlob === null ? 0 : BLOB_CLAIM_BYTES) +
    length(namespace) +
    length(spec.function) +
    length(spec.uniqueKey) +
    (spec.key === undefined ? 0 : length(spec.key)) +
    spec.payload.length +
    length(spec.contentType) +
    length(spec.traceparent);
  for (const [key, value] of spec.metadata) bytes += 8 + length(key) + length(value);
  if (spec.turn !== undefined) bytes += TURN_HEAD_BYTES + length(spec.turn.importId);
  return spec.relations === undefined ? bytes : bytes + relationsBytes(spec.relations, length);
}

function relationsBytes(
  { groupId, after, readable, writable }: Relations,
  length: typeof maxUtf8Bytes,
): number {
  const texts = [groupId, ...after.map(({ id }) => id), ...(readable ?? []), ...(writable ?? [])];
  return texts.reduce((sum, text) => sum + 8 + length(text), RELATIONS_HEAD_BYTES);
}

/** The share of a job's key in the digest of its submission. */
export function keyDigest(key: string): number {
  return key === '' ? 0 : crc32(key);
}

/**
 * Writes a submission: id, digest (CRC-32 of names, unique key, blob, body, priority, key), seed, flags, optional fields and body.
 * `commands/spec.ts` reads it. `countOf` returns the proof that a majority stores a blob.
 */
export function writeSpec(
  out: ByteWriter,
  namespace: string,
  spec: JobSpec,
  countOf: (ref: BlobRef) => BlobCount | null,
): void {
  const { key = '' } = spec;
  const endless = isEndless(spec.retry);
  const retry = endless ? null : spec.retry;
  invariant(isUlid(spec.id), 'a job id is a ULID', { id: spec.id });
  ulidToBytes(spec.id, id);
  out.raw(id);
  const digestAt = out.length;
  out.u32(0);
  out.u32(spec.seed);
  out.u32(
    spec.priority |
      (spec.foreground ? SPEC_FLAG.foreground : 0) |
      (spec.uniqueKey !== '' ? SPEC_FLAG.uniqueKey : 0) |
      (key !== '' ? SPEC_FLAG.key : 0) |
      (spec.relations !== undefined ? SPEC_FLAG.relations : 0) |
      (spec.turn !== undefined ? SPEC_FLAG.turn : 0) |
      (retry !== null ? SPEC_FLAG.retry | ((retry.fallbacks ?? 0) << FALLBACKS_SHIFT) : 0) |
      (endless ? SPEC_FLAG.endless : 0) |
      (spec.runAtWall !== 0 ? SPEC_FLAG.runAt : 0) |
      (spec.delayMs !== 0 ? SPEC_FLAG.delay : 0) |
      (spec.runTimeoutMs !== 0 ? SPEC_FLAG.runTimeout : 0) |
      (spec.startDeadlineWall !== 0 ? SPEC_FLAG.startDeadline : 0) |
      (spec.retentionMs !== -1 ? SPEC_FLAG.retention : 0) |
      (spec.waits === true ? SPEC_FLAG.waits : 0) |
      (spec.payloadBlob !== null ? SPEC_FLAG.payloadBlob : 0),
  );
  let crc = namesCrc(namespace, spec.function);
  if (spec.uniqueKey !== '') {
    const at = out.length;
    out.string(spec.uniqueKey);
    crc = crc32(out.view().subarray(at), crc);
  }
  if (key !== '') out.string(key);
  if (spec.relations !== undefined) RELATIONS.write(out, spec.relations);
  if (spec.turn !== undefined) TURN.write(out, spec.turn);
  if (retry !== null) SUBMITTED_RETRY.write(out, retry);
  if (spec.runAtWall !== 0) out.f64(spec.runAtWall);
  if (spec.delayMs !== 0) out.f64(spec.delayMs);
  if (spec.runTimeoutMs !== 0) out.f64(spec.runTimeoutMs);
  if (spec.startDeadlineWall !== 0) out.f64(spec.startDeadlineWall);
  if (spec.retentionMs !== -1) out.f64(spec.retentionMs);
  if (spec.payloadBlob !== null) crc = writeClaim(out, spec.payloadBlob, countOf(spec.payloadBlob), crc);
  const bodyAt = out.length;
  out.u32(0);
  writeSubmission(out, spec);
  out.u32At(bodyAt, out.length - bodyAt - 4);
  crc = crc32(out.view().subarray(bodyAt), crc);
  out.u32At(digestAt, (crc ^ spec.priority ^ keyDigest(key)) >>> 0);
}

/** Namespace and function of the last job, and the cached CRC-32 of these names; 0: not cached. */
const last = { namespace: '', fn: '', crc: 0 };

export function namesCrc(namespace: string, fn: string): number {
  if (fn !== last.fn || namespace !== last.namespace || last.crc === 0) {
    last.namespace = namespace;
    last.fn = fn;
    last.crc = crc32(`${namespace}\u0000${fn}`);
  }
  return last.crc;
}
