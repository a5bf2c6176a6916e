/** Declarations of stored bytes. The writer, the reader and the types of a command or record derive from its format. */
import {
  type ByteReader,
  type ByteWriter,
  MalformedBytesError,
  NO_BYTES,
} from '../../../shared/base/bytes.js';
import { invariant } from '../../../shared/base/invariant.js';

/** `read` throws MalformedBytesError. What it returns does not refer to the bytes of the reader. */
export interface Format<Read, Written = Read> {
  readonly write: (out: ByteWriter, value: Written) => void;
  readonly read: (reader: ByteReader) => Read;
}

export type AnyFormat = Format<unknown, never>;
export type ReadOf<F> = F extends Format<infer Read, never> ? Read : never;
export type WrittenOf<F> = F extends Format<unknown, infer Written> ? Written : never;

export const u8: Format<number> = { write: (out, value) => out.u8(value), read: (reader) => reader.u8() };
export const u32: Format<number> = { write: (out, value) => out.u32(value), read: (reader) => reader.u32() };
export const f64: Format<number> = { write: (out, value) => out.f64(value), read: (reader) => reader.f64() };
export const count: Format<number> = { write: f64.write, read: readCount };
export const bool: Format<boolean> = converted(u8, Number, (stored) => stored === 1);

export const text: Format<string> = {
  write: (out, value) => out.string(value),
  read: (reader) => reader.string(),
};

export const bytes: Format<Buffer, Uint8Array> = {
  write: (out, value) => out.bytes(value),
  read(reader) {
    const length = reader.u32();
    return length === 0 ? NO_BYTES : Buffer.from(reader.raw(length));
  },
};

/** Reads a whole number from 0 to 2^53 - 1, the range of all counters in the log. */
export function readCount(reader: ByteReader): number {
  const value = reader.f64();
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new MalformedBytesError(`${value} is not a whole number from 0 to 2^53 - 1`);
  }
  return value;
}

/** Exactly `length` bytes, without a prefix. */
export function fixedBytes(length: number): Format<Buffer, Uint8Array> {
  return {
    write(out, value) {
      invariant(value.length === length, 'a field has its fixed length', { length, found: value.length });
      out.raw(value);
    },
    read: (reader) => Buffer.from(reader.raw(length)),
  };
}

/** `length` bytes, which the program has as hexadecimal digits. */
export function hex(length: number): Format<string> {
  return converted(
    fixedBytes(length),
    (digits: string) => Buffer.from(digits, 'hex'),
    (stored) => stored.toString('hex'),
  );
}

/** A value that takes no bytes. */
export function constant<const T>(value: T): Format<T, unknown> {
  return { write: () => {}, read: () => value };
}

/** A value that is stored as another one. */
export function converted<StoredRead, StoredWritten, Read, Written = Read>(
  format: Format<StoredRead, StoredWritten>,
  toStored: (value: Written) => StoredWritten,
  fromStored: (stored: StoredRead) => Read,
): Format<Read, Written> {
  return {
    write: (out, value) => format.write(out, toStored(value)),
    read: (reader) => fromStored(format.read(reader)),
  };
}

/** The position in `values`, as a u8. New values go to the end. */
export function oneOf<const T>(what: string, values: readonly T[]): Format<T> {
  return converted(
    u8,
    (value: T) => values.indexOf(value),
    (position) => {
      if (position >= values.length) throw new MalformedBytesError(`unknown ${what} ${position}`);
      return values[position]!;
    },
  );
}

/** The number of items, then the items. */
export function list<R, W>(item: Format<R, W>, length = u32): Format<R[], readonly W[]> {
  return {
    write(out, values) {
      length.write(out, values.length);
      for (const value of values) item.write(out, value);
    },
    read(reader) {
      const values: R[] = [];
      for (let left = length.read(reader); left > 0; left--) values.push(item.read(reader));
      return values;
    },
  };
}

/** Exactly `length` items, without a prefix. */
export function repeated<R, W>(item: Format<R, W>, length: number): Format<R[], ArrayLike<W>> {
  return {
    write(out, values) {
      for (let i = 0; i < length; i++) item.write(out, values[i]!);
    },
    read: (reader) => Array.from({ length }, () => item.read(reader)),
  };
}

/** A u8 0 for `absent`, or a u8 1 and the value. */
export function optional<R, W, const Absent extends null | undefined>(
  format: Format<R, W>,
  absent: Absent,
): Format<R | Absent, W | Absent> {
  return {
    write(out, value) {
      out.u8(value === absent ? 0 : 1);
      if (value !== absent) format.write(out, value as W);
    },
    read: (reader) => (reader.u8() === 0 ? absent : format.read(reader)),
  };
}
