import { createHash } from 'node:crypto';
import type { ClientReadableStream } from '@grpc/grpc-js';
import { PayloadPart, PayloadServiceService } from '../../../../proto/gen/gearmesh/v1/payloads.js';
import { freeBytes } from '../../../shared/common/free-bytes.js';
import { AbortedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import { serverStream } from '../connection/calls.js';
import type { Cursor } from '../connection/endpoints.js';
import { Renewal } from '../connection/renewal.js';
import { type CallStatus, errorOfCall, isRetryable } from '../connection/status.js';
import { timerMs } from '../connection/timers.js';

const PARTS = { payload: PayloadPart.PAYLOAD, result: PayloadPart.RESULT, input: PayloadPart.INPUT };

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
    const { client, endpoint } = opened;
    const part = PARTS[target.part];
    const stream = serverStream(
      client,
      PayloadServiceService.downloadPayload,
      { ...target, part, offset },
      true,
    );
    try {
      for await (const message of messages(stream, o)) {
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

/** Reads the messages of a stream. The time limit applies only while a message is awaited. */
export async function* messages<R>(
  stream: ClientReadableStream<R>,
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
  else signal?.addEventListener('abort', cancel, { once: true });
  startTimer();
  try {
    for await (const message of stream) {
      clearTimeout(timer!);
      yield message as R;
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

/** Concatenates all chunks of a download, and frees them. */
export async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) parts.push(chunk);
  if (parts.length === 1) return parts[0]!;
  const bytes = Buffer.concat(parts);
  parts.forEach(freeBytes);
  return bytes;
}
