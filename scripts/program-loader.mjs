// Part of gearmesh.mjs that loads program.mjs.
//
// Without cached bytecode, a command spends half of its time in the parser. Bytecode fits only one build of Node.js. So the build of
// a checkout writes program.cache, and an installed command writes a cache for its user.
import { readFileSync } from 'node:fs';
import { ifPossible } from '../src/tools/agent/launcher/tools.js';
import { UserCache } from '../src/tools/cli/user-cache.js';
import { bytecodeIn, cacheOf, compile, exportsOf } from './program-format.mjs';

const url = new URL('program.mjs', import.meta.url);

/** Returns the function of the program, or null if no cache can be read or written. */
function withCache(mayUseHome) {
  if (process.env.NODE_DISABLE_COMPILE_CACHE) return null;
  const built = ifPossible(() => readFileSync(new URL('program.cache', url)));
  const source = built && readFileSync(url, 'utf8');
  const bytecode = built && bytecodeIn(built, source);
  if (bytecode) return compile(url, source, bytecode).runInThisContext();
  // V8 rejects bytecode that was compiled with other flags.
  const subject = [url, process.version, ...process.execArgv, process.env.NODE_OPTIONS].join('\0');
  const cache = mayUseHome ? UserCache.open(subject, process.env) : null;
  return cache && withUserCache(cache, source ?? readFileSync(url, 'utf8'));
}

function withUserCache(cache, source) {
  const bytecode = bytecodeIn(cache.read(), source);
  const script = compile(url, source, bytecode);
  // At the exit, the bytecode also has the functions that the command has used.
  if (bytecode === undefined || script.cachedDataRejected)
    process.once('exit', () => cache.write(() => cacheOf(source, script)));
  return script.runInThisContext();
}

async function load(mayUseHome) {
  return exportsOf(url, withCache(mayUseHome) ?? (await import(url.href)).default);
}

// Nodes and agents start rarely, and write only to the folders that they are given.
const isService = ['server', 'agent'].includes(process.argv[2]);

export const main = async (entry) => (await (await load(!isService)).cli()).main(entry);
export const runAgentProcess = async () => (await (await load(false)).agent()).runAgentProcess();
