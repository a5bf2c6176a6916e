import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { packTree } from '../../support/releases/packed-tree.js';
import { PROGRAM, RELEASES } from '../../support/releases/recorded.js';
import { recordCluster, recordTorn } from './directories.js';
import { recordLog } from './log.js';
import { bundleProgram, commitOf } from './program.js';

const HELP = `Records a release, so that later versions can be tested against its program and its data.

    npm run release:record -- --commit REV --version V

  --commit REV    revision of the release: a tag, a branch or a hash
  --version V     version of the release; the recording is written to test/compat/releases/V
  --seed N        seed of the random work in the recorded log (1)
  --only PARTS    records only these parts: program, one, three, torn, log

The nodes of the release run as separate processes on loopback. The release is built with the npm packages of this checkout.
If its package-lock.json differs, its own packages are installed.
`;
const PARTS = ['program', 'one', 'three', 'torn', 'log'] as const;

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
    commit === '' ||
    !/^\d+\.\d+\.\d+$/.test(version) ||
    !/^\d+$/.test(seed) ||
    parts.some((part) => !isPart(part));
  if (values.help || isWrong) {
    process.stdout.write(HELP);
    return values.help ? 0 : 2;
  }
  const folder = join(RELEASES, version);
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-release-'));
  try {
    print(`${version}: bundling ${commitOf(commit)}`);
    const program = bundleProgram(commit, directory);
    mkdirSync(folder, { recursive: true });
    if (parts.includes('program')) writeFileSync(join(folder, PROGRAM), packTree(directory));
    if (parts.includes('one')) await recordCluster(program, 1, join(folder, 'one'));
    if (parts.includes('three')) await recordCluster(program, 3, join(folder, 'three'));
    if (parts.includes('torn')) await recordTorn(program, join(folder, 'torn'));
    if (parts.includes('log')) await recordLog(program, Number(seed), join(folder, 'log'), print);
  } finally {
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
