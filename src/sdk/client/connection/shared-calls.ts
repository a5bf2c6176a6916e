/**
 * While small calls follow each other quickly on a connection, they share a stream of `ShareCalls`. A call uses it only once the node has
 * answered on it, so a node or a proxy without that method costs no call.
 */
import { EventEmitter } from 'node:events';
import { type Client, type ClientDuplexStream, Metadata, status } from '@grpc/grpc-js';
import {
  type AnswerFrame,
  type CallFrame,
  CallServiceService,
} from '../../../../proto/gen/gearmesh/v1/calls.js';
import { bufferOf } from '../../../shared/common/buffer-of.js';
import {
  isSharedService,
  SHARED_CALLS_MAX,
  SHARED_FRAME_BYTES,
  SHARED_REQUEST_BYTES_MAX,
} from '../../../shared/common/shared-calls.js';
import { type CallStatus, TRAILER } from './status.js';
import type { Method } from './stream.js';

/** A stream opens at this number of calls within `QUIET_MS`, and takes no further call after that time without one. */
const FREQUENT_CALLS = 8;
const QUIET_MS = 100;
/** Time after which a stream takes no further call, because proxies limit the duration and the size of requests, milliseconds. */
const AGE_MS = 10_000;
/** Pause after a stream has ended without a message, milliseconds. */
const DECLINED_MS = 60_000;
/** Leaves room for the calls whose cancellation is on its way. */
const CALLS_MAX = 0.9 * SHARED_CALLS_MAX;

const NO_METADATA = new Metadata();

/** Emits `data` and `status` as a call of grpc-js does. It cannot be paused. */
export class SharedCall<R = unknown> extends EventEmitter {
  /** As in the calls of grpc-js, for `Monitor.abandon`. */
  readonly call = this;

  constructor(
    readonly decode: (bytes: Buffer) => R,
    readonly cancelWithStatus: (code: status, details: string) => void,
  ) {
    super();
  }

  cancel(): void {
    this.cancelWithStatus(status.CANCELLED, 'Cancelled on client');
  }
}

/** The streams of one connection. */
export class SharedCalls {
  readonly #client: Client;
  readonly #onOpened: (stream: EventEmitter) => void;
  readonly #count = { open: 0 };
  /** The stream for new calls. */
  #current: CallStream | null = null;
  /** Calls since the time `sinceMs`, by `performance.now()`, while there is no stream. None count before that time. */
  #recent = { calls: 0, sinceMs: 0 };

  constructor(client: Client, onOpened: (stream: EventEmitter) => void) {
    this.#client = client;
    this.#onOpened = onOpened;
  }

  /** Null if the call must be sent alone. The call must be safe to repeat. `timeoutMs` is 0 if there is none. */
  begin<Q, R>(
    method: Method<Q, R>,
    request: Buffer,
    metadata: Metadata,
    timeoutMs: number,
  ): SharedCall<R> | null {
    if (request.length > SHARED_REQUEST_BYTES_MAX || !isSharedService(method.path)) return null;
    const nowMs = performance.now();
    if (this.#current?.suits(metadata, nowMs) === false) this.retire();
    if (this.#current === null && this.#isFrequent(nowMs)) this.#open(metadata, nowMs);
    const stream = this.#current;
    return stream?.isAnswered && this.#count.open < CALLS_MAX
      ? stream.begin(method, request, timeoutMs)
      : null;
  }

  /** Open calls continue. Call it when the connection is replaced or closed. */
  retire(): void {
    this.#current?.retire();
    this.#current = null;
  }

  #isFrequent(nowMs: number): boolean {
    if (nowMs - this.#recent.sinceMs > QUIET_MS) this.#recent = { calls: 0, sinceMs: nowMs };
    return nowMs >= this.#recent.sinceMs && ++this.#recent.calls >= FREQUENT_CALLS;
  }

  #open(metadata: Metadata, nowMs: number): void {
    const { path, requestSerialize, responseDeserialize } = CallServiceService.shareCalls;
    const grpc = this.#client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      metadata.clone(),
    );
    const stream = new CallStream(grpc, metadata, nowMs, this.#count);
    this.#current = stream;
    this.#onOpened(grpc);
    grpc.on('status', ({ code }: CallStatus) => {
      if (!stream.isAnswered && code !== status.UNAVAILABLE)
        this.#recent = { calls: 0, sinceMs: performance.now() + DECLINED_MS };
    });
  }
}

class CallStream {
  isAnswered = false;
  readonly #grpc: ClientDuplexStream<CallFrame, AnswerFrame>;
  readonly #authorization: unknown;
  readonly #openedMs: number;
  readonly #count: { open: number };
  readonly #calls = new Map<number, SharedCall>();
  /** Ends the stream after a time without calls, so that it keeps no process alive. */
  readonly #quiet = setTimeout(() => this.#calls.size === 0 && this.retire(), QUIET_MS).unref();
  #lastId = 0;
  #next: (CallFrame & { bytes: number }) | null = null;
  #isRetired = false;
  #isClosed = false;

  constructor(
    grpc: ClientDuplexStream<CallFrame, AnswerFrame>,
    metadata: Metadata,
    nowMs: number,
    count: { open: number },
  ) {
    this.#grpc = grpc;
    [this.#authorization] = metadata.get('authorization');
    this.#openedMs = nowMs;
    this.#count = count;
    grpc.on('error', () => {}); // the 'status' event always follows, with the same error
    grpc.on('data', (frame: AnswerFrame) => this.#received(frame));
    grpc.on('status', (ended: CallStatus) => this.#ended(ended));
  }

  suits(metadata: Metadata, nowMs: number): boolean {
    const isSameCaller = metadata.get('authorization')[0] === this.#authorization;
    return !this.#isRetired && isSameCaller && nowMs - this.#openedMs < AGE_MS;
  }

  begin<Q, R>(
    { path, responseDeserialize }: Method<Q, R>,
    request: Buffer,
    timeoutMs: number,
  ): SharedCall<R> {
    const id = ++this.#lastId;
    const call = new SharedCall(responseDeserialize, (code, details) => this.#cancel(id, code, details));
    this.#calls.set(id, call);
    this.#count.open++;
    const frame = this.#frame();
    frame.calls.push({ id, path, request, timeoutMs });
    frame.bytes += request.length;
    if (frame.bytes >= SHARED_FRAME_BYTES) this.#send();
    return call;
  }

  retire(): void {
    this.#isRetired = true;
    this.#send();
  }

  /** The frame is sent after the reactions to the present event, which often begin further calls. */
  #frame(): CallFrame & { bytes: number } {
    if (this.#next === null) setImmediate(() => this.#send());
    this.#next ??= { calls: [], cancelled: [], bytes: 0 };
    return this.#next;
  }

  /** The half close waits for the last call, because no cancellation could follow it. */
  #send(): void {
    const frame = this.#next;
    this.#next = null;
    if (this.#isClosed) return;
    if (frame !== null)
      this.#grpc.write({ ...frame, calls: frame.calls.filter(({ id }) => this.#calls.has(id)) });
    this.#isClosed = this.#isRetired && this.#calls.size === 0;
    if (this.#isClosed) this.#grpc.end();
  }

  #cancel(id: number, code: status, details: string): void {
    const call = this.#remove(id);
    if (call === undefined) return;
    this.#frame().cancelled.push(id);
    process.nextTick(() => call.emit('status', { code, details, metadata: NO_METADATA }));
  }

  #remove(id: number): SharedCall | undefined {
    const call = this.#calls.get(id);
    if (call === undefined) return undefined;
    this.#calls.delete(id);
    this.#count.open--;
    if (this.#calls.size > 0) return call;
    if (this.#isRetired) this.#frame();
    else this.#quiet.refresh();
    return call;
  }

  #received({ answers }: AnswerFrame): void {
    this.isAnswered = true;
    for (const { id, message, code, details, trailer } of answers) {
      const call = this.#calls.get(id);
      if (call === undefined) continue;
      if (message !== undefined) this.#deliver(call, message);
      if (code === undefined) continue;
      const metadata = trailer.length === 0 ? NO_METADATA : new Metadata();
      if (trailer.length > 0) metadata.set(TRAILER, Buffer.from(trailer));
      this.#remove(id)?.emit('status', { code, details, metadata });
    }
  }

  #deliver(call: SharedCall, bytes: Uint8Array): void {
    let message: unknown;
    try {
      message = call.decode(bufferOf(bytes));
    } catch (error) {
      call.cancelWithStatus(status.INTERNAL, `the message cannot be decoded: ${error}`);
      return;
    }
    call.emit('data', message);
  }

  /** An error of the stream is none of its calls. They are repeated as after a lost connection, and then get their own answers. */
  #ended(ended: CallStatus): void {
    // The status must not overtake an answer.
    while (this.#grpc.read() !== null);
    this.#isRetired = this.#isClosed = true;
    clearTimeout(this.#quiet);
    const lost = { code: status.UNAVAILABLE, details: ended.details, metadata: NO_METADATA };
    for (const id of this.#calls.keys())
      this.#remove(id)!.emit('status', ended.code === status.UNAVAILABLE ? ended : lost);
  }
}
