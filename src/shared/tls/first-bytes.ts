import type { Socket } from 'node:net';

/** A TLS connection begins with a record of the type "handshake". Bytes 3 and 4 contain its length (RFC 8446, 5.1). */
const HANDSHAKE_RECORD = 0x16;
const HEADER_BYTES = 5;
const RECORD_BYTES_MAX = 2 ** 14;
/** Limit for everything that a TLS client sends before the first answer, bytes. */
const BYTES_MAX = 2 * RECORD_BYTES_MAX;

/** 'partial': the first TLS record has begun. 'hello': it is complete. */
export type Opening = 'plain' | 'partial' | 'hello' | 'oversized';

/**
 * Reads the first bytes of a connection, and calls `onChange` whenever their classification changes. Returns a function that
 * pauses the socket and puts the bytes back.
 */
export function readFirstBytes(socket: Socket, onChange: (opening: Opening) => void): () => void {
  let bytes: Buffer = Buffer.alloc(0);
  let last: Opening | null = null;
  const onData = (chunk: Buffer): void => {
    bytes = Buffer.concat([bytes, chunk]);
    const opening = classify(bytes);
    if (opening === last) return;
    last = opening;
    onChange(opening);
  };
  socket.on('data', onData);
  return () => {
    socket.off('data', onData).pause().unshift(bytes);
    bytes = Buffer.alloc(0);
  };
}

function classify(bytes: Buffer): Opening {
  if (bytes[0] !== HANDSHAKE_RECORD) return 'plain';
  if (bytes.length < HEADER_BYTES) return 'partial';
  const length = bytes.readUInt16BE(3);
  if (length > RECORD_BYTES_MAX || bytes.length > BYTES_MAX) return 'oversized';
  return bytes.length < HEADER_BYTES + length ? 'partial' : 'hello';
}
