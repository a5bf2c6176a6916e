import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { KILLED } from '../../support/releases/killed.js';
import { packTree } from '../../support/releases/packed-tree.js';
import { LAST_RELEASE, LEVELS, OPENAPI, PROGRAM, RELEASES } from '../../support/releases/recorded.js';
import { RULE_LOGS } from '../../support/releases/rule-logs.js';
import { ROOT } from '../../support/root.js';
import { recordBackups } from './backups.js';
import { recordChart } from './chart.js';
import { recordCluster, recordTorn } from './directories.js';
import { recordHandlers } from './handlers.js';
import { recordImports } from './imports.js';
import { recordKilled } from './killed.js';
import { recordLog } from './log.js';
import { recordOutbox } from './outbox.js';
import { recordPhp } from './php.js';
import { bundleProgram, CHECKOUT, checkOut, commitOf, removeCheckout } from './program.js';
import { recordRules } from './rules.js';
import { recordSdkSources } from './sdk-sources.js';

const HELP = `Records a release, so that later versions can be tested against its program and its data.

    npm run release:record -- --commit REV --version V

  --commit REV    revision of the release: a tag, a branch or a hash
  --version V     version of the release, the last one in LEVELS; the recording is written to test/fixtures/releases/V
  --seed N        seed of the random work in the recorded log (1)
  --only PARTS    records only these parts: program, one, three, torn, killed, backup, outbox, chart, imports, handlers, sdk-sources,
                  php, openapi, rules, log

The nodes of the release run as separate processes on loopback. The release is built with the npm packages of this checkout.
If its dependencies differ, its own packages are installed. The part outbox needs PostgreSQL, chart needs Helm,
handlers needs Go and the environments of the Python SDK, php needs Laravel and Symfony, and log needs Linux and a C compiler.
`;
/** The parts of a recording, each a file or folder. */
const PARTS = [
  // The bundled server, with which tests start nodes of the release.
  'program',
  // Data directories of one node, of three, and of a node that lost power during a write, with what the API of the release returned.
  'one',
  'three',
  'torn',
  // Three nodes that were killed under load at different moments, with the jobs and results that they had acknowledged.
  'killed',
  // A plain and an encrypted store, the release's `list` and `verify` of them, and the data directory that it restored.
  'backup',
  // A dump of the table with rows of the release's SDK, and the jobs that its relay made of them.
  'outbox',
  // The chart, its default values, and the effect of each value on the rendered objects.
  'chart',
  // A crontab and a file of supervisord, the agent's file that the release made of them, and the values that it read from that file.
  'imports',
  // A data directory in which the release's SDKs left the durable handlers of the recording waiting.
  'handlers',
  // The SDKs, which `test/compat/differential` compares with the present ones.
  'sdk-sources',
  // The jobs that the programs in `sdk` dispatch with the package for Laravel and Symfony.
  'php',
  // The present document must keep the operations, parameters, responses and fields of this one, and accept all its input.
  'openapi',
  // A short log for each old rule of the state machine, and the state hashes that the release computed.
  'rules',
  // A log of random work on three nodes at the levels that the release serves, and the state hashes that the release computed.
  'log',
] as const;

// Jobs store the stacks of their errors, which must not contain the path of this checkout.
Error.prepareStackTrace = (error, frames) => [error, ...frames].join('\n    at ').replaceAll(ROOT, '');

process.exitCode = await main();

/** Returns the exit code. */
async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      help: { type: 'boolean', short: 'h', default: false },
      commit: { type: 'string', default: '' },
      version: { type: 'string', default: '' },
      seed: { type: 'string', default: '1' },
      only: { type: 'string', default: PARTS.join() },
    },
  });
  const { commit, version, seed, only } = values;
  const parts = only.split(',');
  const isWrong =
    commit === '' || version !== LAST_RELEASE || !/^\d+$/.test(seed) || parts.some((part) => !isPart(part));
  if (values.help || isWrong) {
    process.stdout.write(HELP);
    return values.help ? 0 : 2;
  }
  const [servedLevel, level] = Object.values(LEVELS).slice(-2) as [number, number];
  const folder = join(RELEASES, version);
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-release-'));
  try {
    print(`${version}: bundling ${commitOf(commit)}`);
    checkOut(commit);
    const program = bundleProgram(directory);
    mkdirSync(folder, { recursive: true });
    if (parts.includes('program')) writeFileSync(join(folder, PROGRAM), packTree(directory));
    if (parts.includes('one')) await recordCluster(program, 1, join(folder, 'one'));
    if (parts.includes('three')) await recordCluster(program, 3, join(folder, 'three'));
    if (parts.includes('torn')) await recordTorn(program, join(folder, 'torn'));
    if (parts.includes('killed')) await recordKilled(program, join(folder, KILLED));
    if (parts.includes('backup')) await recordBackups(program, join(folder, 'backup'));
    if (parts.includes('outbox')) await recordOutbox(program, level, join(folder, 'outbox'));
    if (parts.includes('chart')) recordChart(join(CHECKOUT, 'k8s/chart'), join(folder, 'chart'));
    if (parts.includes('imports')) await recordImports(program, join(folder, 'imports'));
    if (parts.includes('handlers')) await recordHandlers(program, join(folder, 'handlers'));
    if (parts.includes('sdk-sources')) recordSdkSources(version, commitOf(commit));
    if (parts.includes('php')) await recordPhp(program, version);
    if (parts.includes('rules')) await recordRules(CHECKOUT, join(folder, RULE_LOGS), print);
    if (parts.includes('openapi'))
      cpSync(join(CHECKOUT, 'docs/reference/openapi.json'), join(folder, OPENAPI));
    if (parts.includes('log'))
      await recordLog(program, [servedLevel, level], Number(seed), join(folder, 'log'), print);
  } finally {
    removeCheckout();
    rmSync(directory, { recursive: true, force: true });
  }
  for (const item of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const path = join(item.parentPath, item.name);
    if (item.isFile())
      print(`${String(statSync(path).size).padStart(9)} bytes  ${path.slice(folder.length + 1)}`);
  }
  return 0;
}

function isPart(text: string): boolean {
  return PARTS.some((part) => part === text);
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
