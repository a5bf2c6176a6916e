import { gunzipSync, inflateSync } from 'node:zlib';
import type { ServerInterceptingCallInterface } from '@grpc/grpc-js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { limitReached } from '../../../../cluster/state/limits.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import type { Clock, Timer } from '../../../../shared/base/time/clock.js';
import { FREE_BYTES } from '../../../../shared/base/transit/holder.js';
import { setReadAhead } from '../../../../shared/base/wire/read-ahead.js';
import type { ApiLimits } from '../../common/limits.js';
import type { Link } from './link.js';
import { DEFAULT_WINDOW_BYTES } from './upload-windows.js';

/** Size of the flag and the length in front of each gRPC message, bytes. */
export const PREFIX_BYTES = 5;
const DECOMPRESSORS = new Map([
  ['gzip', gunzipSync],
  ['deflate', inflateSync],
]);

export interface RequestMeterParts {
  readonly clock: Clock;
  readonly limits: ApiLimits;
  readonly link: Link;
  readonly call: ServerInterceptingCallInterface;
  readonly isStream: boolean;
  /** Ends a call whose handler has not started. */
  readonly reject: (error: GearmeshError) => void;
}

/**
 * grpc-js reads each message of each call as fast as it arrives. This class reads the length in front of a message first, and holds the
 * call until the message has room. grpc-js has no public API for that.
 */
export class RequestMeter {
  readonly #parts: RequestMeterParts;
  /** Number of bytes of the next prefix that have arrived, and the length that they begin. */
  #prefixBytes = 0;
  #length = 0;
  /** Bytes of the present message that have not arrived. */
  #missing = 0;
  /** Ends the hold. Null while the call is read. */
  #endHold: (() => void) | null = null;
  #isEnded = false;

  constructor(parts: RequestMeterParts) {
    this.#parts = parts;
    parts.link.stream.prependListener('data', (data: Buffer) => this.#arrived(data));
  }

  /** Must be called when the call has ended. grpc-js then discards the rest of the request. */
  end(): void {
    this.#isEnded = true;
    this.#parts.link.inflow?.close();
    this.#resume();
  }

  /** Must be called for each message that grpc-js passes on. Its decoder would keep the parts of that message until the next one. */
  received(): void {
    const { link, call } = this.#parts;
    if (link.inflow === null || this.#missing > 0 || this.#prefixBytes > 0) return;
    Object.assign(Reflect.get(call, 'decoder') as object, {
      readPartialMessage: [],
      readCompressFlag: NO_BYTES,
    });
  }

  #arrived(data: Buffer): void {
    const { link } = this.#parts;
    for (let at = 0; at < data.length && !this.#isEnded; ) {
      if (this.#missing > 0) {
        const taken = Math.min(this.#missing, data.length - at);
        at += taken;
        this.#missing -= taken;
        link.inflow?.lacks(this.#missing);
      } else if (this.#prefixBytes++ === 0) {
        this.#length = 0;
        if (data[at++] === 1) this.#measureDecompression();
      } else {
        this.#length = this.#length * 256 + data[at++]!;
        if (this.#prefixBytes === PREFIX_BYTES) this.#expect(this.#length);
      }
    }
    if (link.inflow?.isWaiting === true) this.#endHold ??= this.#hold();
  }

  #expect(bytes: number): void {
    const { link, limits, isStream } = this.#parts;
    this.#prefixBytes = 0;
    this.#missing = bytes;
    // grpc-js rejects a larger message.
    if (bytes > limits.messageBytesMax) this.end();
    else if (link.inflow !== null || isStream || bytes > FREE_BYTES) this.#inflow.expect(bytes);
  }

  get #inflow(): NonNullable<Link['inflow']> {
    const { link } = this.#parts;
    return (
      link.inflow ??
      link.openInflow(
        () => this.#resume(),
        () => !link.stream.isPaused(),
      )
    );
  }

  /** grpc-js would decompress any number of messages at the same time. One after the other, each counts before the next is read. */
  #measureDecompression(): void {
    const { call, limits } = this.#parts;
    if (Object.hasOwn(call, 'decompressMessage')) return;
    const inflow = this.#inflow;
    const usual = (Reflect.get(call, 'decompressMessage') as (...args: unknown[]) => unknown).bind(call);
    Reflect.set(call, 'decompressMessage', (message: Buffer, encoding: string): unknown => {
      const packed = message.subarray(PREFIX_BYTES);
      try {
        const bytes = DECOMPRESSORS.get(encoding)?.(packed, { maxOutputLength: limits.messageBytesMax });
        inflow.resize((bytes ?? packed).length - packed.length);
        return bytes ?? usual(message, encoding);
      } catch {
        // It reports the error.
        return usual(message, encoding);
      }
    });
  }

  #hold(): () => void {
    const { link, call, isStream } = this.#parts;
    const { stream } = link;
    const readAhead = setReadAhead(stream, 1);
    stream.pause();
    // grpc-js resumes the stream for the handler, after it has passed on an earlier message.
    Reflect.set(stream, 'resume', () => stream);
    const endLimits = isStream ? null : this.#limitWait();
    return () => {
      endLimits?.();
      setReadAhead(stream, readAhead);
      Reflect.deleteProperty(stream, 'resume');
      if (this.#isEnded || Reflect.get(call, 'isReadPending') === true) stream.resume();
    };
  }

  /** A connection can have a thousand single calls, and each keeps its first bytes in memory while it waits. */
  #limitWait(): (() => void) | null {
    const { link, call, clock, limits, reject } = this.#parts;
    const { waitingCalls } = link.transit;
    const { name } = link.inflow!.user;
    if (!waitingCalls.hasRoom(name)) {
      const message = `the gRPC calls that wait for room at this node hold ${waitingCalls.max} bytes: retry, or use another node`;
      reject(limitReached('transitBytes', waitingCalls.max, message, 100));
      return null;
    }
    const bytes = Math.min(this.#length, DEFAULT_WINDOW_BYTES);
    waitingCalls.add(name, bytes);
    const leftMs = Number(call.getDeadline()) - clock.wallMs();
    let timer: Timer | undefined;
    if (Number.isFinite(leftMs)) {
      const message = 'the deadline passed while the call waited for room at this node';
      const late = (): void => reject(new GearmeshError('NO_LEADER', { message }));
      timer = clock.setTimer(Math.max(0, leftMs - Math.min(limits.deadlineMarginMs, leftMs / 10)), late);
    }
    return () => {
      waitingCalls.add(name, -bytes);
      timer?.cancel();
    };
  }

  #resume(): void {
    const endHold = this.#endHold;
    this.#endHold = null;
    endHold?.();
  }
}
