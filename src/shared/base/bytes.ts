import { bufferOf } from '../common/buffer-of.js';
import { invariant } from './invariant.js';

export const NO_BYTES: Buffer = Buffer.alloc(0);

/**
 * Appends numbers, strings and bytes to a growing buffer. Numbers are little-endian. Strings and bytes are prefixed with their
 * length in bytes, as a u32. `take` copies the content once, and the buffer is reused.
 */
export class ByteWriter {
  #buffer: Buffer;
  /** View of `#buffer` for writing numbers of several bytes. */
  #numbers: DataView;
  #at = 0;

  constructor(capacity = 4096) {
    this.#buffer = Buffer.allocUnsafe(capacity);
    this.#numbers = viewOf(this.#buffer);
  }

  /** Number of bytes written since the last `reset` or `take`. */
  get length(): number {
    return this.#at;
  }

  reset(): void {
    this.#at = 0;
  }

  /** Keeps the first `length` bytes and discards the rest. */
  rewind(length: number): void {
    invariant(length <= this.#at, 'a writer only rewinds to an earlier length', { length, at: this.#at });
    this.#at = length;
  }

  /** Returns a copy of the written bytes and resets the writer. */
  take(): Buffer {
    const out = Buffer.allocUnsafeSlow(this.#at);
    this.#buffer.copy(out, 0, 0, this.#at);
    this.#at = 0;
    return out;
  }

  /** Returns the written bytes without a copy. The view is valid until the next write. */
  view(): Buffer {
    return this.#buffer.subarray(0, this.#at);
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#at++] = value;
  }

  u32(value: number): void {
    this.#reserve(4);
    this.#numbers.setUint32(this.#at, value, true);
    this.#at += 4;
  }

  /** Overwrites a u32 at an earlier position, e.g. a count that is known only at the end. */
  u32At(position: number, value: number): void {
    this.#numbers.setUint32(position, value, true);
  }

  /** Writes a number as a double, which is exact for integers below 2^53. */
  f64(value: number): void {
    this.#reserve(8);
    this.#numbers.setFloat64(this.#at, value, true);
    this.#at += 8;
  }

  string(value: string): void {
    const maxBytes = value.length * 3;
    this.#reserve(4 + maxBytes);
    const written = maxBytes === 0 ? 0 : this.#buffer.write(value, this.#at + 4, maxBytes, 'utf8');
    this.#numbers.setUint32(this.#at, written, true);
    this.#at += 4 + written;
  }

  bytes(value: Uint8Array): void {
    this.u32(value.length);
    this.raw(value);
  }

  /** Writes bytes without their length. */
  raw(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#buffer.set(value, this.#at);
    this.#at += value.length;
  }

  /** Writes the bytes that `ByteReader.latin1Since` has returned, without their length. */
  latin1(value: string): void {
    this.#reserve(value.length);
    this.#at += this.#buffer.write(value, this.#at, 'latin1');
  }

  #reserve(count: number): void {
    const need = this.#at + count;
    if (need <= this.#buffer.length) return;
    let size = this.#buffer.length * 2;
    while (size < need) size *= 2;
    const next = Buffer.allocUnsafeSlow(size);
    this.#buffer.copy(next, 0, 0, this.#at);
    this.#buffer = next;
    this.#numbers = viewOf(next);
  }
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** External data ended early or has an invalid form. */
export class MalformedBytesError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'MalformedBytesError';
  }
}

/**
 * Reads data written by `ByteWriter`. Every read checks the bounds and throws `MalformedBytesError` if the data ends early.
 */
export class ByteReader {
  readonly #buffer: Buffer;
  readonly #numbers: DataView;
  #at: number;
  readonly #end: number;

  constructor(bytes: Uint8Array, at = 0, end = bytes.length) {
    invariant(end <= bytes.length, 'the end of a reader is within its bytes', { end, length: bytes.length });
    this.#buffer = Buffer.isBuffer(bytes) ? bytes : bufferOf(bytes);
    this.#numbers = viewOf(bytes);
    this.#at = at;
    this.#end = end;
  }

  get position(): number {
    return this.#at;
  }

  get left(): number {
    return this.#end - this.#at;
  }

  u8(): number {
    this.#checkAvailable(1);
    return this.#buffer[this.#at++]!;
  }

  u32(): number {
    this.#checkAvailable(4);
    const value = this.#numbers.getUint32(this.#at, true);
    this.#at += 4;
    return value;
  }

  f64(): number {
    this.#checkAvailable(8);
    const value = this.#numbers.getFloat64(this.#at, true);
    this.#at += 8;
    return value;
  }

  string(): string {
    const length = this.u32();
    if (length === 0) return '';
    this.#checkAvailable(length);
    const value = this.#buffer.toString('utf8', this.#at, this.#at + length);
    this.#at += length;
    return value;
  }

  /** Returns a view of the underlying bytes, not a copy. */
  bytes(): Buffer {
    return this.raw(this.u32());
  }

  raw(length: number): Buffer {
    this.#checkAvailable(length);
    const value = this.#buffer.subarray(this.#at, this.#at + length);
    this.#at += length;
    return value;
  }

  skip(length: number): void {
    this.#checkAvailable(length);
    this.#at += length;
  }

  /** Copies the bytes that were read since `position` into a string with one character for each byte. */
  latin1Since(position: number): string {
    return this.#buffer.toString('latin1', position, this.#at);
  }

  #checkAvailable(count: number): void {
    if (this.#at + count > this.#end) {
      throw new MalformedBytesError(
        `expected ${count} more bytes, but only ${this.#end - this.#at} are left`,
      );
    }
  }
}
