import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { Budget } from '../../../../shared/base/budget.js';
import { type CallKind, type Intake, kindOf } from '../../../../shared/base/intake/intake.js';
import { senderOn } from '../../../../shared/base/intake/lane.js';
import type { Log } from '../../../../shared/base/log.js';
import type { Clock } from '../../../../shared/base/time/clock.js';
import { FREE_BYTES } from '../../../../shared/base/transit/holder.js';
import type { Transit } from '../../../../shared/base/transit/transit.js';
import type { Caller } from '../../../access/types.js';
import { invalid } from '../../common/checks/validate.js';
import { overloadedError } from '../../common/overloaded.js';
import type { RequestAccess } from '../request-access.js';
import { codingRefusal } from './codings.js';
import { requireNoBody } from './content.js';
import { Exchange } from './exchange.js';
import { DEFAULT_PLAIN_LIMITS, type PlainLimits } from './limits.js';
import { Options, percentDecode } from './options.js';
import { errorReply, type Reply } from './responses.js';
import { ROUTES, type Route } from './routes.js';

export interface PlainMetrics {
  /** Counts a finished call. `path` has placeholders, for example `/v1/jobs/ID`. */
  httpCall?(path: string, status: number): void;
}

interface PlainApiParts {
  readonly access: Pick<RequestAccess, 'caller' | 'isExhausted'>;
  /** True if clients should open a new connection, which a load balancer can send to another node. */
  readonly diverts?: () => boolean;
  readonly clock: Clock;
  readonly transit: Transit;
  readonly intake: Intake;
  readonly log: Log;
  readonly metrics?: PlainMetrics;
  readonly limits?: Partial<PlainLimits>;
}

interface Connection {
  readonly exchanges: Set<Exchange>;
  /** Idle timeout of the server. It is suspended during calls, which may wait for longer and have their own time limits. */
  readonly idleMs: number;
  /** True if the next answer closes the connection. */
  isRetired: boolean;
}

/** Status with which a call is counted if its answer was not sent completely. */
const NOT_DELIVERED = 499;

function methodsOf({ method }: Route): string[] {
  return method === 'GET' ? ['GET', 'HEAD'] : [method];
}

/** Answers the requests under `/v1`. The server has already checked TLS, `Origin` and `Host`. */
export class PlainApi {
  readonly #parts: PlainApiParts;
  readonly #limits: PlainLimits;
  readonly #waitingCalls: Budget;
  readonly #connections = new Map<Socket, Connection>();
  #isClosed = false;

  constructor(parts: PlainApiParts) {
    this.#parts = parts;
    this.#limits = { ...DEFAULT_PLAIN_LIMITS, ...parts.limits };
    this.#waitingCalls = new Budget(this.#limits.waitingCallsMax);
  }

  /** Writes the whole response, including `100 Continue`. Never rejects. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { access, clock, metrics } = this.#parts;
    const { socket } = request;
    if (socket.destroyed) return;
    const connection = this.#connectionOf(socket);
    const { exchanges, idleMs } = connection;
    if (exchanges.size >= this.#limits.callsPerConnectionMax) {
      socket.destroy();
      return;
    }
    const exchange = new Exchange(request, response, clock, this.#limits, this.#parts.transit);
    exchanges.add(exchange);
    socket.setTimeout(0);
    const [path = '', ...query] = request.url!.split('?');
    const isOnPath = ({ pattern }: Route): boolean => pattern.test(path);
    const route =
      ROUTES.find((one) => isOnPath(one) && methodsOf(one).includes(request.method!)) ??
      ROUTES.find(isOnPath);
    const send = (reply: Reply): Promise<void> => {
      if (this.#isClosed || connection.isRetired || this.#parts.diverts?.() || access.isExhausted(request))
        response.setHeader('Connection', 'close');
      return exchange.send(reply);
    };
    let status = NOT_DELIVERED;
    try {
      const reply = await this.#answer(exchange, route, path, query.join('?')).catch((error: unknown) => {
        if (response.headersSent) throw error;
        this.#logDefect(error, route);
        return errorReply(request, error, exchange.submittedId);
      });
      if (reply === null || !socket.destroyed) status = reply?.status ?? response.statusCode;
      if (reply !== null) await send(reply);
    } catch (error) {
      // The client recognises the failure by a body that is shorter than its Content-Length.
      this.#logDefect(error, route);
      socket.destroy();
    }
    for (const cleanUp of exchange.cleanUps) cleanUp();
    exchanges.delete(exchange);
    if (exchanges.size === 0) socket.setTimeout(idleMs);
    metrics?.httpCall?.(route?.path ?? '(unknown)', status);
  }

  /**
   * Returns a function for each connection, which closes it with its next answer. An idle connection stays open until then: a proxy
   * answers 502 if the node closes a connection at the moment of a request.
   */
  moves(): (() => void)[] {
    return [...this.#connections.values()].map((connection) => () => {
      connection.isRetired = true;
    });
  }

  /** Ends the waits of all calls, so that they are answered before the server closes their connections. */
  close(): void {
    this.#isClosed = true;
    for (const { exchanges } of this.#connections.values()) {
      for (const exchange of exchanges) exchange.abort(new GearmeshError('SHUTTING_DOWN'));
    }
  }

  #connectionOf(socket: Socket): Connection {
    const known = this.#connections.get(socket);
    if (known !== undefined) return known;
    const connection: Connection = { exchanges: new Set(), idleMs: socket.timeout ?? 0, isRetired: false };
    this.#connections.set(socket, connection);
    socket.once('close', () => {
      this.#connections.delete(socket);
      for (const exchange of connection.exchanges) exchange.abort(new GearmeshError('CANCELLED'));
    });
    return connection;
  }

  async #answer(
    exchange: Exchange,
    route: Route | undefined,
    path: string,
    query: string,
  ): Promise<Reply | null> {
    const { request } = exchange;
    if (this.#isClosed) throw new GearmeshError('SHUTTING_DOWN');
    if (route === undefined) {
      const calls = ROUTES.map((one) => `${one.method} ${one.path}`).join(', ');
      throw new GearmeshError('NOT_FOUND', { message: `no call has this path; the calls are ${calls}` });
    }
    if (!methodsOf(route).includes(request.method!)) {
      const allowed = ROUTES.filter((one) => one.path === route.path);
      const expected = allowed.map(({ method }) => method).join(' or ');
      const { headers, body } = errorReply(request, invalid('method', `must be ${expected}`));
      return { status: 405, headers: { ...headers, Allow: allowed.flatMap(methodsOf).join(', ') }, body };
    }
    const refusal = exchange.bodySize === 0 ? null : codingRefusal(request);
    if (refusal !== null) return refusal;
    const caller = await this.#parts.access.caller(request);
    const kind = kindOf(route.permission);
    if (kind !== null && !this.#parts.intake.admits(kind)) await this.#awaitTurn(kind, exchange, caller);
    const options = new Options(query, route.options);
    const namespace = options.namespace('namespace', options.read('namespace') ?? '');
    const target = percentDecode('path', route.pattern.exec(path)![1] ?? '');
    const scope = route.path.includes('FUNCTION')
      ? { namespace, fn: options.name('function', target) }
      : undefined;
    if (route.path.includes('ID')) options.jobId('id', target);
    if (route.path.includes('GROUP')) options.name('group', target);
    options.throwIfInvalid();
    // This check refuses a call before its body is read. `caller.api` checks again, and counts the call in the mode `count`.
    if (!caller.may(route.permission, scope)) await caller.admit(route.permission, scope);
    if (!route.takesBody) await requireNoBody(exchange);
    const isWorker = route.permission === 'work';
    exchange.user = { name: `${isWorker ? 'workers' : 'callers'} of ${namespace}`, isWorker };
    return route.handler({
      waitingCalls: this.#waitingCalls,
      exchange,
      api: caller.api,
      options,
      namespace,
      target,
    });
  }

  /** Rejects if the intake is full, or if the client leaves or the server closes before. */
  #awaitTurn(kind: CallKind, { request, signal, bodySize }: Exchange, caller: Caller): Promise<void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const sender = senderOn(request.socket, caller);
      if (this.#parts.intake.rejects(kind, sender)) throw overloadedError();
      const headBytes = request.rawHeaders.reduce((sum, text) => sum + text.length, request.url!.length);
      // The connection reads ahead into a body that waits.
      const leave = this.#parts.intake.wait(
        kind,
        sender,
        resolve,
        headBytes + (bodySize === 0 ? 0 : FREE_BYTES),
      );
      signal.addEventListener('abort', () => leave() && reject(signal.reason));
    });
  }

  #logDefect(error: unknown, route: Route | undefined): void {
    if (error instanceof GearmeshError && error.code !== 'INTERNAL') return;
    this.#parts.log.error('http.request_failed', { err: error, path: route?.path });
  }
}
