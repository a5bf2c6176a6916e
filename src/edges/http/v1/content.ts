/** Payloads, results and messages in the bodies of requests and responses. */

import { onAbort } from '../../../base/abort-listeners.js';
import { NO_BYTES } from '../../../base/bytes.js';
import { TextEnds } from '../../../base/text/report-text.js';
import type { Timer } from '../../../base/time/clock.js';
import type { BlobWriter } from '../../../node/contract/interface.js';
import { GearmeshError } from '../../../state/errors.js';
import type { BlobRef } from '../../../state/types.js';
import { invalid } from '../../api/checks/validate.js';
import { blobTooLarge } from '../../api/checks/validate-payload.js';
import { TEXT_BYTES_MAX } from '../../api/limits.js';
import type { Call } from './call.js';
import type { Exchange } from './exchange.js';
import { usedUp } from './limits.js';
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
): Promise<Buffer> {
  if (exchange.bodySize > bytesMax) throw tooLarge();
  let bytes = NO_BYTES;
  let size = 0;
  for await (const chunk of exchange.body()) {
    const needed = size + chunk.length;
    if (needed > bytesMax) throw tooLarge();
    if (needed > bytes.length) bytes = Buffer.concat([bytes], Math.min(Math.max(needed, 2 * size), bytesMax));
    size += chunk.copy(bytes, size);
  }
  return bytes.subarray(0, size);
}

/** Takes memory from the budget of the node, until the end of the call. Waits for it for `clusterMs`, without reading the body. */
async function takeMemory({ exchange, bodyBytes, user }: Call, bytes: number): Promise<void> {
  if (bytes === 0 || bodyBytes.take(exchange, user, bytes)) return;
  const { clock, limits, signal } = exchange;
  signal.throwIfAborted();
  const granted = await new Promise<boolean>((resolve) => {
    const end = (isGranted: boolean): void => {
      timer.cancel();
      forget();
      resolve(isGranted);
    };
    const timer = clock.setTimer(limits.clusterMs, () => end(false));
    const forget = onAbort(signal, () => end(false));
    bodyBytes.wait(exchange, user, bytes, () => end(true));
  });
  if (granted) return;
  bodyBytes.release(exchange);
  signal.throwIfAborted();
  throw usedUp(bodyBytes, 'bytes of HTTP bodies in memory');
}

export function reserveBody(call: Call, bytesMax: number): Promise<void> {
  const { bodySize } = call.exchange;
  return takeMemory(call, bodySize < 0 ? bytesMax : Math.min(bodySize, bytesMax));
}

/** Reads a body that cannot be stored as a blob. Throws if it, or an option that was read so far, is invalid. */
export async function readInline(call: Call, bytesMax: number, what: string): Promise<Buffer> {
  call.options.throwIfInvalid();
  await reserveBody(call, bytesMax);
  const message = `body is longer than ${bytesMax} bytes, the limit of ${what}`;
  return readSmall(call.exchange, bytesMax, () => new GearmeshError('PAYLOAD_TOO_LARGE', { message }));
}

export function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body));
  } catch (error) {
    throw invalid('body', `is not JSON in UTF-8: ${(error as Error).message}`);
  }
}

/**
 * Reads a body of any length. Its first `messageBytes` are a message; of the `text` after them, `bytesMax` are kept. Throws if an
 * option that was read so far is invalid.
 */
export async function readReport(
  { exchange, options }: Call,
  bytesMax: number,
  messageBytes = 0,
): Promise<{ message: string; text: string }> {
  options.throwIfInvalid();
  const ends = new TextEnds(bytesMax);
  const message = new TextEnds(TEXT_BYTES_MAX);
  let left = messageBytes;
  try {
    for await (const chunk of exchange.body()) {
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
class Intake {
  readonly #call: Call;
  #buffer = NO_BYTES;
  /** Number of bytes received. */
  #size = 0;
  #writer: BlobWriter | null = null;
  /** Number of bytes that this call has of the budget. */
  #takenBytes = 0;
  #lapse: Timer | null = null;

  constructor(call: Call) {
    this.#call = call;
  }

  async read(): Promise<Content> {
    const { exchange } = this.#call;
    await this.#prepareFor(exchange.bodySize);
    for await (const chunk of exchange.body()) {
      await this.#prepareFor(this.#size + chunk.length);
      if (this.#writer === null) await this.#append(chunk);
      else await this.#writer.write(chunk);
      this.#size += chunk.length;
    }
    this.#returnUnused();
    if (this.#writer === null) return { bytes: this.#buffer.subarray(0, this.#size), blob: null };
    return { bytes: NO_BYTES, blob: await this.#writer.finish() };
  }

  /** Deletes the blob unless a job refers to it, or a call with an unknown outcome has used it. */
  discard(): void {
    this.#lapse?.cancel();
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
    this.#returnUnused();
  }

  /** Copies the chunk, because a list of tiny chunks would need many times the memory of their bytes. */
  async #append(chunk: Buffer): Promise<void> {
    const { api, exchange } = this.#call;
    const needed = this.#size + chunk.length;
    if (needed > this.#buffer.length) {
      const most = exchange.bodySize < 0 ? api.settings().payloadBytesMax : exchange.bodySize;
      const capacity = Math.max(needed, Math.min(most, this.#buffer.length * 2));
      // A body takes all its memory at once, because the halves of many bodies could otherwise wait for each other.
      if (capacity > this.#takenBytes) await this.#take(Math.max(capacity, most), needed);
      this.#buffer = Buffer.concat([this.#buffer], capacity);
    }
    chunk.copy(this.#buffer, this.#size);
  }

  /** A slow client soon returns what it has not filled, and so delays no other. */
  async #take(bytes: number, filled: number): Promise<void> {
    const { clock, limits } = this.#call.exchange;
    await takeMemory(this.#call, bytes - this.#takenBytes);
    this.#takenBytes = bytes;
    if (filled < bytes) this.#lapse = clock.setTimer(limits.slowBodyMs, () => this.#returnUnused());
  }

  #returnUnused(): void {
    this.#lapse?.cancel();
    this.#takenBytes = this.#buffer.length;
    this.#call.bodyBytes.release(this.#call.exchange, this.#takenBytes);
  }
}

/** Reads the body and passes it to `use`. Afterwards, a blob that no job has taken is deleted. */
export async function withContent<T>(call: Call, use: (content: Content) => Promise<T>): Promise<T> {
  const intake = new Intake(call);
  try {
    return await use(await intake.read());
  } finally {
    intake.discard();
    call.bodyBytes.release(call.exchange);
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
