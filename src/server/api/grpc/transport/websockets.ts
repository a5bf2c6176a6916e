import { createServer, type IncomingMessage, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { type Metadata, type StatusObject, status } from '@grpc/grpc-js';
import { type WebSocket, WebSocketServer } from 'ws';
import { FitnessServiceService } from '../../../../../proto/gen/gearmesh/v1/fitness.js';
import { JobServiceService } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { PayloadServiceService } from '../../../../../proto/gen/gearmesh/v1/payloads.js';
import { WorkerServiceService } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import type { Clock } from '../../../../shared/base/time/clock.js';
import { systemClock } from '../../../../shared/base/time/system-clock.js';
import { freeJoinedReads } from '../../../../shared/common/free-bytes.js';
import { IF_FIT, STATUS_HEADER, STREAM_HEADER } from '../../../../shared/common/stream-protocol.js';
import type { ApiMetrics } from '../../common/deps.js';
import { libraryError, toCallStatus } from '../../common/errors.js';
import { type ApiLimits, CHUNK_BYTES_MAX } from '../../common/limits.js';
import { keepWebSocketAlive } from './keepalive.js';
import type { StreamMethod } from './stream.js';
import { endingOf, requestOf, WebSocketCall } from './websocket-call.js';

const WORK_PATH = WorkerServiceService.work.path;
const TRANSFER_PATHS: readonly string[] = [
  PayloadServiceService.uploadPayload.path,
  PayloadServiceService.downloadPayload.path,
];
const PATHS: readonly string[] = [JobServiceService.submitStream.path, WORK_PATH, ...TRANSFER_PATHS];
/** Largest message of a transfer. Between two calls, no budget counts what arrives. */
const TRANSFER_BYTES_MAX = CHUNK_BYTES_MAX + 1_024;
/** Twice the size of the longest token. */
const HEADER_BYTES_MAX = 32 << 10;
/** Close code for a message that is too large (RFC 6455, 7.4.1). */
const TOO_LARGE = 1_009;

export interface WebSocketsParts {
  readonly clock: Clock;
  readonly limits: ApiLimits;
  readonly metrics: ApiMetrics | null;
  /** By path. */
  readonly methods: ReadonlyMap<string, StreamMethod>;
  readonly isFit: () => boolean;
  /** Resolves with the metadata of an admitted call, or with the status of a rejected one. */
  readonly admit: (path: string, socket: Socket, authorization?: string) => Promise<Metadata | StatusObject>;
}

/** WebSockets of the gRPC port. A connection counts as a handshake until its caller is admitted. */
export class WebSockets {
  readonly #parts: WebSocketsParts;
  /** Parses the handshakes. It does not listen. */
  readonly #http = createServer({ maxHeaderSize: HEADER_BYTES_MAX }, ({ socket }) => refuse(socket, 400));
  /** All connections, each with the function that ends its handshake. */
  readonly #sockets = new Map<Socket, () => void>();
  /** WebSockets that wait for their next transfer. Null once the node stops. */
  #idle: Set<WebSocket> | null = new Set();
  #onEmpty: (() => void) | null = null;

  constructor(parts: WebSocketsParts) {
    this.#parts = parts;
    this.#http.on('upgrade', (request, _socket, head) => void this.#upgrade(request, head));
  }

  /** Serves a new connection. Calls `onReady` when its call begins. */
  serve(socket: Socket, onReady: () => void): void {
    this.#sockets.set(socket, onReady);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      if (this.#sockets.size === 0) this.#onEmpty?.();
    });
    this.#http.emit('connection', socket);
  }

  /** See `GrpcServer.moves`. A WebSocket has a single stream, which carries the reports of fitness if the node sends any. */
  moves(): (() => void)[] {
    if (this.#parts.methods.has(FitnessServiceService.watchFitness.path)) return [];
    return [...this.#sockets.keys()].map((socket) => () => socket.destroy());
  }

  /** Lets no WebSocket carry a further call. */
  retire(): void {
    for (const ws of this.#idle ?? []) ws.close();
    this.#idle = null;
  }

  /** Waits up to `graceMs` for the running calls, then closes all connections. */
  async close(graceMs: number): Promise<void> {
    this.retire();
    await new Promise<void>((resolve) => {
      const timer = this.#parts.clock.setTimer(graceMs, resolve);
      this.#onEmpty = () => {
        timer.cancel();
        resolve();
      };
      if (this.#sockets.size === 0) this.#onEmpty();
    });
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  async #upgrade(request: IncomingMessage, head: Buffer): Promise<void> {
    const { socket, headers, url: path = '' } = request;
    if (headers[STREAM_HEADER] === undefined || headers.origin !== undefined) return refuse(socket, 403);
    if (!PATHS.includes(path)) return refuse(socket, 404);
    if (headers[STREAM_HEADER] === IF_FIT && !this.#parts.isFit()) return refuse(socket, 503);
    const admitted = await this.#parts.admit(path, socket, headers.authorization);
    if ('code' in admitted) {
      const ending = Buffer.from(JSON.stringify(endingOf(admitted))).toString('base64');
      return refuse(socket, 403, `${STATUS_HEADER}: ${ending}\r\n`);
    }
    const { messageBytesMax } = this.#parts.limits;
    const maxPayload = Math.min(
      messageBytesMax,
      TRANSFER_PATHS.includes(path) ? TRANSFER_BYTES_MAX : Infinity,
    );
    const server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      autoPong: false,
      maxPayload,
    });
    server.handleUpgrade(request, socket, head, (ws) => this.#opened(path, ws, socket, admitted, maxPayload));
  }

  #opened(path: string, ws: WebSocket, socket: Socket, metadata: Metadata, messageBytesMax: number): void {
    const { clock, limits, metrics, methods } = this.#parts;
    this.#sockets.get(socket)?.();
    const { decode, serve } = methods.get(path)!;
    const fitness = methods.get(FitnessServiceService.watchFitness.path);
    const keep = TRANSFER_PATHS.includes(path) ? () => this.#awaitNext(ws, begin) : undefined;
    let call: WebSocketCall;
    // Each call checks the permission of the caller again.
    const begin = (): void => {
      call = new WebSocketCall({ ws, socket, metadata, clock, decode, fitness, messageBytesMax, keep });
      if (keep === undefined) {
        metrics?.streams('websocket', 1);
        call.once('cancelled', () => metrics?.streams('websocket', -1));
      }
      serve(call);
    };
    // The library closes before it reports a message that is too large, and no status could follow.
    const close = ws.close.bind(ws);
    ws.close = (code) => {
      if (code === TOO_LARGE) call.emit('error', this.#tooLarge(messageBytesMax));
      close(code);
    };
    ws.on('error', () => {}); // 'close' follows
    freeJoinedReads(ws, socket);
    // A job may block the event loop of a worker, so only the heartbeats of its stream count.
    if (path !== WORK_PATH) keepWebSocketAlive(ws, socket, systemClock, limits);
    begin();
  }

  /** Calls `begin` at the next transfer. The time limit is that of a slow reader, because the last one may still be on its way. */
  #awaitNext(ws: WebSocket, begin: () => void): void {
    if (this.#idle === null) {
      ws.close();
      return;
    }
    const timer = this.#parts.clock.setTimer(this.#parts.limits.slowReaderMs, () => ws.close());
    const stop = (): void => {
      timer.cancel();
      this.#idle?.delete(ws);
      ws.off('message', onMessage).off('close', stop);
    };
    const onMessage = (bytes: Buffer, isBinary: boolean): void => {
      if (isBinary || requestOf(bytes) !== 'next' || ws.readyState !== ws.OPEN) return;
      stop();
      begin();
    };
    this.#idle.add(ws.on('message', onMessage).on('close', stop));
  }

  /** Earlier messages may be applied, and get no answer now. */
  #tooLarge(max: number): StatusObject {
    const error = libraryError(status.RESOURCE_EXHAUSTED, `a message may have at most ${max} bytes`, max);
    this.#parts.metrics?.error(error.code);
    return toCallStatus(inDoubt(error), status.RESOURCE_EXHAUSTED);
  }
}

function refuse(socket: Socket, code: number, headers = ''): void {
  if (!socket.writable) return;
  const head = `HTTP/1.1 ${code} ${STATUS_CODES[code]}\r\nConnection: close\r\nContent-Length: 0\r\n`;
  socket.end(`${head}${headers}\r\n`, () => socket.destroy());
}
