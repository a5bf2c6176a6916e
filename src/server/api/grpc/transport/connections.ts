import type { Http2Session, IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { type ConnectionInjector, type Server, ServerCredentials } from '@grpc/grpc-js';
import { CallServiceService } from '../../../../../proto/gen/gearmesh/v1/calls.js';
import { ClusterServiceService } from '../../../../../proto/gen/gearmesh/v1/cluster.js';
import { DiagnosisServiceService } from '../../../../../proto/gen/gearmesh/v1/diagnosis.js';
import { FitnessServiceService } from '../../../../../proto/gen/gearmesh/v1/fitness.js';
import { JobServiceService } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { PayloadServiceService } from '../../../../../proto/gen/gearmesh/v1/payloads.js';
import { QueueServiceService } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { WorkerServiceService } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { type Clock, sleep, type Timer } from '../../../../shared/base/time/clock.js';
import { systemClock } from '../../../../shared/base/time/system-clock.js';
import type { Transit } from '../../../../shared/base/transit/transit.js';
import { IdleConnections } from '../../../../shared/base/wire/port-limit.js';
import { OFFER } from '../../../../shared/common/stream-protocol.js';
import type { ApiMetrics } from '../../common/deps.js';
import type { ApiLimits } from '../../common/limits.js';
import { keepAlive } from './keepalive.js';
import { allowResets, http2ServerOf } from './library.js';
import { allowLongDeadlines } from './long-deadlines.js';
import { receipts } from './receipts.js';
import { trySendShutdownNotice } from './shutdown-notice.js';
import type { StreamLimit } from './stream-limit.js';
import type { StreamLimits } from './stream-limits.js';
import { type ConnectionFlow, newFlow, SINGLE_REQUEST_PATHS, UploadWindows } from './upload-windows.js';

const UPLOAD_PATH = PayloadServiceService.uploadPayload.path;
const WORK_PATH = WorkerServiceService.work.path;
const SUBMIT_PATH = JobServiceService.submitStream.path;
const { getCluster, getSettings, ...CLUSTER_CHANGES } = ClusterServiceService;
/**
 * Calls whose connection stays at a stranded node. With reports of fitness, a client moves by itself. The others examine or repair
 * the cluster, which needs this node, and grpc-js ends running calls at its first keepalive ping after a GOAWAY.
 */
const STAYING_PATHS: ReadonlySet<string> = new Set(
  [FitnessServiceService, DiagnosisServiceService, CLUSTER_CHANGES].flatMap((service) =>
    Object.values(service).map(({ path }) => path),
  ),
);
/** Streams that wait for the cluster, and usually have no deadline or a long one. */
const WAITING_PATHS: ReadonlySet<string> = new Set([
  WORK_PATH,
  SUBMIT_PATH,
  UPLOAD_PATH,
  PayloadServiceService.downloadPayload.path,
  CallServiceService.shareCalls.path,
  JobServiceService.runJob.path,
  JobServiceService.watchJob.path,
  JobServiceService.watchEnds.path,
  QueueServiceService.watchQueues.path,
]);
/** Size of a full DATA frame of HTTP/2. A stream with smaller ones hardly fills its window. */
const FULL_FRAME_BYTES = 16_384;
/** Time without a full frame after which a long-lived stream returns its large window, milliseconds. */
const LOAN_MS = 2_000;

interface Connection {
  readonly session: ServerHttp2Session;
  readonly socket: Socket;
  /** True once the client has confirmed the SETTINGS. Until then, no other frame may be written to the socket. */
  isReady: boolean;
  /** Set once the client was asked to use another connection. */
  retired: Promise<void> | null;
  readonly flow: ConnectionFlow;
  readonly limit: StreamLimit;
  readonly onData: (data: Buffer) => void;
  /** True if a call began since the last check for idle connections. */
  hadCalls: boolean;
  /** Numbers of the open streams that were admitted: of Work, of `STAYING_PATHS`, and of `WAITING_PATHS`. */
  readonly open: Record<'work' | 'staying' | 'waiting', number>;
}

export interface ConnectionsParts {
  readonly server: Server;
  readonly clock: Clock;
  readonly limits: ApiLimits;
  readonly transit: Transit;
  readonly streamLimits: StreamLimits;
  readonly metrics: ApiMetrics | null;
  /** Called for each connection before its first call. */
  readonly onSession: (session: ServerHttp2Session, socket: Socket) => void;
}

/** HTTP/2 connections of the gRPC port: handshake, keepalive, flow control, idle timeout, and graceful shutdown. */
export class Connections {
  readonly #clock: Clock;
  readonly #limits: ApiLimits;
  readonly #metrics: ApiMetrics | null;
  readonly #injector: ConnectionInjector;
  readonly #windows: UploadWindows;
  readonly #streamLimits: StreamLimits;
  readonly #all = new Map<Http2Session, Connection>();
  readonly #idle: IdleConnections<Http2Session>;
  /** Socket that is being passed to grpc-js, which creates the HTTP/2 session within the same call. */
  #accepting: { readonly socket: Socket; readonly onReady: () => void } | null = null;
  #idleTimer: Timer;
  #diverts = false;
  #onEmpty: (() => void) | null = null;

  constructor({ server, clock, limits, transit, streamLimits, metrics, onSession }: ConnectionsParts) {
    this.#clock = clock;
    this.#limits = limits;
    this.#metrics = metrics;
    this.#streamLimits = streamLimits;
    this.#idle = new IdleConnections(clock);
    this.#windows = new UploadWindows(limits.uploadWindowBytes, transit.windows);
    allowResets(server);
    this.#injector = server.createConnectionInjector(ServerCredentials.createInsecure());
    const http2 = http2ServerOf(server);
    http2.on('session', (session) => {
      onSession(session, this.#accepting!.socket);
      this.#sessionOpened(session);
    });
    http2.updateSettings({ maxHeaderListSize: OFFER });
    allowLongDeadlines(http2);
    this.#idleTimer = this.#scheduleIdleCheck();
  }

  /** Serves a new connection. Calls `onReady` once the client has completed the HTTP/2 handshake. */
  serve(socket: Socket, onReady: () => void): void {
    this.#accepting = { socket, onReady };
    this.#injector.injectConnection(socket);
    this.#accepting = null;
  }

  /** Gives streams with much data their large windows and receipts, and a Work stream its exemption from the keepalive timeout. */
  callAdmitted(stream: ServerHttp2Stream, path: string): void {
    // The call may have ended while it waited for its admission. A destroyed stream has no session.
    const connection = stream.session && this.#all.get(stream.session);
    if (connection === undefined || stream.writableEnded) return;
    if (path !== FitnessServiceService.watchFitness.path) connection.limit.isNew = false;
    if (SINGLE_REQUEST_PATHS.has(path))
      this.#windows.lendToRequest(stream, connection.flow, connection.onData);
    if (!STAYING_PATHS.has(path) && !WAITING_PATHS.has(path)) return;
    const count = (kind: keyof Connection['open']): void => {
      connection.open[kind]++;
      stream.once('close', () => connection.open[kind]--);
    };
    count(STAYING_PATHS.has(path) ? 'staying' : 'waiting');
    if (path === WORK_PATH) {
      count('work');
      connection.limit.hasWorker = true;
    } else if (path !== UPLOAD_PATH && path !== SUBMIT_PATH) return;
    stream.on('data', connection.onData);
    if (path !== UPLOAD_PATH) {
      this.#metrics?.streams('grpc', 1);
      stream.once('close', () => this.#metrics?.streams('grpc', -1));
      this.#lendWindow(stream, connection.flow);
      return;
    }
    // An upload ends with its status, even if the client keeps the stream open.
    const end = (): void => {
      stream.off('finish', end).off('close', end);
      this.#windows.uploadEnded(connection.flow);
    };
    stream.on('finish', end).on('close', end);
    this.#windows.uploadBegan(connection.flow);
  }

  /**
   * Asks all clients to make further calls on other connections. Resolves when the calls that they had already sent have begun,
   * at the latest after `retireMs`. Running calls continue.
   */
  async retire(): Promise<void> {
    let timer: Timer | undefined;
    let isLate = false;
    const late = new Promise<void>((resolve) => {
      timer = this.#clock.setTimer(this.#limits.retireMs, () => {
        isLate = true;
        resolve();
      });
    });
    await Promise.race([Promise.all([...this.#all.values()].map(retire)), late]);
    while (this.#streamLimits.waiting > 0 && !isLate) await sleep(systemClock, 10);
    timer?.cancel();
    this.#closeAll();
    // Calls that arrived together with the answer to the last ping reach their handlers in this turn.
    await new Promise<void>((resolve) => this.#clock.defer(resolve));
  }

  get idleCount(): number {
    return this.#idle.size;
  }

  /** See `PortUse.closeIdle`. The client gets GOAWAY, and its library connects again for its next call. */
  closeIdle(): boolean {
    return this.#idle.closeOldest((session) => session.destroy());
  }

  /** While true, each connection is closed for new calls, a new one after its first call. Running calls continue. */
  divert(diverts: boolean): void {
    this.#diverts = diverts;
    if (diverts) for (const connection of this.#all.values()) void retire(connection);
  }

  /** See `GrpcServer.moves`. GOAWAY does not end a waiting stream, so its connection is cut. */
  moves(isForced: boolean): (() => void)[] {
    return [...this.#all.values()].map((connection) => () => {
      const { open, socket } = connection;
      if (open.staying > 0) return;
      if (isForced && open.waiting > 0) socket.destroy();
      else void retire(connection);
    });
  }

  /** Resolves when all running calls have ended and all connections are closed, or after `graceMs`. */
  async close(graceMs: number): Promise<void> {
    this.#idleTimer.cancel();
    this.#closeAll();
    await new Promise<void>((resolve) => {
      const timer = this.#clock.setTimer(graceMs, resolve);
      this.#onEmpty = () => {
        timer.cancel();
        resolve();
      };
      if (this.#all.size === 0) this.#onEmpty();
    });
  }

  /** Treats a stream as an upload for as long as it carries large payloads or results. */
  #lendWindow(stream: ServerHttp2Stream, flow: ConnectionFlow): void {
    let loan: Timer | null = null;
    let isUsed = false;
    const renew = (): void => {
      // The bytes of a stream that is not read still fill its window.
      isUsed ||= stream.readableLength > 0;
      loan = isUsed ? this.#clock.setTimer(LOAN_MS, renew) : null;
      if (!isUsed) this.#windows.uploadEnded(flow);
      isUsed = false;
    };
    stream.on('data', ({ length }: Buffer) => {
      if (length < FULL_FRAME_BYTES || (loan === null && !this.#windows.canLend(flow))) return;
      isUsed = true;
      if (loan !== null) return;
      this.#windows.uploadBegan(flow);
      renew();
    });
    stream.once('close', () => {
      loan?.cancel();
      if (loan !== null) this.#windows.uploadEnded(flow);
    });
  }

  #sessionOpened(session: ServerHttp2Session): void {
    const { socket, onReady } = this.#accepting!;
    const flow = newFlow(session);
    const connection: Connection = {
      session,
      socket,
      isReady: false,
      retired: null,
      flow,
      limit: this.#streamLimits.watch(session, socket, flow),
      onData: receipts(session, this.#clock),
      hadCalls: true,
      open: { work: 0, staying: 0, waiting: 0 },
    };
    this.#all.set(session, connection);
    // A connection with a Work stream stays open even if pings are not answered, because a job may be blocking the worker's event
    // loop. The heartbeats of the Work stream detect the loss of such a connection.
    keepAlive(session, socket, systemClock, this.#limits, () => connection.open.work > 0);
    session.once('localSettings', () => {
      connection.isReady = true;
      if (connection.flow.calls === 0) this.#idle.add(session);
      onReady();
    });
    // A call is counted before grpc-js gets it, and thus before `callAdmitted`.
    session.prependListener('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      this.#callOpened(connection, stream);
      connection.limit.opened(headers);
    });
    session.once('close', () => {
      this.#all.delete(session);
      this.#idle.delete(session);
      if (this.#all.size === 0) this.#onEmpty?.();
    });
  }

  #callOpened(connection: Connection, stream: ServerHttp2Stream): void {
    connection.hadCalls = true;
    if (this.#diverts) this.#clock.defer(() => void retire(connection));
    const { flow, limit, session } = connection;
    this.#windows.callBegan(flow);
    this.#idle.delete(session);
    stream.once('close', () => {
      this.#windows.callEnded(flow);
      limit.streamsChanged(Boolean(stream.rstCode));
      if (flow.calls === 0 && !session.destroyed) this.#idle.add(session);
    });
  }

  #scheduleIdleCheck(): Timer {
    return this.#clock.setTimer(this.#limits.connectionIdleMs, () => {
      this.#idleTimer = this.#scheduleIdleCheck();
      for (const connection of this.#all.values()) {
        if (connection.flow.calls === 0 && !connection.hadCalls) void retire(connection);
        connection.hadCalls = false;
      }
    });
  }

  #closeAll(): void {
    for (const { session } of this.#all.values()) session.close();
  }
}

/** Closes a connection for new calls. Resolves when all calls that the client made before have arrived. */
function retire(connection: Connection): Promise<void> {
  const { session, socket, isReady } = connection;
  connection.retired ??= new Promise((resolve) => {
    const end = (): void => {
      session.close();
      resolve();
    };
    const begin = (): void => {
      if (!session.closed && !session.destroyed) {
        trySendShutdownNotice(socket);
        // The answer to the ping arrives after everything that the client sent before it received the ping.
        if (session.ping(end)) return;
      }
      end();
    };
    session.once('close', resolve);
    if (isReady) begin();
    else session.once('localSettings', begin);
  });
  return connection.retired;
}
