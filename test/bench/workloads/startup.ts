import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, sep } from 'node:path';
import { createInterface } from 'node:readline';
import { freeDevPort } from '../../support/ports.js';
import { ROOT } from '../../support/root.js';
import type { Context } from '../context.js';
import { spin } from '../gauge.js';

const NODES = 3;
/** Folders that are not copied: git's own data, and everything that is installed or built. */
const NOT_COPIED = new Set(['.git', 'node_modules', 'dist', 'build']);

/** Measures `npm ci`, and `npm start` until its nodes are ready, in a copy of this repository with the existing npm cache. */
export async function startup({ report }: Context): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-startup-'));
  const spinBefore = spin();
  try {
    cpSync(ROOT, directory, {
      recursive: true,
      filter: (source) => !NOT_COPIED.has(relative(ROOT, source).split(sep)[0]!),
    });
    const install = await installed(directory);
    const start = await started(directory);
    report.add(
      'W11',
      `npm ci in ${install.toFixed(1)} s; npm start, three nodes ready in ${start.toFixed(2)} s`,
      { install, start },
      { speed: { spinBefore, spinAfter: spin() } },
    );
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Runs npm in its own process group, without the environment of an npm that started this process. */
function npm(directory: string, args: readonly string[]): ChildProcess {
  const own = Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name));
  return spawn('npm', args, {
    cwd: directory,
    detached: true,
    env: Object.fromEntries(own),
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

async function installed(directory: string): Promise<number> {
  const began = performance.now();
  const child = npm(directory, ['ci']);
  let output = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (bytes: Buffer) => {
      output += bytes.toString();
    });
  }
  const [code] = (await once(child, 'exit')) as [number | null];
  if (code !== 0) throw new Error(`npm ci exited with ${code}:\n${output.slice(-3_000)}`);
  return (performance.now() - began) / 1_000;
}

async function started(directory: string): Promise<number> {
  const port = await freeDevPort(NODES);
  const began = performance.now();
  const child = npm(directory, ['start', '--', '--base-port', String(port), '--json']);
  const exited = once(child, 'exit');
  let output = '';
  child.stderr!.on('data', (bytes: Buffer) => {
    output += bytes.toString();
  });
  try {
    for await (const line of createInterface({ input: child.stdout! })) {
      if (line.startsWith('{"ready":true')) return (performance.now() - began) / 1_000;
      output += `${line}\n`;
    }
    throw new Error(`npm start ended before its nodes were ready:\n${output.slice(-3_000)}`);
  } finally {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGTERM');
    await exited;
  }
}
