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

/**
 * Lets V8 inline about a sixth of the usual amount of code. A new node otherwise spends up to half of its CPU time on compilation
 * during its first seconds under load. The compiled code is as fast as before.
 */
export function limitInlining(): void {
  setFlagsFromString('--max-inlined-bytecode-size=100');
  setFlagsFromString('--max-inlined-bytecode-size-cumulative=150');
}
