import { setImmediate } from 'node:timers';
import type { CallProperties } from '@grpc/grpc-js';

/**
 * Defers `cancel` of a call until the current I/O callback has returned. `node:http2` runs promise callbacks while it is closing a
 * stream that the peer has reset. If they cancel another stream of the connection, Node.js 20 writes empty frames until its memory
 * is exhausted, and Node.js 26 aborts.
 */
export function withLateCancel<Q, R>(properties: CallProperties<Q, R>): CallProperties<Q, R> {
  const { call } = properties;
  const { cancel } = call;
  call.cancel = () => void setImmediate(() => cancel.call(call));
  return properties;
}
