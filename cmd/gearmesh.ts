#!/usr/bin/env node
import { fileURLToPath } from 'node:url';
import { isSupportedNode, NODE_VERSIONS } from '../src/shared/base/node-versions.js';
import { launcherFlags } from '../src/tools/agent/launcher/arguments.js';

if (!isSupportedNode(process.versions.node)) {
  const problem = `Node.js ${process.versions.node} is not supported: use Node.js ${NODE_VERSIONS}`;
  // Without this function, the modules of the program fail to load.
  const canRun = 'crc32' in (await import('node:zlib'));
  process.stderr.write(`${canRun ? 'warning' : 'gearmesh'}: ${problem}\n`);
  if (!canRun) process.exit(1);
}

const entry = fileURLToPath(import.meta.url);
const [name, ...args] = process.argv.slice(2);
const flags = name === 'agent' ? launcherFlags(args) : null;

// Each process of the agent loads only its own modules. The launcher runs as root, and its size determines the cost of a fork.
if (flags !== null) {
  const { runLauncher } = await import('../src/tools/agent/launcher/main.js');
  const code = await runLauncher(entry, flags);
  process.stderr.write('', () => process.exit(code));
} else if (name === 'agent' && args[0] === '--process' && process.send !== undefined) {
  const { runAgentProcess } = await import('../src/tools/agent/process/main.js');
  await runAgentProcess();
} else if (name === 'agent' && args[0] === '--clean-up' && args.length === 3) {
  const { RuntimeDirectory } = await import('../src/tools/agent/launcher/runtime-directory.js');
  await new RuntimeDirectory(args[1]!).cleanUp(args[2]);
} else {
  const { main } = await import('../src/tools/cli/main.js');
  await main(entry);
}
