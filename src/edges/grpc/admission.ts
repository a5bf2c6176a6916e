import type { IncomingHttpHeaders, ServerHttp2Session } from 'node:http2';
import {
  type Metadata,
  type ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from '@grpc/grpc-js';
import type { Permission } from '../../access/permissions.js';
import type { Authenticator, Caller } from '../../access/types.js';
import type { Deps } from './deps.js';
import { reportCallError } from './errors.js';
import type { MethodPermissions } from './method-permissions.js';

/** Key of the caller among the opaque values of a call's metadata. These values are local: no header can set them. */
const CALLER_KEY = 'caller';

/** Connection and credential of a call. */
interface Origin {
  readonly session: ServerHttp2Session;
  readonly authenticator: Authenticator;
  readonly authorization: string | undefined;
}

/** Identifies the caller of each call and checks the permission of the method, before grpc-js reads the request. */
export class Admission {
  readonly #deps: Deps;
  readonly #permissions: MethodPermissions;
  /** Set only during the event `stream` of a connection. grpc-js runs its interceptors within this event. */
  #arriving: Origin | null = null;

  constructor(deps: Deps, permissions: MethodPermissions) {
    this.#deps = deps;
    this.#permissions = permissions;
  }

  /** Registers a new connection. */
  watch(session: ServerHttp2Session, authenticator: Authenticator): void {
    session.prependListener('stream', (_stream: unknown, headers: IncomingHttpHeaders) => {
      const { authorization } = headers;
      // grpc-js must not get the secret: it prints headers with non-ASCII characters, and all headers while it traces.
      if (authorization !== undefined) headers.authorization = undefined;
      this.#arriving = { session, authenticator, authorization };
    });
    session.on('stream', () => {
      this.#arriving = null;
    });
  }

  /** Delays the start of a call until it is admitted. The request of a rejected call is discarded without being decoded. */
  readonly intercept: ServerInterceptor = ({ path }, call) => {
    const permission = this.#permissions.get(path);
    if (permission === 'open') return call as ServerInterceptingCall;
    const origin = this.#arriving;
    const start = call.start.bind(call);
    call.start = (listener) => {
      const begin = (caller: Caller): void =>
        start({
          ...listener,
          onReceiveMetadata(metadata) {
            metadata.setOpaque(CALLER_KEY, caller);
            listener.onReceiveMetadata(metadata);
          },
        });
      try {
        if (permission === undefined) throw new Error(`${path} has no permission`);
        if (origin === null)
          throw new Error('unsupported version of @grpc/grpc-js: the connection of a call is unknown');
        const caller = admit(identify(origin), permission);
        if (caller instanceof Promise)
          caller.then(begin).catch((error: unknown) => this.#reject(path, call, origin, error));
        else begin(caller);
      } catch (error) {
        this.#reject(path, call, origin, error);
      }
    };
    return call as ServerInterceptingCall;
  };

  #reject(path: string, call: ServerInterceptingCallInterface, origin: Origin | null, error: unknown): void {
    const method = path.slice(1);
    const callStatus = reportCallError(this.#deps, method, error);
    this.#deps.metrics?.rpc(method, status[callStatus.code]);
    call.sendStatus(callStatus);
    // The connection accepts no further calls, but still delivers this status.
    if (origin?.authenticator.isExhausted) origin.session.close();
  }
}

function identify({ authenticator, authorization }: Origin): Caller | Promise<Caller> {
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
