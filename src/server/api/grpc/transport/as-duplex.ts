import { type MethodDefinition, type StatusObject, status } from '@grpc/grpc-js';
import type { StreamMethod } from './stream.js';
import type { Begin } from './turns.js';

/** Adapts the handler of a method with a single request or a single answer to a call that is a stream in both directions. */
export function asDuplex(
  {
    requestStream,
    responseStream,
  }: Pick<MethodDefinition<unknown, unknown>, 'requestStream' | 'responseStream'>,
  begin: Begin,
): StreamMethod['serve'] {
  if (!responseStream) {
    return (call) =>
      begin(call, (error: StatusObject | null, bytes: Buffer) => {
        if (error !== null) return call.emit('error', error);
        call.write(bytes, () => {});
        return call.end();
      });
  }
  if (requestStream) return begin;
  return (call) => {
    let hasBegun = false;
    call.on('data', (request) => {
      if (hasBegun) return call.emit('error', SECOND_REQUEST);
      hasBegun = true;
      return begin(Object.assign(call, { request }));
    });
  };
}

const SECOND_REQUEST = {
  code: status.INVALID_ARGUMENT,
  details: 'the method takes one request',
} as StatusObject;
