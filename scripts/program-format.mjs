// Formats of program.mjs and of its cached bytecode. The default export of that file is a function that returns the exports of the program.
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';

/** Beginning of program.mjs. The rest is an expression. */
export const EXPORT = 'export default ';

/** Returns the beginning of a cache for this source, whose last line is its digest. V8 itself compares only the length. */
function keyOf(source) {
  return Buffer.from(
    `${process.version} ${process.platform} ${process.arch}${source.slice(source.lastIndexOf('\n'))}`,
  );
}

/** Returns the bytecode of the functions that have run so far, as the content of a cache. */
export function cacheOf(source, script) {
  return Buffer.concat([keyOf(source), script.createCachedData()]);
}

/** Returns undefined if the cache is for another program or another Node.js. */
export function bytecodeIn(cache, source) {
  const key = keyOf(source);
  return cache?.subarray(0, key.length).equals(key) ? cache.subarray(key.length) : undefined;
}

export function compile(url, source, cachedData) {
  return new Script(source.slice(EXPORT.length), { filename: url.href, cachedData });
}

export function exportsOf(url, program) {
  const path = fileURLToPath(url);
  return program(createRequire(url), path, dirname(path), url.href);
}
