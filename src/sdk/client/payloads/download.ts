import { createHash } from 'node:crypto';
import { Metadata, status } from '@grpc/grpc-js';
import {
  type DownloadPayloadResponse,
  PayloadPart,
  PayloadServiceService,
} from '../../../../proto/gen/gearmesh/v1/payloads.js';
import { freeBytes } from '../../../shared/common/free-bytes.js';
import { AbortedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import type { Cursor } from '../connection/endpoints.js';
import { Renewal } from '../connection/renewal.js';
import { whenAborted } from '../connection/signals.js';
import { type CallStatus, errorOfCall, isRetryable } from '../connection/status.js';
import type { Transfer } from '../connection/stream.js';
import { timerMs } from '../connection/timers.js';

const PARTS = { payload: PayloadPart.PAYLOAD, result: PayloadPart.RESULT, input: PayloadPart.INPUT };
/** Number of messages that may wait for the reader. */
const UNREAD_MAX = 8;

export interface DownloadTarget {
  readonly namespace: string;
  readonly jobId: string;
  readonly part: keyof typeof PARTS;
  /** Lease token of a worker that reads its own job or an input of it; 0 for clients. */
  readonly leaseToken: number;
}

export interface DownloadOptions {
  readonly cursor: Cursor;
  /** Longest time without data from any node, milliseconds. */
  readonly idleMs: number;
  readonly signal?: AbortSignal;
}

/**
 * Streams the payload or result of a job at the pace of the reader. If the connection is lost, it continues at another
 * node from the same offset. If the node ended the stream because the reader was slow, it continues at the same node.
 * Throws GearmeshError, with DATA_LOSS if the checksum is wrong.
 */
export async function* download(
  target: DownloadTarget,
  o: DownloadOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash('sha256');
  let sha256 = Buffer.alloc(0);
  const renewal = new Renewal(o.cursor);
  let offset = 0;
  let until = performance.now() + o.idleMs;
  for (let tries = 0; ; tries++) {
    let opened = await renewal.open(until, tries, o.signal);
    while (!opened.link.hasRoom(opened.client)) opened = await renewal.open(until, tries, o.signal);
    const { link, client, endpoint } = opened;
    const part = PARTS[target.part];
    const stream = link.transfer(client, PayloadServiceService.downloadPayload, true);
    try {
      stream.write({ ...target, part, offset });
      stream.end();
      for await (const message of messages(answersOf<DownloadPayloadResponse>(stream), o)) {
        if (message.sha256.length > 0) sha256 = Buffer.from(message.sha256);
        if (message.data.length === 0) continue;
        offset += message.data.length;
        hash.update(message.data);
        yield message.data;
        until = performance.now() + o.idleMs;
        tries = 0;
        renewal.accepted();
      }
      o.cursor.succeeded(endpoint);
      break;
    } catch (thrown) {
      const error = thrown as GearmeshError;
      if (performance.now() >= until) throw error;
      // The node ended the stream because the reader was slow. The download continues at the same node.
      if (isSlowReader(error)) continue;
      if (renewal.shouldRepeat(error)) continue;
      if (!isRetryable(error)) throw error;
      o.cursor.failed(endpoint);
    } finally {
      stream.cancel();
    }
  }
  if (sha256.length > 0 && !hash.digest().equals(sha256)) {
    throw new GearmeshError('DATA_LOSS', 'OTHER', `the ${target.part} is damaged: its checksum is wrong`);
  }
}

export function isSlowReader(error: GearmeshError): boolean {
  return error.reason === 'LIMIT_REACHED' && error.metadata.limit === 'slow-reader-ms';
}

/** The messages of a call. The iteration throws the `CallStatus` of a failure. */
interface Answers<R> extends AsyncIterable<R> {
  cancel(): void;
}

/** Pauses the call while its reader is behind. A cancellation discards the waiting messages. */
function answersOf<R>(call: Transfer<never>): Answers<R> {
  const unread: R[] = [];
  let ended: CallStatus | null = null;
  let wake = (): void => {};
  call.on('data', (message: R) => {
    if (unread.push(message) >= UNREAD_MAX) call.pause();
    wake();
  });
  call.on('status', (last: CallStatus) => {
    ended = last;
    wake();
  });
  return {
    cancel() {
      call.cancel();
      unread.length = 0;
      ended = { code: status.CANCELLED, details: 'Cancelled on client', metadata: new Metadata() };
      wake();
    },
    async *[Symbol.asyncIterator]() {
      while (unread.length > 0 || ended === null) {
        if (unread.length > 0) yield unread.shift()!;
        else {
          call.resume();
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
        }
      }
      if (ended.code !== status.OK) throw ended;
    },
  };
}

/** Reads the messages of a stream. The time limit applies only while a message is awaited. */
export async function* messages<R>(
  stream: Answers<R>,
  { idleMs, signal }: Omit<DownloadOptions, 'cursor'>,
): AsyncGenerator<R, void, undefined> {
  let isLate = false;
  let timer: NodeJS.Timeout;
  const startTimer = (): void => {
    timer = setTimeout(() => {
      isLate = true;
      stream.cancel();
    }, timerMs(idleMs));
  };
  const cancel = (): void => stream.cancel();
  if (signal?.aborted) cancel();
  else whenAborted(signal, cancel);
  startTimer();
  try {
    for await (const message of stream) {
      clearTimeout(timer!);
      yield message;
      startTimer();
    }
  } catch (error) {
    if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
    if (isLate) throw timedOut('the download', 'NOT_APPLIED', errorOfCall(error as CallStatus));
    throw errorOfCall(error as CallStatus);
  } finally {
    clearTimeout(timer!);
    signal?.removeEventListener('abort', cancel);
  }
}

/** Concatenates all chunks of a download, and frees them. With the right `size`, the memory of each chunk serves the next one. */
export async function collect(chunks: AsyncIterable<Uint8Array>, size = 0): Promise<Uint8Array> {
  const bytes = Buffer.allocUnsafeSlow(size);
  const rest: Uint8Array[] = [];
  let at = 0;
  for await (const chunk of chunks) {
    if (rest.length > 0 || at + chunk.length > size) rest.push(chunk);
    else {
      bytes.set(chunk, at);
      at += chunk.length;
      freeBytes(chunk);
    }
  }
  if (at === size && rest.length === 0) return bytes;
  const joined = Buffer.concat([bytes.subarray(0, at), ...rest]);
  rest.forEach(freeBytes);
  return joined;
}
