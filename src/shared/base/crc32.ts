/**
 * A node checksums each payload for its digest and its log, and again when it moves it to a file. With the CRC-32 of Node.js, that
 * takes a fifth of its time.
 */
import { createRequire } from 'node:module';
import { crc32 as builtIn } from 'node:zlib';

type Crc32 = (bytes: Uint8Array | string, before?: number) => number;

/** Length from which the optional package is faster, despite the higher cost of a call. */
const NATIVE_BYTES_MIN = 4_096;

/** Null if the package is missing, or has no binary for this machine. Undefined until it is needed. */
let native: Crc32 | null | undefined;

export function nativeCrc32(): Crc32 | null {
  if (native !== undefined) return native;
  try {
    native = createRequire(import.meta.url)('@node-rs/crc32').crc32 as Crc32;
  } catch {
    native = null;
  }
  return native;
}

/** Has the same results as `zlib.crc32`. */
export const crc32: Crc32 = (bytes, before = 0) =>
  ((bytes.length >= NATIVE_BYTES_MIN && nativeCrc32()) || builtIn)(bytes, before);
