import { EventEmitter } from 'node:events';
import { Metadata, status } from '@grpc/grpc-js';
import { WebSocket } from '#ws';
import { WatchFitnessResponse } from '../../../../proto/gen/gearmesh/v1/fitness.js';
import { freeJoinedReads } from '../../../shared/common/free-bytes.js';
import {
  type Ending,
  type Notice,
  type Request,
  UNWRITTEN_MAX,
} from '../../../shared/common/stream-protocol.js';
import { writeMessage } from '../../../shared/common/websocket-message.js';
import type { Twin } from './handshakes.js';
import type { Keepalive } from './keepalive.js';
import { Monitor, type Reports, TICK_MS, type Waiting } from './monitor.js';
import { type CallStatus, REFUSED_DETAILS, TRAILER } from './status.js';
import type { Method, Transfer } from './stream.js';
import { shakeHands } from './websocket-handshake.js';
import type { Line } from './websocket-lines.js';

/** Time for the handshake, after which the call uses gRPC, milliseconds. */
const OPEN_MS = 2_000;
/** The same while a fit node is known behind a single address, which may have passed the WebSocket to a frozen one. */
const BALANCED_OPEN_MS = 400;

/** The gRPC connection beside which a WebSocket is opened. */
export interface StreamHost {
  /** A new connection, or the WebSocket of an earlier transfer. */
  readonly twin: Twin | Line;
  readonly authorization: string | undefined;
  readonly monitor: Monitor;
  /** A new one, for a new WebSocket alone. */
  readonly keepalive: Keepalive;
  /** True if the address may stand for several nodes. */
  readonly isBalanced: boolean;
  /** Null: the call never moves to another node. */
  readonly isWaiting: Waiting | undefined | null;
  opened?(): void;
  /** Only for a transfer. Gets the WebSocket after a success. */
  keep?(line: Line): void;
  /** See `MonitorHost.overdue`. */
  overdue(monitor: Monitor, isUrgent: boolean): void;
  /** Opens the call with gRPC. Null if the connection is lost. */
  fallBack(): Transfer<Buffer> | null;
}

/**
 * A call on a WebSocket of its own: see `stream-protocol.ts`. No message is sent before the handshake has ended, so the call can
 * begin with gRPC instead.
 *
 *     opening ──▶ open ──▶ ended
 *        └──(declined, failed or late)──▶ on gRPC ──▶ ended
 */
export class WebSocketStream<Q, R> extends EventEmitter implements Transfer<Q> {
  monitor: Monitor;
  /** As in the calls of grpc-js, for `Monitor.abandon`. */
  readonly call = {
    cancelWithStatus: (code: status, details: string): void => this.#end({ code, details }),
  };
  readonly #method: Method<Q, R>;
  readonly #host: StreamHost;
  /** Messages that wait for the handshake. Null once it has ended in any way. */
  #early: Buffer[] | null = [];
  #line: Line | null = null;
  #grpc: Transfer<Buffer> | null = null;
  #reports: Reports | null = null;
  #timer: NodeJS.Timeout | undefined;
  #unwritten = 0;
  #needsDrain = false;
  #isHalfClosed = false;
  #isEnded = false;

  constructor(method: Method<Q, R>, host: StreamHost) {
    super();
    this.#method = method;
    this.#host = host;
    const { monitor, twin, isBalanced, authorization, keepalive } = host;
    this.monitor = monitor;
    if ('ws' in twin) {
      twin.ws.send('next' satisfies Request);
      this.#opened(twin);
      return;
    }
    if (host.isWaiting !== null) monitor.add(this, host.isWaiting);
    const needsFitNode = (): boolean => isBalanced && monitor.isStillFit;
    let waitedMs = 0;
    this.#timer = setInterval(() => {
      waitedMs += TICK_MS;
      if (waitedMs >= (needsFitNode() ? BALANCED_OPEN_MS : OPEN_MS)) this.#fallBack();
    }, TICK_MS);
    twin.tcp.once('close', () => this.#fallBack());
    twin.socket
      .then((socket) =>
        shakeHands({
          socket,
          path: method.path,
          authorization,
          needsFitNode: needsFitNode(),
          opened: (ws) => {
            freeJoinedReads(ws, socket);
            keepalive.addSocket(socket, twin.tcp);
            this.#opened({ ws, socket, tcp: twin.tcp, keepalive });
          },
          rejected: (ending) => this.#end(ending),
        }),
      )
      .catch(() => this.#fallBack());
  }

  get isOpening(): boolean {
    return this.#early !== null;
  }

  liveBytes(): number {
    return this.#grpc?.liveBytes() ?? (this.#line ?? this.#host).keepalive.liveBytes;
  }

  write(message: Q): boolean {
    const { requestParts, requestSerialize } = this.#method;
    let parts: Uint8Array[];
    try {
      parts = requestParts?.(message) ?? [requestSerialize(message)];
    } catch (error) {
      this.#end({ code: status.INTERNAL, details: `the message cannot be encoded: ${error}` });
      return true;
    }
    if (this.#grpc !== null) return this.#grpc.write(Buffer.concat(parts));
    if (this.#line?.ws.readyState === WebSocket.OPEN)
      writeMessage(this.#line.socket, parts, true, this.#written);
    this.#early?.push(Buffer.concat(parts));
    if (++this.#unwritten >= UNWRITTEN_MAX) this.#needsDrain = true;
    return !this.#needsDrain;
  }

  end(): void {
    this.#isHalfClosed = true;
    this.#grpc?.end();
    this.#request('end');
  }

  cancel(): void {
    this.#end({ code: status.CANCELLED, details: 'Cancelled on client' });
  }

  pause(): void {
    this.#grpc?.pause();
    this.#setPaused(true);
  }

  resume(): void {
    this.#grpc?.resume();
    this.#setPaused(false);
  }

  #setPaused(isPaused: boolean): void {
    const line = this.#line;
    if (line === null || line.keepalive.isPaused === isPaused) return;
    line.keepalive.isPaused = isPaused;
    if (isPaused) line.ws.pause();
    else {
      line.ws.resume();
      this.monitor.wake();
    }
  }

  readonly #written = (): void => {
    if (--this.#unwritten > 0 || !this.#needsDrain) return;
    this.#needsDrain = false;
    this.emit('drain');
  };

  #request(request: Request): void {
    this.#line?.ws.send(request);
  }

  /** Returns the waiting messages. Null if the handshake had ended before. */
  #endHandshake(): Buffer[] | null {
    const early = this.#early;
    if (early === null) return null;
    this.#early = null;
    clearInterval(this.#timer);
    this.#host.monitor.delete(this);
    return early;
  }

  #opened(line: Line): void {
    const early = this.#endHandshake();
    if (early === null) return;
    const host = this.#host;
    const { ws, keepalive } = line;
    this.#line = line;
    ws.on('message', this.#receive).on('close', this.#dropped);
    keepalive.addCall(this);
    if (keepalive.pingMs > 0) this.#timer = setInterval(() => ws.ping(), keepalive.pingMs).unref();
    this.monitor = new Monitor({
      reports: () => this.#watch(),
      liveBytes: () => keepalive.liveBytes,
      overdue: (isUrgent) => host.overdue(this.monitor, isUrgent),
    });
    this.monitor.patienceMs = host.monitor.patienceMs;
    // The reports of a paused call wait behind its messages.
    const { isWaiting = () => true } = host;
    if (isWaiting !== null) this.monitor.add(this, () => !keepalive.isPaused && isWaiting());
    for (const bytes of early) {
      this.monitor.wake(bytes.length);
      ws.send(bytes, this.#written);
    }
    if (this.#isHalfClosed) this.end();
    host.opened?.();
    this.emit('open');
  }

  #fallBack(): void {
    const early = this.#endHandshake();
    if (early === null) return;
    this.#host.twin.tcp.destroy();
    const grpc = this.#host.fallBack();
    if (grpc === null) {
      this.#end({ code: status.UNAVAILABLE, details: REFUSED_DETAILS });
      return;
    }
    this.#grpc = grpc;
    grpc.on('data', (message: R) => this.emit('data', message));
    grpc.on('drain', () => this.emit('drain'));
    grpc.on('status', (ended: CallStatus) => {
      if (this.#isEnded) return;
      this.#isEnded = true;
      this.emit('status', ended);
    });
    for (const bytes of early) grpc.write(bytes);
    if (this.#isHalfClosed) grpc.end();
    else if (this.#needsDrain) this.emit('drain');
    this.emit('open');
  }

  #watch(): Reports {
    this.#request('watch');
    this.#reports = Object.assign(new EventEmitter(), { cancel: () => this.#request('unwatch') });
    return this.#reports;
  }

  readonly #dropped = (): void => this.#end({ code: status.UNAVAILABLE, details: 'Connection dropped' });

  readonly #receive = (bytes: Buffer, isBinary: boolean): void => {
    if (this.#isEnded) return;
    let message: R;
    try {
      if (!isBinary) {
        this.#notice(JSON.parse(bytes.toString()));
        return;
      }
      message = this.#method.responseDeserialize(bytes);
    } catch (error) {
      this.#end({ code: status.INTERNAL, details: `the message cannot be decoded: ${error}` });
      return;
    }
    this.emit('data', message);
  };

  #notice({ status: ending, progress, report, reportsEnded: code }: Notice): void {
    if (progress) this.emit('progress');
    if (report !== undefined)
      this.#reports?.emit('data', WatchFitnessResponse.decode(Buffer.from(report, 'base64')));
    if (code !== undefined) this.#reports?.emit('status', { code });
    if (ending !== undefined) this.#end(ending);
  }

  /** Emits the status in the next tick, as grpc-js does. */
  #end({ code, details, trailer }: Ending): void {
    if (this.#isEnded) return;
    const metadata = new Metadata();
    if (typeof trailer === 'string') metadata.set(TRAILER, Buffer.from(trailer, 'base64'));
    this.#isEnded = true;
    this.#endHandshake();
    clearInterval(this.#timer);
    this.#grpc?.cancel();
    this.#setPaused(false);
    const line = this.#line;
    this.#line = null;
    line?.ws.off('message', this.#receive).off('close', this.#dropped);
    if (line !== null && code === status.OK && this.#host.keep !== undefined) this.#host.keep(line);
    else {
      line?.ws.terminate();
      this.#host.twin.tcp.destroy();
    }
    if (this.monitor !== this.#host.monitor) this.monitor.stop();
    process.nextTick(() => this.emit('status', { code, details: String(details), metadata }));
  }
}
