import { ByteReader, type ByteWriter, MalformedBytesError, NO_BYTES } from '../../../shared/base/bytes.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import type { JobSpec } from '../types.js';

/*
 * A body: a job's payload or result, together with its content type and metadata. It is stored outside the heap in the same
 * format as in the log:
 *
 *     submission  u32 length of meta, meta (content type, traceparent, number of metadata pairs, the pairs), payload
 *     result      u32 length of meta, meta (content type), result
 *
 * An empty meta means that all its fields are empty. A meta that consists only of a common content type is not written. Instead
 * of its length, the first u32 then has the code of the type: `FIRST_TYPE_CODE` + the position in `COMMON_TYPES`.
 */
const FIRST_TYPE_CODE = 0x8000_0000;
/** The positions are part of the format: they never change. */
const COMMON_TYPES: readonly string[] = [
  'application/octet-stream',
  'text/plain; charset=utf-8',
  'application/json',
  'text/plain',
];

/** Returns the first u32 of a body whose meta consists only of this content type; null if that meta must be written in full. */
function shortHead(contentType: string): number | null {
  if (contentType === '') return 0;
  const at = COMMON_TYPES.indexOf(contentType);
  return at < 0 ? null : FIRST_TYPE_CODE + at;
}

function u32At(body: Uint8Array, at: number): number {
  return (body[at]! | (body[at + 1]! << 8) | (body[at + 2]! << 16) | (body[at + 3]! << 24)) >>> 0;
}

/** Position after the string whose length is stored at `at`. */
function afterString(body: Uint8Array, at: number): number {
  return at + 4 + u32At(body, at);
}

/**
 * Returns the content type that the first u32 of a body stands for. Returns null if the meta is written in full, which is rare.
 * Throws MalformedBytesError.
 */
function shortType(body: Uint8Array): string | null {
  if (body.length < 4) return null;
  const head = u32At(body, 0);
  if (head < FIRST_TYPE_CODE) return head === 0 ? '' : null;
  const type = COMMON_TYPES[head - FIRST_TYPE_CODE];
  if (type === undefined)
    throw new MalformedBytesError(`unknown content type code ${head - FIRST_TYPE_CODE}`);
  return type;
}

/** Fields of a submission that the state machine uses itself. They are stored in the job's record, not in its body. */
type InRecord =
  | 'id'
  | 'function'
  | 'payloadBlob'
  | 'priority'
  | 'uniqueKey'
  | 'key'
  | 'foreground'
  | 'waits'
  | 'relations';
type Timing =
  | 'runAtWall'
  | 'delayMs'
  | 'retry'
  | 'seed'
  | 'runTimeoutMs'
  | 'startDeadlineWall'
  | 'retentionMs';

/** Appends the body of a submission, without a length prefix. */
export function writeSubmission(
  writer: ByteWriter,
  spec: Exhaustive<JobSpec, keyof Submission, InRecord | Timing | 'turn'>,
): void {
  writeMeta(writer, spec);
  writer.raw(spec.payload);
}

/** Appends the part of a submission's body that precedes the payload. */
export function writeMeta(writer: ByteWriter, spec: Omit<Submission, 'payload'>): void {
  const start = writer.length;
  const isTypeAlone = spec.traceparent === '' && spec.metadata.length === 0;
  const head = isTypeAlone ? shortHead(spec.contentType) : null;
  writer.u32(head ?? 0);
  if (head === null) {
    writer.string(spec.contentType);
    writer.string(spec.traceparent);
    writer.u32(spec.metadata.length);
    for (const pair of spec.metadata) {
      writer.string(pair[0]);
      writer.string(pair[1]);
    }
    writer.u32At(start, writer.length - start - 4);
  }
}

/** Appends the body of a result, without a length prefix. */
export function writeResult(writer: ByteWriter, contentType: string, result: Uint8Array): void {
  const start = writer.length;
  const head = shortHead(contentType);
  writer.u32(head ?? 0);
  if (head === null) {
    writer.string(contentType);
    writer.u32At(start, writer.length - start - 4);
  }
  writer.raw(result);
}

/** Returns the size of the payload or result in a body. Throws MalformedBytesError if the lengths in it are inconsistent. */
export function bodyLength(body: Uint8Array): number {
  const { length } = body;
  if (shortType(body) !== null) return length - 4;
  const meta = length < 4 ? length : u32At(body, 0);
  if (meta > length - 4)
    throw new MalformedBytesError(`a body of ${length} bytes cannot contain ${meta} bytes of meta`);
  return length - 4 - meta;
}

/** True if the body has a payload, a result or any field of its meta. A body without them need not be stored. */
export function hasContent(body: Uint8Array): boolean {
  return body.length > 4 || (body.length === 4 && u32At(body, 0) !== 0);
}

export interface Submission {
  readonly contentType: string;
  readonly traceparent: string;
  readonly metadata: readonly (readonly [string, string])[];
  /** A view on the body. */
  readonly payload: Uint8Array;
}

const NO_METADATA: readonly (readonly [string, string])[] = [];
const EMPTY_SUBMISSION: Submission = {
  contentType: '',
  traceparent: '',
  metadata: NO_METADATA,
  payload: NO_BYTES,
};

export function readSubmission(body: Uint8Array): Submission {
  if (body.length === 0) return EMPTY_SUBMISSION;
  const short = shortType(body);
  if (short !== null) {
    return { contentType: short, traceparent: '', metadata: NO_METADATA, payload: body.subarray(4) };
  }
  const reader = new ByteReader(body);
  reader.u32();
  const contentType = reader.string();
  const traceparent = reader.string();
  const metadata: [string, string][] = [];
  for (let count = reader.u32(); count > 0; count--) metadata.push([reader.string(), reader.string()]);
  return { contentType, traceparent, metadata, payload: reader.raw(reader.left) };
}

/** Number of bytes of the meta that are written in full. */
export function metaLength(body: Uint8Array): number {
  return body.length === 0 || shortType(body) !== null ? 0 : u32At(body, 0);
}

function isStringAt(body: Uint8Array, at: number, text: Uint8Array): boolean {
  if (u32At(body, at) !== text.length) return false;
  for (let i = 0; i < text.length; i++) if (body[at + 4 + i] !== text[i]) return false;
  return true;
}

/** Position of the value of an entry of the metadata, with its length; 0: none. Allocates nothing. */
function valueAt(body: Uint8Array, name: Uint8Array): number {
  const metaEnd = Math.min(4 + metaLength(body), body.length);
  if (metaEnd <= 4) return 0;
  // The entries follow the content type, the traceparent and their count.
  for (let at = afterString(body, afterString(body, 4)) + 4; at < metaEnd; ) {
    const value = afterString(body, at);
    if (isStringAt(body, at, name)) return value;
    at = afterString(body, value);
  }
  return 0;
}

export function hasName(body: Uint8Array, name: Uint8Array): boolean {
  return valueAt(body, name) !== 0;
}

export function hasEntry(body: Uint8Array, name: Uint8Array, value: Uint8Array): boolean {
  const at = valueAt(body, name);
  return at !== 0 && isStringAt(body, at, value);
}

/** Value of one entry of the metadata; null unless it consists of 1 to `digitsMax` digits. */
export function numberIn(body: Uint8Array, name: Uint8Array, digitsMax: number): number | null {
  const at = valueAt(body, name);
  const digits = at === 0 ? 0 : u32At(body, at);
  return digits > 0 && digits <= digitsMax ? decimalAt(body, at + 4, at + 4 + digits) : null;
}

function decimalAt(body: Uint8Array, start: number, end: number): number | null {
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = body[at]! - 0x30;
    if (!(digit >= 0 && digit <= 9)) return null;
    value = value * 10 + digit;
  }
  return value;
}

/** Reads only the lengths in the meta. */
export function hasTraceparent(body: Uint8Array): boolean {
  if (body.length < 4 || shortType(body) !== null) return false;
  const reader = new ByteReader(body);
  reader.u32();
  reader.bytes();
  return reader.bytes().length > 0;
}

export function readResult(body: Uint8Array): { readonly contentType: string; readonly result: Uint8Array } {
  if (body.length === 0) return { contentType: '', result: NO_BYTES };
  const short = shortType(body);
  if (short !== null) return { contentType: short, result: body.subarray(4) };
  const reader = new ByteReader(body);
  reader.u32();
  const contentType = reader.string();
  return { contentType, result: reader.raw(reader.left) };
}
