import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import {
  Client,
  credentials,
  Metadata,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import { AccessServiceService } from '../../proto/gen/gearmesh/v1/access.js';
import { ClusterServiceService } from '../../proto/gen/gearmesh/v1/cluster.js';
import { FitnessServiceService } from '../../proto/gen/gearmesh/v1/fitness.js';
import { GroupServiceService } from '../../proto/gen/gearmesh/v1/group.js';
import { JobServiceService } from '../../proto/gen/gearmesh/v1/job.js';
import { PayloadServiceService } from '../../proto/gen/gearmesh/v1/payloads.js';
import { QueueServiceService } from '../../proto/gen/gearmesh/v1/queue.js';
import { type JobOutcome, WorkerServiceService, type WorkFrame } from '../../proto/gen/gearmesh/v1/worker.js';
import type { Status } from '../../proto/gen/google/rpc/status.js';
import { DEFAULT_API_LIMITS } from '../../src/server/api/common/limits.js';
import { http2ServerOf } from '../../src/server/api/grpc/transport/library.js';
import { LINK_KEY, Link } from '../../src/server/api/grpc/transport/link.js';
import { readOpening } from '../../src/server/api/grpc/transport/opening.js';
import type { StreamMethod } from '../../src/server/api/grpc/transport/stream.js';
import { WebSockets } from '../../src/server/api/grpc/transport/websockets.js';
import { systemClock } from '../../src/shared/base/time/system-clock.js';
import { DEFAULT_TRANSIT_PLAN } from '../../src/shared/base/transit/plan.js';
import { Transit } from '../../src/shared/base/transit/transit.js';
import { OFFER } from '../../src/shared/common/stream-protocol.js';
import { toDuration } from '../../src/shared/model/jobs/convert.js';
import { freePorts } from '../support/ports.js';
import { headersOf } from '../support/raw.js';
import { failCall, type RawCall, ScriptedStream, tokenOf } from './scripted-stream.js';
import type { Trial } from './trial.js';

const METHODS = {
  ...AccessServiceService,
  ...ClusterServiceService,
  ...GroupServiceService,
  ...JobServiceService,
  ...PayloadServiceService,
  ...QueueServiceService,
  ...WorkerServiceService,
};

export type MethodName = keyof typeof METHODS;
export type RequestOf<M extends MethodName> = ReturnType<(typeof METHODS)[M]['requestDeserialize']>;
export type ResponseOf<M extends MethodName> = ReturnType<(typeof METHODS)[M]['responseDeserialize']>;

/** A call on its way to the real node. Once it has ended, none of its messages is passed on. */
export interface Call {
  /** Index of the scripted node. */
  readonly node: number;
  readonly method: MethodName;
  /** '' if the call has none. */
  readonly token: string;
  /** Number of bytes in the messages so far, in both directions. */
  bytes: number;
  /** True: the responses and the status of the real node are dropped, and the call stays open. */
  isStalled: boolean;
  fail(error?: Status): void;
  /** Ends the call with an empty response. */
  succeed(): void;
}

export interface ScriptOptions {
  /** Number of nodes. Default 2. */
  readonly count?: number;
  /** True: `Work` is passed to the real node too. */
  readonly passesWork?: boolean;
  /** True: the nodes offer `WatchFitness`. By default they lack it, as a proxy may. */
  readonly reportsFitness?: boolean;
  readonly heartbeatMs?: number;
  readonly graceMs?: number;
  /** Time of the nodes minus the time of this machine, milliseconds. */
  readonly skewMs?: number;
}

const LIMITS = {
  payloadBytesMax: 256 << 10,
  creditsMax: 10_000,
  functionsMax: 10_000,
  frameBytesMax: 4 << 20,
  blobBytesMax: 64 << 20,
  journalBytesMax: 256 << 10,
};

/** Announced interval of the reports of fitness. They are sent more often, so that a busy machine does not make them late. */
const REPORT_MS = 500;

const unchanged = (bytes: Buffer): Buffer => bytes;

/** Nodes whose `Work` streams a scenario plays. They pass all other calls to one real node, through the hooks of the scenario. */
export class ScriptedNodes {
  readonly endpoints: string[] = [];
  /** Streams that have sent their hello, in that order. */
  readonly streams: ScriptedStream[] = [];
  readonly calls: Call[] = [];
  /** Content of the reports of each node. */
  readonly fitness: ('fit' | 'unfit' | 'silent')[] = [];
  readonly fitnessStreams: { readonly node: number; readonly call: RawCall }[] = [];
  /** Accepted connections, in that order. */
  readonly connections: { readonly node: number; readonly socket: Socket }[] = [];
  /** The node serves a new connection when the returned promise has resolved. By default, it does so at once. */
  onConnection: (node: number) => Promise<void> | undefined = () => undefined;
  /** Returns the error with which the stream ends, or 'hold' for no answer. By default, the node sends a welcome. */
  onHello: (stream: ScriptedStream) => Status | 'hold' | undefined = () => undefined;
  /** Returns the error in the answer, or 'hold' for no answer. By default, the outcome is accepted. */
  onOutcome: (outcome: JobOutcome) => Status | 'hold' | undefined = () => undefined;
  onRequest: (call: Call, request: unknown) => void = () => {};
  /** May change the response. */
  onResponse: (call: Call, response: unknown) => void = () => {};
  readonly #trial: Trial;
  readonly #options: ScriptOptions;
  readonly #kills: (() => void)[] = [];
  readonly #retirements: (() => void)[] = [];
  readonly #real: Client;
  readonly #welcomed: ScriptedStream[] = [];
  #taken = 0;
  #sessions = 0;

  private constructor(trial: Trial, real: string, options: ScriptOptions) {
    this.#trial = trial;
    this.#options = { heartbeatMs: 60_000, graceMs: 600_000, ...options };
    this.#real = new Client(real, credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 });
    const timer = setInterval(() => {
      for (const stream of this.#welcomed) if (!stream.isSilent) stream.send({});
    }, this.#options.heartbeatMs! / 2);
    trial.defer(async () => {
      clearInterval(timer);
      // A scenario can end within the callback for a reset stream. See `withLateCancel`.
      await new Promise((resolve) => setImmediate(resolve));
      for (const kill of this.#kills) kill();
      this.#real.close();
    });
  }

  static async start(trial: Trial, real: string, options: ScriptOptions): Promise<ScriptedNodes> {
    const nodes = new ScriptedNodes(trial, real, options);
    for (const port of await freePorts(options.count ?? 2)) await nodes.#listen(`127.0.0.1:${port}`);
    return nodes;
  }

  /** The variable that names these nodes. */
  get environment(): Record<string, string> {
    return { GEARMESH_ENDPOINT: this.endpoints.join(',') };
  }

  /** Resolves with the next stream that gets a welcome. Each stream is returned once. */
  next(): Promise<ScriptedStream> {
    const at = this.#taken++;
    return this.#trial.until('a new stream', () => this.#welcomed[at]);
  }

  /** Returns the largest number of streams so far beyond `perSecond` for each second since `from` (monotonic milliseconds). */
  burst(from: number, perSecond: number): number {
    const allowed = ({ openedAt }: ScriptedStream): number =>
      (perSecond * Math.max(0, openedAt - from)) / 1_000;
    return Math.max(...this.streams.map((stream, earlier) => earlier + 1 - allowed(stream)));
  }

  /** Returns the outcomes of a lease on all streams. */
  outcomes(token: number): JobOutcome[] {
    return this.streams.flatMap((stream) => stream.all('outcomes')).filter((one) => one.leaseToken === token);
  }

  /** Returns the time of the nodes in `ms` milliseconds, as a timestamp. */
  time(ms = 0): { seconds: number; nanos: number } {
    const at = Date.now() + (this.#options.skewMs ?? 0) + ms;
    return { seconds: Math.floor(at / 1_000), nanos: (at % 1_000) * 1e6 };
  }

  /** Sends GOAWAY on the present connections of a node, as a stopping node does. Their calls continue. */
  retire(node: number): void {
    this.#trial.note(`node ${node} sends GOAWAY`);
    this.#retirements[node]!();
  }

  /** Closes the port and the connections of a node. */
  kill(node: number): void {
    for (const stream of this.streams) if (stream.node === node) stream.isEnded = true;
    this.#trial.note(`node ${node} is killed`);
    this.#kills[node]!();
  }

  async #listen(address: string): Promise<void> {
    const node = this.endpoints.push(address) - 1;
    const server = new Server();
    const methods = new Map<string, StreamMethod>();
    // On the wire, every call is a stream in both directions.
    const register = (path: string, serve: (call: RawCall) => void): void => {
      server.register(path, serve, unchanged, unchanged, 'bidi');
      methods.set(path, { decode: unchanged, serve });
    };
    for (const [name, { path }] of Object.entries(METHODS)) {
      const handle = (call: RawCall): void => {
        call.on('error', () => {});
        if (name === 'work' && !this.#options.passesWork) this.#play(node, call);
        else this.#pass(node, name as MethodName, call);
      };
      register(path, handle);
    }
    // A slow start can begin a search. It must find no node before the scenario has chosen one.
    this.fitness.push('unfit');
    if (this.#options.reportsFitness)
      register(FitnessServiceService.watchFitness.path, (call) => this.#report(node, call));
    const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
    this.#retirements.push(() => injector.drain(3_600_000));
    http2ServerOf(server).updateSettings({ maxHeaderListSize: OFFER });
    const webSockets = new WebSockets({
      clock: systemClock,
      limits: { ...DEFAULT_API_LIMITS, keepaliveMs: 3_600_000 },
      metrics: null,
      methods,
      isFit: () => this.fitness[node] === 'fit',
      async admit(_path, socket, authorization) {
        const metadata = Metadata.fromHttp2Headers({ authorization });
        // A script returns no room.
        const transit = new Transit(systemClock, { ...DEFAULT_TRANSIT_PLAN, receiving: Infinity });
        metadata.setOpaque(LINK_KEY, new Link(transit, '', socket));
        return metadata;
      },
    });
    const injected = new Set<Socket>();
    const listener = createServer({ noDelay: true }, async (socket) => {
      this.connections.push({ node, socket: socket.on('error', () => {}) });
      await this.onConnection(node);
      readOpening(socket, systemClock, (isWebSocket) => {
        if (isWebSocket) webSockets.serve(socket, () => {});
        else {
          injected.add(socket);
          injector.injectConnection(socket);
        }
      });
    });
    this.#kills.push(() => {
      listener.close();
      server.forceShutdown();
      for (const { node: at, socket } of this.connections)
        if (at === node && !injected.has(socket)) socket.destroy();
    });
    await once(listener.listen(Number(address.split(':')[1]), '127.0.0.1'), 'listening');
  }

  #report(node: number, call: RawCall): void {
    this.fitnessStreams.push({ node, call });
    this.#trial.note(`node ${node} receives watchFitness`);
    const send = (): void => {
      const report = { fit: this.fitness[node] === 'fit', interval: toDuration(REPORT_MS) };
      if (this.fitness[node] !== 'silent')
        call.write(FitnessServiceService.watchFitness.responseSerialize(report));
    };
    const timer = setInterval(send, REPORT_MS / 5);
    call.on('error', () => {}).on('cancelled', () => clearInterval(timer));
    send();
  }

  #play(node: number, call: RawCall): void {
    const stream = new ScriptedStream(this.#trial, node, call, (frame: WorkFrame) => {
      if (frame.hello !== undefined) this.#greet(stream);
      for (const outcome of frame.outcomes) {
        const error = this.onOutcome(outcome);
        if (error === 'hold') continue;
        const { leaseToken } = outcome;
        stream.send({ outcomeResults: [error ? { leaseToken, error } : { leaseToken, revision: '1' }] });
      }
    });
  }

  #greet(stream: ScriptedStream): void {
    this.streams.push(stream);
    const error = this.onHello(stream);
    if (error === 'hold') return;
    if (error !== undefined) {
      stream.fail(error);
      return;
    }
    stream.secret = randomBytes(16);
    this.#welcomed.push(stream);
    stream.send({
      welcome: {
        sessionId: stream.hello.resume?.sessionId ?? ++this.#sessions,
        secret: stream.secret,
        node: `n${stream.node}`,
        cluster: 'scripted',
        heartbeatInterval: toDuration(this.#options.heartbeatMs),
        sessionGrace: toDuration(this.#options.graceMs),
        limits: LIMITS,
        serverTime: this.time(),
      },
    });
  }

  #pass(node: number, method: MethodName, near: RawCall): void {
    const definition = METHODS[method] as MethodDefinition<unknown, unknown>;
    const far = this.#real.makeBidiStreamRequest(
      definition.path,
      unchanged,
      unchanged,
      headersOf({ downloads: true }),
    );
    let isEnded = false;
    const end = (how: () => void): void => {
      if (isEnded) return;
      isEnded = true;
      how();
      far.cancel();
    };
    const call: Call = {
      node,
      method,
      token: tokenOf(near),
      bytes: 0,
      isStalled: false,
      fail: (error) =>
        end(() => {
          this.#trial.note(`node ${node} fails ${method}`, error?.message);
          failCall(near, error);
        }),
      succeed: () =>
        end(() => {
          near.write(Buffer.alloc(0));
          near.end();
        }),
    };
    this.calls.push(call);
    near.on('data', (bytes: Buffer) => {
      if (isEnded) return;
      const request = definition.requestDeserialize(bytes);
      call.bytes += bytes.length;
      this.#trial.note(`node ${node} receives ${method}`, request);
      this.onRequest(call, request);
      if (!isEnded) far.write(bytes);
    });
    near.on('end', () => {
      // A cancelled call ends too, and must not look complete to the real node.
      setImmediate(() => isEnded || far.end());
    });
    near.on('cancelled', () => end(() => {}));
    far.on('data', (bytes: Buffer) => {
      if (isEnded) return;
      const response = definition.responseDeserialize(bytes);
      call.bytes += bytes.length;
      this.onResponse(call, response);
      if (isEnded || call.isStalled) return;
      this.#trial.note(`node ${node} answers ${method}`, response);
      near.write(definition.responseSerialize(response));
    });
    far.on('error', () => {});
    far.on('status', ({ code, details, metadata }: StatusObject) => {
      // The status can overtake the last messages, which are still in the buffer of `far`.
      setImmediate(
        () =>
          call.isStalled ||
          end(() => (code === status.OK ? near.end() : near.emit('error', { code, details, metadata }))),
      );
    });
  }
}
