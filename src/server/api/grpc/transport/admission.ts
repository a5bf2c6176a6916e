import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import {
  Metadata,
  type ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from '@grpc/grpc-js';
import type { Permission } from '../../../../cluster/node/contract/permissions.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { Authenticator, Caller, Gate } from '../../../access/types.js';
import type { Deps } from '../../common/deps.js';
import { type CallStatus, reportCallError } from '../../common/errors.js';
import { type BlobUse, blobUseOf } from '../../common/whole-content.js';
import type { MethodPermissions } from '../method-permissions.js';
import { claimStatusOf, countAbandoned, LINK_KEY, Link } from './link.js';
import { limitRequest } from './open-requests.js';
import { RequestMeter } from './request-meter.js';

/** Key of the caller among the opaque values of a call's metadata. These values are local: no header can set them. */
const CALLER_KEY = 'caller';

type CallListener = Parameters<ServerInterceptingCallInterface['start']>[0];

interface Credential {
  readonly authenticator: Authenticator;
  readonly authorization: string | undefined;
}

/** Connection and credential of a call. */
interface Origin extends Credential {
  readonly blobUse: BlobUse;
  readonly session: ServerHttp2Session;
  readonly socket: Socket;
  readonly stream: ServerHttp2Stream;
  /** Running calls of open methods on the connection. */
  readonly openCalls: { count: number };
  /** Returns or throws the result of `admitEarly`. A second check would count and log the call twice. Null: there was none. */
  decided: (() => Caller | Promise<Caller>) | null;
}

/** A call that is admitted before grpc-js knows it. */
export interface EarlyAdmission {
  readonly metadata: Metadata;
  readonly session: ServerHttp2Session;
  /** Lets `serve` pass the call to grpc-js after all. */
  handOver(serve: () => void): void;
}

export interface AdmissionParts {
  readonly deps: Deps;
  readonly gate: Gate;
  readonly permissions: MethodPermissions;
  /** Called when the caller has the permission of the method, before the call starts. */
  readonly onAdmitted: (stream: ServerHttp2Stream, path: string) => void;
}

/** Identifies the caller of each call and checks the permission of the method, before grpc-js reads the request. */
export class Admission {
  readonly #deps: Deps;
  readonly #gate: Gate;
  readonly #permissions: MethodPermissions;
  readonly #onAdmitted: AdmissionParts['onAdmitted'];
  /** Set only during the event `stream` of a connection. grpc-js runs its interceptors within this event. */
  #arriving: Origin | null = null;

  constructor({ deps, gate, permissions, onAdmitted }: AdmissionParts) {
    this.#deps = deps;
    this.#gate = gate;
    this.#permissions = permissions;
    this.#onAdmitted = onAdmitted;
  }

  /** Registers a new connection. */
  watch(session: ServerHttp2Session, socket: Socket, authenticator: Authenticator): void {
    const openCalls = { count: 0 };
    session.prependListener('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      const { authorization } = headers;
      // grpc-js must not get the secret: it prints headers with non-ASCII characters, and all headers while it traces.
      if (authorization !== undefined) headers.authorization = undefined;
      this.#arriving = {
        session,
        socket,
        stream,
        openCalls,
        authenticator,
        authorization,
        blobUse: blobUseOf(headers),
        decided: null,
      };
    });
    session.on('stream', () => {
      this.#arriving = null;
    });
  }

  /** Delays the start of a call until it is admitted. The request of a rejected call is discarded without being decoded. */
  readonly intercept: ServerInterceptor = ({ path, requestStream }, call) => {
    const permission = this.#permissions.get(path);
    const origin = this.#arriving;
    const start = call.start.bind(call);
    call.start = (given) => {
      try {
        if (permission === undefined) throw new Error(`${path} has no permission`);
        if (origin === null)
          throw new Error('unsupported version of @grpc/grpc-js: the connection of a call is unknown');
        const link = new Link(this.#deps.transit, permission, origin.socket, origin.stream, origin.blobUse);
        Reflect.set(call, LINK_KEY, link);
        origin.stream.once('close', () =>
          countAbandoned(this.#deps, link, path.slice(1), Number(call.getDeadline())),
        );
        const listener = requestStream ? given : whileOpen(given, origin.stream);
        if (permission === 'open') {
          this.#admitOpen(origin);
          this.#onAdmitted(origin.stream, path);
          limitRequest(call, origin.stream, this.#deps.limits.openMessageBytesMax);
          start(linked(listener, null, link));
          return;
        }
        const begin = (caller: Caller): void => {
          const { closed, destroyed, headersSent } = origin.stream;
          // grpc-js discards the request of a call that has ended, and calls no listener that could return its room.
          if (closed || destroyed || headersSent) {
            start(listener);
            return;
          }
          this.#onAdmitted(origin.stream, path);
          const { clock, limits } = this.#deps;
          const reject = (error: unknown): void => this.#reject(path, call, origin, error);
          const meter = new RequestMeter({ clock, limits, link, call, isStream: requestStream, reject });
          start(linked(listener, caller, link, meter));
        };
        const caller = origin.decided?.() ?? admit(identify(origin), permission);
        if (caller instanceof Promise)
          caller.then(begin).catch((error: unknown) => this.#reject(path, call, origin, error));
        else begin(caller);
      } catch (error) {
        this.#reject(path, call, origin, error);
      }
    };
    return call as ServerInterceptingCall;
  };

  /** Admits the arriving call of a method that needs a permission. Null if it is rejected or has to wait: grpc-js must get it at once. */
  admitEarly(path: string): EarlyAdmission | null {
    const origin = this.#arriving!;
    const permission = this.#permissions.get(path) as Permission;
    let caller: Caller | Promise<Caller>;
    try {
      caller = admit(identify(origin), permission);
    } catch (error) {
      origin.decided = () => {
        throw error;
      };
      return null;
    }
    origin.decided = () => caller;
    if (caller instanceof Promise) return null;
    const { session, socket, stream, blobUse } = origin;
    return {
      metadata: callerMetadata(caller, new Link(this.#deps.transit, permission, socket, stream, blobUse)),
      session,
      handOver: (serve) => {
        this.#arriving = origin;
        serve();
        this.#arriving = null;
      },
    };
  }

  /** Admits a call that has a connection to itself. Resolves with its metadata, or with its status if it is rejected. */
  async admitSocket(path: string, socket: Socket, credential: Credential): Promise<Metadata | CallStatus> {
    try {
      const permission = this.#permissions.get(path) as Permission;
      const caller = await admit(identify(credential), permission);
      return callerMetadata(caller, new Link(this.#deps.transit, permission, socket));
    } catch (error) {
      return this.#countRejection(path, error);
    }
  }

  /** Counts a call of an open method. Throws if its connection has too many. */
  #admitOpen({ stream, openCalls }: Origin): void {
    const max = this.#deps.limits.openCallsPerConnectionMax;
    if (openCalls.count >= max && this.#gate.mode === 'enforce') {
      throw new GearmeshError('LIMIT_REACHED', {
        message: `a connection may have at most ${max} health calls at a time; end one or use another connection`,
        metadata: { limit: 'openCallsPerConnectionMax', value: String(max) },
      });
    }
    openCalls.count++;
    stream.once('close', () => openCalls.count--);
    stream.once('finish', () => {
      if (!stream.readableEnded) this.#closeSoon(stream);
    });
  }

  /**
   * Closes the stream of a call that has its status. grpc-js only discards the request until the client ends it. The delay lets
   * clients read the status before their writes fail.
   */
  #closeSoon(stream: ServerHttp2Stream): void {
    if (stream.destroyed) return;
    const timer = this.#deps.clock.setTimer(this.#deps.limits.rejectedCallMs, () => stream.close());
    stream.once('close', () => timer.cancel());
  }

  #countRejection(path: string, error: unknown, isFirstStatus = true): CallStatus {
    const method = path.slice(1);
    const callStatus = reportCallError(this.#deps, method, error);
    if (isFirstStatus) this.#deps.metrics?.rpc(method, status[callStatus.code]);
    return callStatus;
  }

  #reject(path: string, call: ServerInterceptingCallInterface, origin: Origin | null, error: unknown): void {
    call.sendStatus(this.#countRejection(path, error, claimStatusOf(call)));
    if (origin === null) return;
    this.#closeSoon(origin.stream);
    // The connection accepts no further calls. It still delivers this status, and running calls continue.
    if (origin.authenticator.isExhausted) origin.session.close();
  }
}

/** The metadata of an admitted call that grpc-js does not know. */
export function callerMetadata(caller: Caller, link: Link): Metadata {
  return withCaller(new Metadata(), caller, link);
}

function withCaller(metadata: Metadata, caller: Caller | null, link: Link): Metadata {
  if (caller !== null) metadata.setOpaque(CALLER_KEY, caller);
  metadata.setOpaque(LINK_KEY, link);
  return metadata;
}

/**
 * Node.js also reports the end of a request whose call has ended. grpc-js would then start a handler that it never cancels, or count a
 * request that has not arrived as UNIMPLEMENTED.
 */
function whileOpen(listener: CallListener, stream: ServerHttp2Stream): CallListener {
  return {
    ...listener,
    onReceiveHalfClose() {
      if (!stream.headersSent && !stream.closed && !stream.destroyed) listener.onReceiveHalfClose();
    },
  };
}

function linked(
  listener: CallListener,
  caller: Caller | null,
  link: Link,
  meter?: RequestMeter,
): CallListener {
  return {
    ...listener,
    onReceiveMetadata: (metadata) => listener.onReceiveMetadata(withCaller(metadata, caller, link)),
    onReceiveMessage(message) {
      meter?.received();
      listener.onReceiveMessage(message);
    },
    onCancel() {
      meter?.end();
      listener.onCancel();
    },
  };
}

function identify({ authenticator, authorization }: Credential): Caller | Promise<Caller> {
  return authorization === undefined ? authenticator.caller() : authenticator.caller(authorization);
}

/** Returns a promise only if the gate has to wait. */
function admit(caller: Caller | Promise<Caller>, permission: Permission): Caller | Promise<Caller> {
  if (caller instanceof Promise) return caller.then((identified) => admit(identified, permission));
  const admitted = caller.admit(permission);
  return admitted instanceof Promise ? admitted.then(() => caller) : caller;
}

/**
 * Returns a function that provides the dependencies of an admitted call: `shared`, with the `api` of the caller. The function
 * throws for a call that was not admitted.
 */
export function depsOfCallers(shared: Deps): (metadata: Metadata) => Deps {
  const cache = new WeakMap<Caller, Deps>();
  return (metadata) => {
    const caller = metadata.getOpaque(CALLER_KEY) as Caller | undefined;
    if (caller === undefined) throw new Error('the call was not admitted');
    let deps = cache.get(caller);
    if (deps === undefined) {
      deps = { ...shared, api: caller.api, caller };
      cache.set(caller, deps);
    }
    return deps;
  };
}
