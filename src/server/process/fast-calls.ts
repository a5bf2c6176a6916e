import { setFlagsFromString } from 'node:v8';

/**
 * Switches off the "fast API calls" of V8, by which optimised code calls functions of Node.js directly. Call it before the node
 * starts.
 *
 * Node.js 26.15 can abort in such a call of `zlib.crc32`, which a node uses for every write. The message is "Lazy deopt after a
 * fast API call with return value is unsupported". The abort has not been observed with Node.js 20.
 */
export function disableFastApiCalls(): void {
  if (Number.parseInt(process.versions.node, 10) > 20) setFlagsFromString('--no-turbo-fast-api-calls');
}
