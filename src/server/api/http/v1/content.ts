/** Payloads, results and messages in the bodies of requests and responses. */

import type { BlobWriter } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { BlobRef } from '../../../../cluster/state/types.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import { TextEnds } from '../../../../shared/base/text/report-text.js';
import { DOCUMENT_VALUES_MAX, parseBounded } from '../../../../shared/common/bounds.js';
import { parseJson as parseText } from '../../../../shared/model/payload.js';
import { invalid } from '../../common/checks/validate.js';
import { blobTooLarge } from '../../common/checks/validate-payload.js';
import { TEXT_BYTES_MAX } from '../../common/limits.js';
import { Body } from './body.js';
import type { Call } from './call.js';
import type { Exchange } from './exchange.js';
import { contentHeaders, type Headers, type Reply } from './responses.js';

/** `bytes` is empty if `blob` is set. */
interface Content {
  readonly bytes: Uint8Array;
  readonly blob: BlobRef | null;
}

/** Reads a body that must fit into memory. Throws the error of `tooLarge` as soon as the body exceeds `bytesMax`. */
async function readSmall(
  exchange: Exchange,
  bytesMax: number,
  tooLarge: () => GearmeshError,
  body = exchange.body(),
): Promise<Buffer> {
  if (exchange.bodySize > bytesMax) throw tooLarge();
  let bytes = NO_BYTES;
  let size = 0;
  for await (const chunk of body) {
    const needed = size + chunk.length;
    if (needed > bytesMax) throw tooLarge();
    if (needed > bytes.length) bytes = Buffer.concat([bytes], Math.min(Math.max(needed, 2 * size), bytesMax));
    size += chunk.copy(bytes, size);
  }
  return bytes.subarray(0, size);
}

/** Reads a body that cannot be stored as a blob. Throws if it, or an option that was read so far, is invalid. */
export async function readInline(call: Call, bytesMax: number, what: string): Promise<Buffer> {
  call.options.throwIfInvalid();
  const message = `body is longer than ${bytesMax} bytes, the limit of ${what}`;
  return readSmall(
    call.exchange,
    bytesMax,
    () => new GearmeshError('PAYLOAD_TOO_LARGE', { message }),
    new Body(call, bytesMax).chunks(),
  );
}

export function parseJson(body: Buffer): unknown {
  try {
    return parseBounded(
      new TextDecoder('utf-8', { fatal: true }).decode(body),
      parseText,
      DOCUMENT_VALUES_MAX,
    );
  } catch (error) {
    if (error instanceof RangeError) throw invalid('body', error.message);
    throw invalid('body', `is not JSON in UTF-8: ${(error as Error).message}`);
  }
}

/**
 * Reads a body of any length. Its first `messageBytes` are a message; of the `text` after them, `bytesMax` are kept. Throws if an
 * option that was read so far is invalid.
 */
export async function readReport(
  call: Call,
  bytesMax: number,
  messageBytes = 0,
): Promise<{ message: string; text: string }> {
  call.options.throwIfInvalid();
  const ends = new TextEnds(bytesMax);
  const message = new TextEnds(TEXT_BYTES_MAX);
  let left = messageBytes;
  try {
    for await (const chunk of new Body(call, bytesMax).chunks()) {
      message.add(chunk.subarray(0, left));
      ends.add(chunk.subarray(left));
      left = Math.max(0, left - chunk.length);
    }
  } catch (error) {
    // A compressed body that grows too much is decoded no further.
    if (!(error instanceof GearmeshError && error.code === 'PAYLOAD_TOO_LARGE')) throw error;
  }
  return { message: message.text(), text: ends.text() };
}

export async function requireNoBody(exchange: Exchange): Promise<void> {
  await readSmall(exchange, 0, () =>
    invalid('body', 'must be empty: the options of this call belong in the query'),
  );
}

/** Reads the body as a message or reason. Throws if it, or an option that was read so far, is invalid. */
export async function readMessage({ exchange, options }: Call): Promise<string> {
  options.throwIfInvalid();
  const bytes = await readSmall(exchange, TEXT_BYTES_MAX, () =>
    invalid('body', `is longer than ${TEXT_BYTES_MAX} bytes`),
  );
  // The replacement of invalid UTF-8 can make the text longer.
  const text = options.text('body', bytes.toString(), TEXT_BYTES_MAX);
  options.throwIfInvalid();
  return text;
}

/** Receives a payload or result: in memory while it fits into the log, and chunk by chunk into a blob otherwise. */
class ContentReader {
  readonly #call: Call;
  #buffer = NO_BYTES;
  /** Number of bytes received. */
  #size = 0;
  #writer: BlobWriter | null = null;
  readonly #body: Body;

  constructor(call: Call) {
    this.#call = call;
    this.#body = new Body(call, call.api.settings().payloadBytesMax);
  }

  async read(): Promise<Content> {
    const { exchange } = this.#call;
    await this.#prepareFor(exchange.bodySize);
    for await (const chunk of this.#writer === null ? this.#body.chunks() : exchange.body()) {
      await this.#prepareFor(this.#size + chunk.length);
      if (this.#writer === null) this.#append(chunk);
      else await this.#writer.write(chunk);
      this.#size += chunk.length;
    }
    if (this.#writer === null) return { bytes: this.#buffer.subarray(0, this.#size), blob: null };
    return { bytes: NO_BYTES, blob: await this.#writer.finish() };
  }

  /** Deletes the blob unless a job refers to it, or a call with an unknown outcome has used it. */
  discard(): void {
    this.#body.release();
    this.#writer?.abort();
  }

  /** Checks a size that the body reaches, and starts the blob if the size requires one. */
  async #prepareFor(size: number): Promise<void> {
    const { api, exchange } = this.#call;
    const settings = api.settings();
    if (size <= settings.payloadBytesMax) return;
    const tooLarge = blobTooLarge('body', size, settings, size !== exchange.bodySize);
    if (tooLarge !== null) throw tooLarge;
    if (this.#writer !== null) return;
    this.#writer = await exchange.step((call) => api.createBlob(exchange.bodySize, call));
    await this.#writer.write(this.#buffer.subarray(0, this.#size));
    this.#buffer = NO_BYTES;
    this.#body.release();
  }

  /** Copies the chunk, because a list of tiny chunks would need many times the memory of their bytes. */
  #append(chunk: Buffer): void {
    const { api, exchange } = this.#call;
    const needed = this.#size + chunk.length;
    if (needed > this.#buffer.length) {
      const most = exchange.bodySize < 0 ? api.settings().payloadBytesMax : exchange.bodySize;
      const capacity = Math.max(needed, Math.min(most, this.#buffer.length * 2));
      this.#buffer = Buffer.concat([this.#buffer], capacity);
    }
    chunk.copy(this.#buffer, this.#size);
  }
}

/** Reads the body and passes it to `use`. Afterwards, a blob that no job has taken is deleted. */
export async function withContent<T>(call: Call, use: (content: Content) => Promise<T>): Promise<T> {
  const reader = new ContentReader(call);
  try {
    return await use(await reader.read());
  } finally {
    reader.discard();
  }
}

/** Answers with a payload or result. `content.bytes` may be a view into the state: it is copied at once. */
export async function sendContent(
  { exchange, api }: Call,
  { bytes, blob }: Content,
  contentType: string,
  more: Headers,
): Promise<Reply | null> {
  const headers = { ...contentHeaders(exchange.request, contentType), ...more };
  if (blob === null) return { status: 200, headers, body: Buffer.from(bytes) };
  await exchange.stream(headers, blob.size, api.readBlob(blob, 0, { signal: exchange.signal }));
  return null;
}
