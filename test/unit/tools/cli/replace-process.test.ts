import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it, test } from 'vitest';
import { CliProcess } from '../../../support/cli.js';
import { freePorts } from '../../../support/ports.js';

const SOURCE = fileURLToPath(new URL('../../../../src/tools/cli/replace-process.ts', import.meta.url));
/**
 * Program that replaces itself once, and then reports its flags and arguments. It uses its IPC channel if it has one, otherwise
 * standard output.
 */
const PROGRAM = `
import { replaceProcess } from ${JSON.stringify(SOURCE)};
const before = process.env.BEFORE;
if (before === undefined) {
  process.env.BEFORE = String(process.pid);
  replaceProcess({ flags: ['--max-semi-space-size=8'], environment: { MORE: 'yes' } });
}
const { pid, execArgv, argv, env } = process;
const about = { same: before === String(pid), execArgv, words: argv.slice(2), more: env.MORE ?? null };
if (process.send) process.send(about, () => process.disconnect());
else console.log(JSON.stringify(about));`;

let directory: string;
let script: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'gearmesh-replace-'));
  script = join(directory, 'program.mjs');
  const stdin = { contents: PROGRAM, resolveDir: directory };
  buildSync({ stdin, bundle: true, platform: 'node', format: 'esm', outfile: script });
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('a process that restarts its program', () => {
  // Node.js 20 has no execve; .ci/run repeats this test with the Node.js of the container image.
  it.skipIf(!('execve' in process))('keeps its process id, flags and arguments', () => {
    const args = ['--trace-warnings', script, 'one', 'two words'];
    expect(JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))).toEqual({
      same: true,
      execArgv: ['--max-semi-space-size=8', '--trace-warnings'],
      words: ['one', 'two words'],
      more: 'yes',
    });
  });

  it('keeps running if a restart would close the IPC channel to its parent', async () => {
    const child = fork(script, ['one'], { execArgv: [] });
    const [about] = await once(child, 'message');
    expect(about).toEqual({ same: false, execArgv: [], words: ['one'], more: null });
    await once(child, 'exit');
  });
});

test('a server keeps its settings if their file can be read only once', async () => {
  const [grpc, peer, http] = await freePorts(3);
  const input = [
    'id: piped',
    `data-dir: ${directory}/data`,
    `listen-grpc: 127.0.0.1:${grpc}`,
    `listen-peer: 127.0.0.1:${peer}`,
    `listen-http: 127.0.0.1:${http}`,
    "listen-gearman: ''",
  ];
  const pipe = join(directory, 'config');
  execFileSync('mkfifo', [pipe]);
  const server = new CliProcess(['server', '--config', pipe]);
  await writeFile(pipe, input.join('\n'));
  await server.printed('"event":"leader.changed"');
  const { code, stdout, stderr } = await server.stop();
  expect(`${stdout}${stderr}`).toContain('"leader":"piped"');
  expect(code).toBe(0);
});
