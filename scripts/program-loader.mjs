// Part of gearmesh.mjs that loads program.mjs. The default export of that file is a function that returns the exports of the program.
//
// A command spends half of its time in the parser. The build of a checkout therefore writes program.cache with the bytecode of
// that function. The package and the image have no such file, because it fits only one build of Node.js.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';

/** Beginning of program.mjs. The rest is an expression. */
export const EXPORT = 'export default ';

/** Returns the beginning of a cache for this source, whose last line is its digest. V8 itself compares only the length. */
export function cacheKey(source) {
  return Buffer.from(
    `${process.version} ${process.platform} ${process.arch}${source.slice(source.lastIndexOf('\n'))}`,
  );
}

export function compile(url, source, cachedData) {
  return new Script(source.slice(EXPORT.length), { filename: url.href, cachedData });
}

export function exportsOf(url, program) {
  const path = fileURLToPath(url);
  return program(createRequire(url), path, dirname(path), url.href);
}

/** Returns the function of the program, or null without a usable cache. */
function fromCache(url) {
  let cache;
  try {
    cache = readFileSync(new URL('program.cache', url));
  } catch {
    return null;
  }
  const source = readFileSync(url, 'latin1');
  const key = cacheKey(source);
  if (!key.equals(cache.subarray(0, key.length))) return null;
  return compile(url, source, cache.subarray(key.length)).runInThisContext();
}

async function load() {
  const url = new URL('program.mjs', import.meta.url);
  return exportsOf(url, fromCache(url) ?? (await import(url.href)).default);
}

export const main = async (entry) => (await (await load()).cli()).main(entry);
export const runAgentProcess = async () => (await (await load()).agent()).runAgentProcess();
