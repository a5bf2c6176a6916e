import type { Deadline, Metadata, StatusObject } from '@grpc/grpc-js';

/** A call as its transport provides it. The calls of grpc-js have these members, and so do `WebSocketCall` and `DirectCall`. */
export interface AnyCall {
  readonly metadata: Metadata;
  /** Size of a complete request, if the transport knows it. */
  readonly requestBytes?: number;
  getDeadline(): Deadline;
  once(event: 'cancelled', fn: () => void): unknown;
}

export interface WritableCall extends AnyCall {
  /** Returns false if the caller should wait for `drain`. */
  write(bytes: Buffer, onWritten: () => void): boolean;
  /** As `write`, without a copy. The parts must not change until `onWritten`. */
  writeParts?(parts: readonly Uint8Array[], onWritten: () => void): boolean;
  on(event: 'drain', fn: () => void): unknown;
  /** Ends the call with OK, after all written messages. */
  end(): unknown;
  /** Ends the call with this status, after all written messages. */
  emit(event: 'error', status: StatusObject): unknown;
}

export interface ReadableCall<Q> extends AnyCall {
  on(event: 'data', fn: (message: Q) => void): unknown;
  /** Only a `WebSocketCall` emits `bytes`, when a part of a message has arrived. */
  on(event: 'end' | 'bytes', fn: () => void): unknown;
  pause(): unknown;
  resume(): unknown;
}

export type DuplexCall<Q> = WritableCall & ReadableCall<Q>;

/** A method with a stream, for a transport on which each call is a stream in both directions. */
export interface StreamMethod {
  decode(bytes: Buffer): unknown;
  serve(call: WritableCall & Pick<ReadableCall<unknown>, 'on'>): void;
}

export interface UnaryCall<Q = unknown> extends AnyCall {
  readonly request: Q;
}

/** A method with one request and one answer, for grpc-js and for `serveDirectly`. */
export interface UnaryMethod<Q = unknown> {
  decode(bytes: Buffer): Q;
  serve(call: UnaryCall<Q>, answer: (error: StatusObject | null, bytes?: Buffer) => void): void;
}
