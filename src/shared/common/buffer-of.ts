/** Returns a new Buffer for the same memory. `Buffer.from(bytes)` would copy it. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
