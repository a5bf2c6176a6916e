import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import type { NodeApi } from '../../../cluster/node/contract/interface.js';
import type { Permission } from '../../../cluster/node/contract/permissions.js';
import { ANONYMOUS } from '../../../cluster/state/access/types.js';
import { type ErrorCode, GearmeshError } from '../../../cluster/state/errors.js';
import { defaultIntake, type Intake } from '../../../shared/base/intake/intake.js';
import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import { FREE_BYTES } from '../../../shared/base/transit/holder.js';
import { Transit } from '../../../shared/base/transit/transit.js';
import { isFromBrowser } from '../../../shared/base/wire/from-browser.js';
import { listen } from '../../../shared/base/wire/listen.js';
import {
  IdleConnections,
  type LimitConnections,
  type PortLimit,
} from '../../../shared/base/wire/port-limit.js';
import { setReadAhead } from '../../../shared/base/wire/read-ahead.js';
import type { PortTerminator } from '../../../shared/tls/types.js';
import type { Gate } from '../../access/types.js';
import { type Answer, textAnswer } from './answer.js';
import { BrowserChecks, type HttpNames } from './browser.js';
import { type LiveSocketParts, liveSockets } from './live-sockets.js';
import { PAGE_FILES, PageFiles } from './page-files.js';
import { Probes, type Verdict } from './probes.js';
import { RequestAccess, TLS_REQUIRED } from './request-access.js';
import { HttpRequest, hasBody, normalizeTarget, pathOf, refuseUpgrade } from './upgrades.js';
import { openApiDocument, PlainApi, type PlainMetrics, sendError, waitingCallsMax } from './v1/index.js';

export interface HttpOptions {
  /** The node without access checks, for the probes only. */
  readonly api: NodeApi;
  readonly gate: Gate;
  readonly terminator: PortTerminator;
  readonly metrics: { readonly contentType: string; text(): Promise<string> } & PlainMetrics;
  /** Default: the port has no names but its IP addresses and localhost. */
  readonly names?: HttpNames;
  /** The setting `http-open`. */
  readonly isOpen?: boolean;
  /** `directory` contains the files of the page. Null or absent: no dashboard. */
  readonly dashboard?: { readonly live: LiveSocketParts['live']; readonly directory: string } | null;
  readonly clock: Clock;
  readonly transit?: Transit;
  readonly intake?: Intake;
  /** Port 0 selects a free port, see `HttpServer.port`. */
  readonly listen: { readonly host: string; readonly port: number };
  readonly log: Log;
  readonly limits?: Partial<HttpLimits>;
  readonly limitConnections?: LimitConnections;
}

/** Limits that protect the server from slow and hostile clients. */
export interface HttpLimits {
  readonly connectionsMax: number;
  /** A connection with more unanswered (pipelined) requests is closed, except in the access mode `off`. */
  readonly unansweredMax: number;
  /** Limit of all headers of a request together. A JWT with many groups must fit. */
  readonly headerBytesMax: number;
  /** Time limit for receiving the headers of a request. */
  readonly headersTimeoutMs: number;
  /**
   * Time for which a connection stays open after a response, waiting for the next request. It exceeds the 60 to 90 s of common
   * proxies: a proxy answers 502 if the node closes a connection at the moment of a request.
   */
  readonly keepAliveMs: number;
  /** A connection without any traffic for this time is closed, for example if the client does not read. */
  readonly idleTimeoutMs: number;
  /** Interval at which `headersTimeoutMs` is checked. */
  readonly checkIntervalMs: number;
  /** Metrics are rendered at most once in this time. */
  readonly metricsCacheMs: number;
  /** Time for pending requests to finish after `close`. Their connections are closed then. */
  readonly closeMs: number;
}

const DEFAULT_HTTP_LIMITS: HttpLimits = {
  connectionsMax: 2_048,
  unansweredMax: 32,
  headerBytesMax: 32_768,
  headersTimeoutMs: 5_000,
  keepAliveMs: 120_000,
  idleTimeoutMs: 30_000,
  checkIntervalMs: 1_000,
  metricsCacheMs: 100,
  closeMs: 1_000,
};

export interface HttpServer {
  /** Bound port, 0 until `listen` has resolved. */
  readonly port: number;
  listen(): Promise<void>;
  /** See `PlainApi.moves`. */
  moves(): (() => void)[];
  close(): Promise<void>;
}

interface Route {
  /** Description in the list of paths; '': not listed. */
  readonly help: string;
  /** Permission that the caller needs. `open`: the route answers every request, also in plain text at a port with TLS. */
  readonly rule: Permission | 'open';
  answer(request: IncomingMessage, asJson: boolean): Promise<Answer>;
}

const METHODS = 'GET, HEAD';
const NO_PLACE = 'this node has reached its limit of connections: retry, or use another node';
const NO_UPGRADE = textAnswer(
  400,
  '/live is a WebSocket: a proxy must pass on the headers Upgrade and Connection\n',
);

/** Creates the HTTP server of a node: dashboard, HTTP API, metrics and probes. */
export function createHttpServer(options: HttpOptions): HttpServer {
  return new NodeHttpServer(options);
}

class NodeHttpServer implements HttpServer {
  readonly #options: HttpOptions;
  readonly #limits: HttpLimits;
  readonly #probes: Probes;
  readonly #access: RequestAccess;
  readonly #browser: BrowserChecks;
  readonly #plainApi: PlainApi;
  readonly #routes: Map<string, Route>;
  readonly #server: Server;
  readonly #limit: PortLimit | undefined;
  readonly #idle: IdleConnections<Socket>;
  readonly #unanswered = new WeakMap<Socket, number>();
  /** Last rendering of the metrics. `atMs` is the time of its completion, Infinity while it is running. */
  #rendered: { readonly text: Promise<Buffer>; atMs: number } | null = null;
  /** Result of the latest readiness probe, kept so that only changes are logged. Null before the first probe. */
  #ready: boolean | null = null;

  constructor(options: HttpOptions) {
    this.#options = options;
    this.#limits = { ...DEFAULT_HTTP_LIMITS, ...options.limits };
    this.#probes = new Probes(options.api, options.clock);
    this.#access = new RequestAccess(options.gate, options.terminator);
    this.#browser = new BrowserChecks(
      options.names ?? { hosts: [], own: '', others: () => [] },
      options.terminator,
      options.isOpen === true,
    );
    this.#idle = new IdleConnections(options.clock);
    this.#routes = new Map<string, Route>([
      [
        '/metrics',
        {
          help: "metrics in Prometheus' text format",
          rule: 'readCluster',
          answer: (request) => this.#metrics(request),
        },
      ],
      ['/livez', this.#probeRoute('whether the process is running', () => this.#probes.live())],
      ['/readyz', this.#probeRoute('whether the node should receive traffic', () => this.#readyz())],
      ['/startupz', this.#probeRoute('whether the node has started', () => this.#probes.started())],
      ['/openapi.json', { help: 'the description of the HTTP API', rule: 'open', answer: openApiAnswer }],
    ]);
    const limits = this.#limits;
    this.#server = createServer(
      {
        maxHeaderSize: limits.headerBytesMax,
        headersTimeout: limits.headersTimeoutMs,
        // Only `PlainApi` reads bodies, and limits their time by their size.
        requestTimeout: 0,
        IncomingMessage: HttpRequest,
        keepAliveTimeout: limits.keepAliveMs,
        connectionsCheckingInterval: limits.checkIntervalMs,
      },
      (request, response) => this.#receive(request, response),
    );
    this.#server.on('checkContinue', (request, response) => this.#receive(request, response));
    if (options.dashboard) this.#addDashboard(options.dashboard);
    this.#server.maxConnections = limits.connectionsMax;
    const transit = options.transit ?? new Transit(options.clock);
    this.#server.on('connection', (socket) => {
      transit.tlsWrites.divide(socket);
      // A body that waits for room then keeps one read in memory instead of two.
      setReadAhead(socket, FREE_BYTES);
      socket.once('close', () => this.#idle.delete(socket));
    });
    options.terminator.attach(this.#server);
    this.#limit = options.limitConnections?.(this.#server, {
      hasProbes: true,
      closeIdle: () => this.#idle.closeOldest((socket) => socket.destroy()),
      countIdle: () => this.#idle.size,
    });
    this.#plainApi = new PlainApi({
      diverts: () => options.api.sickness !== '' || options.api.phase === 'draining',
      access: this.#access,
      transit,
      intake: options.intake ?? defaultIntake(),
      clock: options.clock,
      log: options.log,
      metrics: options.metrics,
      limits: { waitingCallsMax: waitingCallsMax(this.#limit?.ceiling ?? limits.connectionsMax) },
    });
    this.#server.setTimeout(limits.idleTimeoutMs, (socket) => socket.destroy());
  }

  get port(): number {
    const address = this.#server.address();
    return address === null ? 0 : (address as AddressInfo).port;
  }

  async listen(): Promise<void> {
    const { host, port } = this.#options.listen;
    await listen(this.#server, host, port, this.#limit?.sockets);
    this.#server.on('error', (error) => this.#options.log.error('http.listener_failed', { err: error }));
    this.#probes.startPolling();
  }

  moves(): (() => void)[] {
    return this.#plainApi.moves();
  }

  close(): Promise<void> {
    this.#probes.stopPolling();
    this.#plainApi.close();
    // `closeAllConnections` ignores WebSockets.
    this.#options.dashboard?.live.close();
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(this.#limits.closeMs, () =>
        this.#server.closeAllConnections(),
      );
      this.#server.close(() => {
        timer.cancel();
        resolve();
      });
      this.#options.terminator.dropPending();
      this.#server.closeIdleConnections();
    });
  }

  #addDashboard({ live, directory }: NonNullable<HttpOptions['dashboard']>): void {
    const browser = this.#browser;
    const files = new PageFiles(directory);
    const accept = liveSockets({ ...this.#options, live, browser });
    /** If access is enforced, the credential arrives later, in the first message of the WebSocket. */
    const refusal = (request: IncomingMessage, originProblem: string | null): Answer | null => {
      if (this.#access.lacksTls(request)) return TLS_REQUIRED;
      const problem =
        originProblem ?? (this.#options.gate.mode === 'enforce' ? null : browser.hostProblem(request));
      return problem === null ? null : textAnswer(403, `${problem}\n`);
    };
    for (const path of Object.keys(PAGE_FILES)) {
      this.#routes.set(path, {
        help: path === '/' ? 'the dashboard' : '',
        rule: 'open',
        answer: async (request) =>
          refusal(request, null) ?? files.answer(path, request, browser.contentSecurityPolicy(request)),
      });
    }
    this.#routes.set('/live', {
      help: 'the WebSocket of the dashboard',
      rule: 'open',
      answer: async (request) => refusal(request, null) ?? NO_UPGRADE,
    });
    this.#server.on('upgrade', (request, socket, head) => {
      this.#idle.delete(request.socket);
      const answer = normalizeTarget(request) ?? refusal(request, browser.originProblem(request));
      if (answer === null) accept(request, head);
      else refuseUpgrade(request, answer);
      if (socket.writable || socket.destroyed) return;
      // The client may never read the refusal, and neither the idle timeout nor `closeAllConnections` covers this socket.
      const timer = this.#options.clock.setTimer(this.#limits.closeMs, () => socket.destroy());
      socket.once('close', () => timer.cancel());
    });
  }

  #receive(request: IncomingMessage, response: ServerResponse): void {
    const refusal = normalizeTarget(request);
    if (!this.#tryCount(request.socket, response)) request.socket.destroy();
    else if (refusal === null && /^\/v1(\/|$)/.test(pathOf(request)) && !this.#access.lacksTls(request))
      void this.#callApi(request, response);
    else void this.#handle(request, response, refusal);
  }

  async #callApi(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const reject = (code: ErrorCode, message: string): void =>
      sendError(response.setHeader('connection', 'close'), new GearmeshError(code, { message }));
    const { socket } = request;
    if (this.#limit?.isSpare(socket) && !this.#limit.tryPromote(socket))
      return reject('LIMIT_REACHED', NO_PLACE);
    let message = this.#browser.anonymousProblem(request, this.#options.gate.mode);
    if (message !== null && !(await this.#passesAnonymously(request))) message = null;
    message ??= this.#browser.originProblem(request);
    return message === null ? this.#plainApi.handle(request, response) : reject('PERMISSION_DENIED', message);
  }

  /** False if the request proves an identity, or if access control will reject it anyway. */
  async #passesAnonymously(request: IncomingMessage): Promise<boolean> {
    const isEnforced = this.#options.gate.mode === 'enforce';
    if (isEnforced && request.headers.authorization) return false;
    try {
      const caller = await this.#access.caller(request);
      if (caller.describe().principal !== ANONYMOUS) return false;
      await caller.admit('connect');
      return true;
    } catch (error) {
      return !(isEnforced && error instanceof GearmeshError && !error.retryable);
    }
  }

  /**
   * Counts a request until it is answered. Returns false at the limit. Node.js stops reading a connection only when answers pile
   * up, not while requests wait for their authentication.
   */
  #tryCount(socket: Socket, response: ServerResponse): boolean {
    const count = this.#unanswered.get(socket) ?? 0;
    if (count >= this.#limits.unansweredMax && this.#options.gate.mode !== 'off') return false;
    this.#unanswered.set(socket, count + 1);
    this.#idle.delete(socket);
    response.on('finish', () => {
      const left = this.#unanswered.get(socket)! - 1;
      this.#unanswered.set(socket, left);
      if (left === 0 && !socket.destroyed && !this.#limit?.isSpare(socket)) this.#idle.add(socket);
    });
    return true;
  }

  async #handle(request: IncomingMessage, response: ServerResponse, refusal: Answer | null): Promise<void> {
    // No route reads a request body. A client that sends a body gets its answer, and the connection is closed.
    if (hasBody(request)) response.setHeader('connection', 'close');
    response.on('error', () => {}); // The client has disconnected.
    let answer: Answer;
    try {
      answer = refusal ?? (await this.#answer(request));
    } catch (error) {
      this.#options.log.error('http.request_failed', { err: error, path: pathOf(request) });
      answer = textAnswer(500, 'internal error: a defect in Gearmesh; see the log of the node\n');
    }
    if (response.destroyed) return;
    if (this.#access.isExhausted(request)) response.setHeader('connection', 'close');
    response.writeHead(answer.status, {
      'content-type': answer.contentType,
      'content-length': Buffer.byteLength(answer.body),
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      ...answer.headers,
    });
    response.end(request.method === 'HEAD' ? undefined : answer.body);
  }

  async #answer(request: IncomingMessage): Promise<Answer> {
    const [path = '/', query = ''] = (request.url ?? '/').split('?', 2);
    const route = this.#routes.get(path);
    if (route === undefined) return this.#access.lacksTls(request) ? TLS_REQUIRED : this.#notFound();
    const refusal = route.rule === 'open' ? null : await this.#access.refusal(request, route.rule);
    if (refusal !== null) return refusal;
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      return textAnswer(405, `${path} supports only ${METHODS}\n`, { allow: METHODS, connection: 'close' });
    }
    return route.answer(request, wantsJson(request, query));
  }

  /** Every caller gets the result of a probe and the phase. The reason and the names of nodes need `readCluster`. */
  #probeRoute(help: string, probe: () => Verdict | Promise<Verdict>): Route {
    return {
      help,
      rule: 'open',
      answer: async (request, asJson) => {
        const hasDetails =
          this.#rebindingProblem(request) === null && (await this.#access.may(request, 'readCluster'));
        return verdictAnswer(await probe(), hasDetails, asJson);
      },
    };
  }

  /** Only a browser can be led here by a foreign name. Prometheus and the kubelet may use any name. */
  #rebindingProblem(request: IncomingMessage): string | null {
    const hasCredential = this.#options.gate.mode === 'enforce' && request.headers.authorization;
    return isFromBrowser(request) && !hasCredential ? this.#browser.hostProblem(request) : null;
  }

  #notFound(): Answer {
    const lines = [...this.#routes, ['/v1', { help: 'the HTTP API for jobs' }] as const]
      .filter(([, { help }]) => help !== '')
      .map(([path, { help }]) => `  ${path.padEnd(13)} ${help}\n`);
    return textAnswer(404, `not found; available paths:\n${lines.join('')}`);
  }

  async #metrics(request: IncomingMessage): Promise<Answer> {
    const problem = this.#rebindingProblem(request);
    if (problem !== null) return textAnswer(403, `${problem}\n`);
    const { metrics, clock } = this.#options;
    const now = clock.monotonicMs();
    // The cache protects the node from frequent scrapes.
    if (this.#rendered === null || now - this.#rendered.atMs >= this.#limits.metricsCacheMs) {
      const rendered = {
        text: metrics.text().then((text) => Buffer.from(text)),
        atMs: Number.POSITIVE_INFINITY,
      };
      const done = (): void => {
        rendered.atMs = clock.monotonicMs();
      };
      rendered.text.then(done, done);
      this.#rendered = rendered;
    }
    return { status: 200, contentType: metrics.contentType, body: await this.#rendered.text };
  }

  async #readyz(): Promise<Verdict> {
    const verdict = await this.#probes.ready();
    if (this.#ready !== verdict.ok) {
      this.#ready = verdict.ok;
      const fields = { ready: verdict.ok, phase: verdict.phase, reason: verdict.reason };
      if (verdict.ok) this.#options.log.info('node.ready', fields);
      else this.#options.log.warn('node.not_ready', fields);
    }
    return verdict;
  }
}

/** The document is the same in every cluster, so it needs no credential. */
async function openApiAnswer(): Promise<Answer> {
  return { status: 200, contentType: 'application/json', body: await openApiDocument() };
}

/** True for `?format=json`, or if the Accept header names JSON before text. */
function wantsJson(request: IncomingMessage, query: string): boolean {
  const format = new URLSearchParams(query).get('format');
  if (format !== null) return format === 'json';
  const first = (request.headers.accept ?? '')
    .split(',')
    .map((part) => part.split(';', 1)[0]!.trim().toLowerCase())
    .find((type) => type === 'application/json' || type === 'text/plain' || type === 'text/*');
  return first === 'application/json';
}

function verdictAnswer(verdict: Verdict, hasDetails: boolean, asJson: boolean): Answer {
  const { ok, phase } = verdict;
  const status = ok ? 200 : 503;
  if (asJson) {
    const body = `${JSON.stringify(hasDetails ? verdict : { ok, phase })}\n`;
    return { status, contentType: 'application/json', body };
  }
  const result = ok ? 'ok' : 'not ok';
  if (!hasDetails) return textAnswer(status, `${result}\nphase: ${phase}\n`);
  const leader = verdict.leader === undefined ? '' : `leader: ${verdict.leader || 'none'}\n`;
  return textAnswer(
    status,
    `${result}: ${verdict.reason}\nnode: ${verdict.node}\nphase: ${phase}\n${leader}`,
  );
}
