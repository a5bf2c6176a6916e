/** Writes fields that several commands have. */
import type { ByteWriter } from '../base/bytes.js';
import { invariant } from '../base/invariant.js';
import { isUlid, ULID_BYTES, ulidToBytes } from '../base/ulid.js';
import type { FunctionSpec } from './types.js';

const id = new Uint8Array(ULID_BYTES);

export function writeFunctions(out: ByteWriter, functions: readonly FunctionSpec[]): void {
  out.u32(functions.length);
  for (const fn of functions) {
    out.string(fn.name);
    out.u32(fn.concurrency);
    out.f64(fn.runTimeoutMs);
  }
}

export function writeNumbers(out: ByteWriter, values: readonly number[]): void {
  out.u32(values.length);
  for (const value of values) out.f64(value);
}

export function writeSecret(out: ByteWriter, digest: Uint8Array): void {
  invariant(digest.length === 16, 'a secret digest has 16 bytes', { length: digest.length });
  out.raw(digest);
}

/** Writes the namespace and the id of a job or schedule. A text that is not a ULID is written as id 0, which is never used. */
export function writeId(out: ByteWriter, namespace: string, jobId: string): void {
  out.string(namespace);
  if (isUlid(jobId)) ulidToBytes(jobId, id);
  else id.fill(0);
  out.raw(id);
}
