import type { ServerHttp2Stream } from 'node:http2';
import { type ServerInterceptingCallInterface, status } from '@grpc/grpc-js';
import { PREFIX_BYTES } from './request-meter.js';

/**
 * Limits the request of a method that needs no credential and has a single request message. grpc-js has only one limit for all
 * methods. Must precede the start of the call.
 */
export function limitRequest(
  call: ServerInterceptingCallInterface,
  stream: ServerHttp2Stream,
  bytesMax: number,
): void {
  // Limits the size after decompression. There is no public API for it.
  Reflect.set(call, 'maxReceiveMessageSize', bytesMax);
  const prefix = Buffer.alloc(PREFIX_BYTES);
  let bytes = 0;
  // Runs before the listener of grpc-js, which discards the data of a call that has a status.
  stream.prependListener('data', (data: Buffer) => {
    if (stream.headersSent) return;
    if (bytes < PREFIX_BYTES) data.copy(prefix, bytes);
    bytes += data.length;
    if (bytes > PREFIX_BYTES + bytesMax) {
      const details = `a request of this method may have at most ${bytesMax} bytes`;
      call.sendStatus({ code: status.RESOURCE_EXHAUSTED, details });
    } else if (bytes > PREFIX_BYTES + prefix.readUInt32BE(1)) {
      // grpc-js sends the same code, but first starts a decompressor for each message in `data`.
      call.sendStatus({ code: status.UNIMPLEMENTED, details: 'this method takes only one request message' });
    }
  });
}
