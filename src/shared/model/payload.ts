import { isUtf8 } from 'node:buffer';
import { isAnyArrayBuffer, isDataView, isUint8Array } from 'node:util/types';
import { bufferOf } from '../common/buffer-of.js';
import { FREED_BYTES_MIN, ownCopy } from '../common/free-bytes.js';
import { LossError, stringify } from './json.js';
import { parseExact } from './json-integers.js';

/** Payload or result of a job. Bytes and strings are sent as they are, other values as JSON. */
export type PayloadInput = Uint8Array | ArrayBuffer | DataView | string | JsonValue | JsonObject;

/**
 * Object or array whose type is an interface, which `JsonValue` does not accept. The two symbols exclude functions, promises, maps and
 * sets.
 */
interface JsonObject {
  // biome-ignore lint/suspicious/noExplicitAny: only an index signature of `any` accepts interfaces
  readonly [key: string]: any;
  readonly [Symbol.toStringTag]?: never;
  readonly [Symbol.hasInstance]?: never;
}

/**
 * Stream of bytes or text, such as a `Readable`, or a function that opens one. Only a function allows a retry at
 * another node, because a stream can be read only once.
 */
export type PayloadStream = AsyncIterable<Uint8Array | string> | (() => AsyncIterable<Uint8Array | string>);

/** Value that travels as JSON. An integer arrives as a bigint if a number cannot hold it. */
export type JsonValue =
  | string
  | number
  | bigint
  | boolean
  | null
  | readonly JsonValue[]
  | { readonly [key: string]: JsonValue | undefined };

const BYTES_TYPE = 'application/octet-stream';
const TEXT_TYPE = 'text/plain; charset=utf-8';
export const JSON_TYPE = 'application/json';

const encoder = new TextEncoder();
const EMPTY = new Uint8Array(0);

/** Bytes and their media type. */
export interface EncodedPayload {
  readonly bytes: Uint8Array;
  readonly contentType: string;
}

/**
 * Encodes a value. The media type is `application/octet-stream` for bytes, `text/plain; charset=utf-8` for
 * strings, `application/json` for other values, and '' for `undefined`, which has no bytes. `contentType` overrides
 * the media type, not the encoding. Throws TypeError if the value cannot be written, or would arrive changed; `name` begins
 * the path in its message.
 */
export function encodePayload(
  value: PayloadInput | undefined,
  contentType?: string,
  name = 'payload',
): EncodedPayload {
  if (value === undefined) return { bytes: EMPTY, contentType: contentType ?? '' };
  if (typeof value === 'string') {
    if (/\p{Cs}/u.test(value))
      throw new LossError(name, 'the text contains half of a character; pass text.toWellFormed()');
    return { bytes: encoder.encode(value), contentType: contentType ?? TEXT_TYPE };
  }
  const bytes = bytesOf(value);
  if (bytes !== null) return { bytes, contentType: contentType ?? BYTES_TYPE };
  const json = stringify(name, value, name === 'checkpoint');
  if (json === undefined) throw new TypeError(`a ${typeof value} cannot be a payload`);
  return { bytes: encoder.encode(json), contentType: contentType ?? JSON_TYPE };
}

/** As `encodePayload`, but never shares memory with the value, so that the caller may reuse its buffer. */
export function ownPayload(
  value: PayloadInput | undefined,
  contentType: string | undefined,
  name: string,
): EncodedPayload {
  const encoded = encodePayload(value, contentType, name);
  return bytesOf(value) === null ? encoded : { ...encoded, bytes: ownCopy(encoded.bytes, FREED_BYTES_MIN) };
}

/** Returns a view of the bytes of a value; null if the value is not binary. JSON would turn a buffer or `DataView` into `{}`. */
export function bytesOf(value: unknown): Uint8Array | null {
  if (typeof value !== 'object') return null;
  if (isUint8Array(value)) return value;
  if (isDataView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return isAnyArrayBuffer(value) ? new Uint8Array(value) : null;
}

export function isStream(value: unknown): value is PayloadStream {
  if (typeof value === 'function') return true;
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value;
}

/** Returns the content of a stream, `Blob` or `File`; null for other values. */
export function toStream(value: unknown): PayloadStream | null {
  if (isStream(value)) return value;
  return value instanceof Blob ? () => value.stream() : null;
}

/** Media type of a value that `toStream` accepts. */
export function streamType(value: unknown): string {
  return (value instanceof Blob && value.type) || BYTES_TYPE;
}

/** Decodes bytes as UTF-8. Throws SyntaxError for other bytes. */
export function decodeText(bytes: Uint8Array): string {
  if (!isUtf8(bytes)) throw new SyntaxError('the bytes are not UTF-8');
  return bufferOf(bytes).toString('utf8');
}

/** Parses bytes as JSON, with a bigint for an integer that a number cannot hold. Throws SyntaxError. The type `T` is not checked. */
export function decodeJson<T = unknown>(bytes: Uint8Array): T {
  const text = decodeText(bytes);
  return parseExact(text, parseJson(text)) as T;
}

/**
 * Decodes the value of a step or a checkpoint, which this SDK has written. Undefined for no bytes.
 * @internal
 */
export function decodeOwn(bytes: Uint8Array): unknown {
  const text = decodeText(bytes);
  return text === '' ? undefined : parseExact(text, parseJson(text), 'own');
}

/** The messages of `JSON.parse` that quote no content. */
const WITHOUT_CONTENT = /^(?!Unexpected token)[^"]* JSON (input|at position \d+[^"]*)$/;

/** As `JSON.parse`, but its SyntaxError never quotes the text, because errors reach more readers than payloads do. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const { message } = error as Error;
    throw new SyntaxError(WITHOUT_CONTENT.test(message) ? message : 'Unexpected token in JSON');
  }
}

/**
 * Decodes bytes by their media type: a string for `text/*`, the parsed value for JSON, otherwise the bytes. Throws
 * SyntaxError.
 */
export function decodePayload(bytes: Uint8Array, contentType: string): unknown {
  const type = contentType.split(';', 1)[0]!.trim().toLowerCase();
  if (type === JSON_TYPE || type.endsWith('+json')) return decodeJson(bytes);
  if (type.startsWith('text/')) return decodeText(bytes);
  return bytes;
}
