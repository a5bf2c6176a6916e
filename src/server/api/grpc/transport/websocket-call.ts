import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { type Metadata, type StatusObject, status } from '@grpc/grpc-js';
import type { WebSocket } from 'ws';
import type { Clock, Timer } from '../../../../shared/base/time/clock.js';
import type { Inflow } from '../../../../shared/base/transit/inflow.js';
import { stopReads } from '../../../../shared/base/wire/read-ahead.js';
import {
  type Ending,
  type Notice,
  type Request,
  UNWRITTEN_MAX,
} from '../../../../shared/common/stream-protocol.js';
import { writeMessage } from '../../../../shared/common/websocket-message.js';
import { DETAILS_TRAILER } from '../../common/errors.js';
import { linkOf } from './link.js';
import { RECEIPT_BYTES, RECEIPT_MS } from './receipts.js';
import type { DuplexCall, StreamMethod, WritableCall } from './stream.js';

/** Bytes that a paused call still reads, like the window of HTTP/2. The pings and requests behind them are then answered. */
const WINDOW_BYTES = 64 << 10;
/** Added to the size of each waiting message, so that empty ones count too. */
const MESSAGE_BYTES = 64;

/** Opcode of a text message, and the size up to which such a message is a `Request`. */
const TEXT = 1;
const TEXT_BYTES_MAX = 125;

/** The state of the parser of `ws`. */
interface Receiver {
  /** Sum of the announced lengths of the present message's frames; 0 between messages. */
  readonly _totalPayloadLength: number;
  /** Bytes of its complete frames, and those that have arrived since. */
  readonly _messageLength: number;
  readonly _bufferedBytes: number;
  readonly _opcode: number;
  /** Opcode of a message that has several frames, otherwise 0. */
  readonly _fragmented: number;
}

type Status = Pick<StatusObject, 'code' | 'details'> & Partial<StatusObject>;

export function endingOf({ code, details, metadata }: Status): Ending {
  return { code, details, trailer: metadata?.get(DETAILS_TRAILER)[0]?.toString('base64') };
}

export function requestOf(text: Buffer): Request {
  return text.toString('latin1', 0, 8) as Request;
}

export interface WebSocketCallParts {
  readonly ws: WebSocket;
  readonly socket: Socket;
  readonly metadata: Metadata;
  readonly clock: Clock;
  readonly messageBytesMax: number;
  readonly decode: StreamMethod['decode'];
  /** Absent if the node reports no fitness. */
  readonly fitness: StreamMethod | undefined;
  /** Only for a transfer. Gets the WebSocket after a success, and must close it or begin another call. */
  readonly keep: (() => void) | undefined;
}

/** The node's side of a call on a WebSocket: see `stream-protocol.ts`. */
export class WebSocketCall extends EventEmitter implements DuplexCall<unknown> {
  readonly metadata: Metadata;
  readonly #parts: WebSocketCallParts;
  /** Messages that arrived during a pause. Null is the half close. */
  readonly #unread: (Buffer | null)[] = [];
  #unreadBytes = 0;
  readonly #inflow: Inflow;
  /** Size with which the message that is arriving was announced to `#inflow`. Null between messages. */
  #expected: number | null = null;
  #isPaused = false;
  /** Set while the socket is not read. */
  #stall: Timer | null = null;
  #startReads = (): void => {};
  #unwritten = 0;
  #needsDrain = false;
  #isHalfClosed = false;
  #isEnded = false;
  #reports: Reports | null = null;
  #isWatched = false;
  /** Bytes that have arrived since this side last sent anything, and the time of the first of them. */
  #unansweredBytes = 0;
  #unansweredMs = 0;
  /** Time of the latest notice of progress, or of the beginning. */
  #progressMs: number;

  constructor(parts: WebSocketCallParts) {
    super();
    this.#parts = parts;
    this.metadata = parts.metadata;
    const { ws, socket } = parts;
    this.#inflow = linkOf(parts.metadata).openInflow(
      () => this.#readWaiting(),
      () => !this.#isPaused,
    );
    this.#progressMs = parts.clock.monotonicMs();
    ws.on('message', this.#message).on('ping', this.#showLife);
    ws.on('error', this.#finish).on('close', this.#finish);
    socket.prependListener('data', this.#arrived).on('data', this.#measure);
    this.on('error', (ending: Status) => this.#end(ending));
  }

  getDeadline(): number {
    return Number.POSITIVE_INFINITY;
  }

  write(bytes: Buffer, onWritten?: () => void): boolean {
    return this.writeParts([bytes], onWritten);
  }

  writeParts(parts: readonly Uint8Array[], onWritten?: () => void): boolean {
    const { ws, socket } = this.#parts;
    if (this.#isEnded || ws.readyState !== ws.OPEN) return false;
    this.#unansweredBytes = 0;
    this.#needsDrain ||= this.#unwritten + 1 >= UNWRITTEN_MAX;
    this.#unwritten++;
    writeMessage(socket, parts, false, () => {
      const isDrained = --this.#unwritten === 0 && this.#needsDrain;
      if (isDrained) {
        this.#needsDrain = false;
        this.emit('drain');
      }
      onWritten?.();
    });
    return !this.#needsDrain;
  }

  end(): void {
    this.#end({ code: status.OK, details: '' });
  }

  pause(): void {
    this.#isPaused = true;
  }

  /** Waiting messages follow in the next tick, so that the caller can finish the present one. */
  resume(): void {
    this.#isPaused = false;
    if (this.#unread.length > 0) process.nextTick(() => this.#readWaiting());
  }

  readonly #message = (bytes: Buffer, isBinary: boolean): void => {
    if (this.#isEnded) return;
    const expected = this.#expected;
    this.#expected = null;
    if (isBinary && !this.#isHalfClosed) {
      if (expected === null) this.#inflow.expect(bytes.length);
      this.#inflow.lacks(0);
      this.#receive(bytes);
    } else if (expected !== null) this.#end({ code: status.INVALID_ARGUMENT, details: 'unexpected message' });
    else if (!isBinary) this.#request(requestOf(bytes));
  };

  #request(request: Request): void {
    if (request === 'end') {
      this.#receive(null);
      this.#isHalfClosed = true;
    } else if (request === 'watch' || request === 'unwatch') {
      this.#isWatched = request === 'watch';
      this.#setReports(this.#isWatched);
    }
  }

  #receive(bytes: Buffer | null): void {
    if (this.#isHalfClosed) return;
    if (this.#isFlowing && this.#unread.length === 0) {
      this.#deliver(bytes);
      return;
    }
    this.#unread.push(bytes);
    this.#unreadBytes += MESSAGE_BYTES + (bytes?.length ?? 0);
    this.#stallIfFull();
  }

  get #isFlowing(): boolean {
    return !this.#isPaused && this.#inflow.mayDeliver;
  }

  get #isFull(): boolean {
    return this.#unreadBytes >= WINDOW_BYTES || this.#inflow.isWaiting;
  }

  #stallIfFull(): void {
    if (!this.#isFull || this.#stall !== null) return;
    this.#parts.ws.pause();
    this.#startReads = stopReads(this.#parts.socket);
    this.#continueStall();
  }

  /** Takes the room for a message that a read has left incomplete. `ws` has no public API for its length. */
  readonly #measure = (): void => {
    const {
      _totalPayloadLength: size,
      _messageLength: joined,
      _bufferedBytes: buffered,
      _opcode: opcode,
      _fragmented: isFragment,
    } = Reflect.get(this.#parts.ws, '_receiver') as Receiver;
    const isSmallText = size <= TEXT_BYTES_MAX && (opcode === TEXT || isFragment === TEXT);
    if (size === 0 || isSmallText || this.#isEnded) return;
    if (this.#expected === null) {
      // Each further fragment would need another turn.
      this.#expected = isFragment === 0 ? size : this.#parts.messageBytesMax;
      this.#inflow.expect(this.#expected);
    }
    this.#inflow.lacks(Math.max(1, this.#expected - joined - buffered));
    this.#stallIfFull();
    this.emit('bytes');
  };

  #deliver(bytes: Buffer | null): void {
    if (this.#parts.keep !== undefined) this.#showProgress();
    if (bytes === null) this.emit('end');
    else this.emit('data', this.#parts.decode(bytes));
  }

  #showProgress(): void {
    const { ws, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#progressMs < RECEIPT_MS || ws.bufferedAmount > 0) return;
    this.#progressMs = nowMs;
    ws.send(JSON.stringify({ progress: true } satisfies Notice));
  }

  #readWaiting(): void {
    while (this.#isFlowing && this.#unread.length > 0) {
      const bytes = this.#unread.shift() ?? null;
      this.#unreadBytes -= MESSAGE_BYTES + (bytes?.length ?? 0);
      this.#deliver(bytes);
    }
    if (this.#stall === null || this.#isFull) return;
    this.#stall.cancel();
    this.#stall = null;
    this.#parts.ws.resume();
    this.#startReads();
    this.#setReports(this.#isWatched && !this.#isEnded);
  }

  /** No ping or request of the client arrives now, so it gets both answers unasked. A write also detects a client that has left. */
  #continueStall(): void {
    this.#stall = this.#parts.clock.setTimer(RECEIPT_MS, () => {
      this.#continueStall();
      this.#setReports(true);
      this.#showLife();
    });
  }

  /** The pings of a client on a slow line wait behind its data. */
  readonly #arrived = ({ length: bytes }: Buffer): void => {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#unansweredBytes === 0) this.#unansweredMs = nowMs;
    this.#unansweredBytes += bytes;
    if (this.#unansweredBytes >= RECEIPT_BYTES && nowMs - this.#unansweredMs >= RECEIPT_MS) this.#showLife();
  };

  /** Adds nothing to the data for a client that does not read. */
  readonly #showLife = (data?: Buffer): void => {
    this.#unansweredBytes = 0;
    if (this.#parts.ws.bufferedAmount === 0) this.#parts.ws.pong(data);
  };

  #setReports(isWanted: boolean): void {
    const { ws, fitness } = this.#parts;
    if (!isWanted) this.#reports?.cancel();
    else if (this.#reports === null || this.#reports.cancelled) {
      this.#reports = new Reports(ws, this.metadata, this.#reports?.unsent ?? { count: 0 });
      if (fitness === undefined) this.#reports.emit('error', { code: status.UNIMPLEMENTED });
      else fitness.serve(this.#reports);
      this.#reports.emit('data', {});
    }
  }

  #end(ending: Status): void {
    if (this.#isEnded) return;
    const { ws, socket, keep } = this.#parts;
    const isKept = keep !== undefined && ending.code === status.OK;
    ws.send(JSON.stringify({ status: endingOf(ending) } satisfies Notice));
    if (!isKept) ws.close();
    this.#finish();
    ws.off('message', this.#message).off('ping', this.#showLife);
    ws.off('error', this.#finish).off('close', this.#finish);
    socket.off('data', this.#arrived).off('data', this.#measure);
    if (isKept) keep();
  }

  /** Further messages are read and dropped, because a socket that closes with unread data can lose its status. */
  readonly #finish = (): void => {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#unread.length = this.#unreadBytes = 0;
    this.#inflow.close();
    this.#readWaiting();
    this.#setReports(false);
    this.emit('cancelled');
  };
}

/** A call of `WatchFitness` on the WebSocket of another call, so that it describes the node of that call. */
class Reports extends EventEmitter implements WritableCall {
  cancelled = false;
  readonly #ws: WebSocket;

  /** @param unsent the notices of all such calls of the WebSocket that wait for its client */
  constructor(
    ws: WebSocket,
    readonly metadata: Metadata,
    readonly unsent: { count: number },
  ) {
    super();
    this.#ws = ws;
    this.on('error', ({ code }: Status) => {
      this.#send({ reportsEnded: code });
      this.cancel();
    });
  }

  getDeadline(): number {
    return Number.POSITIVE_INFINITY;
  }

  write(bytes: Buffer, onWritten?: () => void): boolean {
    this.#send({ report: bytes.toString('base64') }, onWritten);
    return true;
  }

  end(): void {
    this.emit('error', { code: status.OK });
  }

  cancel(): void {
    if (this.cancelled) return;
    this.cancelled = true;
    this.emit('cancelled');
  }

  #send(notice: Notice, onWritten?: () => void): void {
    if (this.unsent.count >= UNWRITTEN_MAX) {
      onWritten?.();
      return;
    }
    this.unsent.count++;
    this.#ws.send(JSON.stringify(notice), () => {
      this.unsent.count--;
      onWritten?.();
    });
  }
}
