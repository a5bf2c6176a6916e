// Loaded into each process of Node.js by `run`: our code sees macOS.
const fs = require('node:fs');

/** Callers that need the real platform: Node.js and packages choose native code by it, and Linux ignores the lock flag of macOS. */
const NEEDS_LINUX = /node:|node_modules.(?!prom-client)|lockPath/;

Object.defineProperty(process, 'platform', {
  configurable: true,
  get: function platform() {
    const { prepareStackTrace, stackTraceLimit } = Error;
    Object.assign(Error, { prepareStackTrace: (_, [site]) => String(site), stackTraceLimit: 1 });
    const caller = {};
    Error.captureStackTrace(caller, platform);
    const needsLinux = NEEDS_LINUX.test(caller.stack);
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
    return needsLinux ? 'linux' : 'darwin';
  },
});

for (const name of ['access', 'exists', 'open', 'readdir', 'readFile', 'readlink', 'stat']) {
  for (const [module, key] of [
    [fs, `${name}Sync`],
    [fs.promises, name],
  ]) {
    const real = module[key];
    if (real === undefined) continue;
    module[key] = (path, ...rest) =>
      real(typeof path === 'string' ? path.replace(/^\/(proc|sys)\b/, '/absent$&') : path, ...rest);
  }
}
require('node:module').syncBuiltinESMExports();
