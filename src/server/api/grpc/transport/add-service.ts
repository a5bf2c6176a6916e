import type {
  MethodDefinition,
  Server,
  ServiceDefinition,
  UntypedHandleCall,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { JobServiceService } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { isSharedService } from '../../../../shared/common/shared-calls.js';
import type { Deps } from '../../common/deps.js';
import type { MethodPermissions } from '../method-permissions.js';
import { depsOfCallers } from './admission.js';
import { asDuplex } from './as-duplex.js';
import {
  type ClientStreamHandler,
  type DuplexHandler,
  MalformedMessage,
  type ServedMethod,
  type StreamHandler,
  serveClientStream,
  serveDuplex,
  serveStream,
  serveUnary,
  type UnaryHandler,
} from './call.js';
import type { StreamMethod, UnaryMethod } from './stream.js';
import type { StreamLimits } from './stream-limits.js';
import { type Begin, inTurns } from './turns.js';

interface Shape<Q, A> {
  readonly requestDeserialize: (bytes: Buffer) => Q;
  readonly responseSerialize: (answer: A) => Buffer;
}

type HandlerFor<D> = D extends { requestStream: false; responseStream: false } & Shape<infer Q, infer A>
  ? UnaryHandler<Q, A>
  : D extends { requestStream: false; responseStream: true } & Shape<infer Q, infer A>
    ? StreamHandler<Q, A>
    : D extends { requestStream: true; responseStream: true } & Shape<infer Q, infer A>
      ? DuplexHandler<Q, A>
      : D extends { requestStream: true; responseStream: false } & Shape<infer Q, infer A>
        ? ClientStreamHandler<Q, A>
        : never;

/** Handlers of a service by method. A missing method is a type error. */
export type Handlers<S> = { readonly [name in keyof S]: HandlerFor<S[name]> };

type AnyMethod = MethodDefinition<unknown, unknown>;

export interface ServiceHost {
  readonly server: Server;
  readonly deps: Deps;
  readonly permissions: MethodPermissions;
  readonly streamLimits: StreamLimits;
  /** Gets the methods with a stream, by path. */
  readonly methods: Map<string, StreamMethod>;
  /** Gets the unary methods, by path. */
  readonly unaryMethods: Map<string, UnaryMethod>;
  /** Gets the methods that `ShareCalls` carries, by path. */
  readonly sharedMethods: Map<string, UnaryMethod>;
}

/**
 * Adds a service to the server. Answers are encoded before grpc-js gets them. A request that cannot be decoded is passed on as
 * `MalformedMessage`, so that the client gets INVALID_FIELD with details instead of a generic error of grpc-js. Throws if a
 * method has no permission.
 */
export function addService<S extends object>(
  { server, deps, permissions, streamLimits, methods, unaryMethods, sharedMethods }: ServiceHost,
  service: S,
  handlers: Handlers<S>,
): void {
  const definition: Record<string, AnyMethod> = {};
  const implementation: Record<string, UntypedHandleCall> = {};
  const depsOfCaller = depsOfCallers(deps);
  for (const [name, method] of Object.entries(service) as [keyof S & string, AnyMethod][]) {
    const decode = decodeOrMalformed(method);
    definition[name] = {
      ...method,
      requestDeserialize: decode,
      responseSerialize: (bytes) => bytes as Buffer,
    };
    const permission = permissions.get(method.path);
    if (permission === undefined) throw new Error(`${method.path} is missing in method-permissions.ts`);
    const served: ServedMethod<unknown> = {
      method: method.path.slice(1),
      encode: method.responseSerialize,
      permission,
      depsOf: permission === 'open' ? () => deps : depsOfCaller,
    };
    const begin = serve(served, method, handlers[name]);
    implementation[name] = method.requestStream ? begin : inTurns(served, streamLimits, begin as Begin);
    if (isShared(method))
      sharedMethods.set(method.path, { decode, serve: implementation[name] as UnaryMethod['serve'] });
    if (method.requestStream || method.responseStream)
      methods.set(method.path, { decode, serve: asDuplex(method, implementation[name] as Begin) });
    else unaryMethods.set(method.path, { decode, serve: implementation[name] as UnaryMethod['serve'] });
  }
  server.addService(definition as ServiceDefinition, implementation as UntypedServiceImplementation);
}

function isShared({ path, requestStream, responseStream }: AnyMethod): boolean {
  return (
    isSharedService(path) && !requestStream && (!responseStream || path === JobServiceService.watchJob.path)
  );
}

function decodeOrMalformed(method: AnyMethod): (bytes: Buffer) => unknown {
  return (bytes) => {
    try {
      return method.requestDeserialize(bytes);
    } catch (error) {
      return new MalformedMessage(error instanceof Error ? error.message : String(error));
    }
  };
}

function serve(served: ServedMethod<unknown>, method: AnyMethod, handler: unknown): UntypedHandleCall {
  if (method.requestStream && !method.responseStream) {
    const take = handler as ClientStreamHandler<unknown, unknown>;
    return serveClientStream(served, take) as UntypedHandleCall;
  }
  if (method.requestStream) {
    return serveDuplex(served, handler as DuplexHandler<unknown, unknown>) as UntypedHandleCall;
  }
  if (method.responseStream) {
    return serveStream(served, handler as StreamHandler<unknown, unknown>) as UntypedHandleCall;
  }
  return serveUnary(served, handler as UnaryHandler<unknown, unknown>) as UntypedHandleCall;
}
