/** Tests the lock of a data directory with a second process. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { createServer } from 'node:net';
import { build } from 'esbuild';
import { expect, it } from 'vitest';
import { realDisk } from '../../../../src/cluster/storage/index.js';
import { inTemporaryDirectory } from './support.js';

async function holder(directory: string, lock: string): Promise<ChildProcess> {
  const outfile = `${directory}/holder.mjs`;
  const entry = new URL('../../../../src/cluster/storage/real-lock.ts', import.meta.url).pathname;
  await build({ entryPoints: [entry], outfile, bundle: true, platform: 'node', format: 'esm' });
  const program = `
    import { lockPath } from ${JSON.stringify(outfile)};
    await lockPath(${JSON.stringify(lock)});
    process.stdout.write('held');
    process.stdin.resume();
  `;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const [output] = await once(child.stdout!, 'data');
  expect(String(output)).toBe('held');
  return child;
}

it('a lock is held until its process ends, even while the process is stopped', () =>
  inTemporaryDirectory(async (path) => {
    const deep = `${path}/${'d'.repeat(60)}/${'e'.repeat(60)}`;
    await mkdir(deep, { recursive: true });
    const lock = `${deep}/lock`;
    const child = await holder(path, lock);
    try {
      await expect(realDisk().lock(lock)).rejects.toMatchObject({
        code: 'LOCKED',
        message: expect.stringContaining('in use by another process'),
      });
      child.kill('SIGSTOP');
      await expect(realDisk().lock(lock)).rejects.toMatchObject({ code: 'LOCKED' });
    } finally {
      child.kill('SIGKILL');
      await once(child, 'exit');
    }
    const taken = await realDisk().lock(lock);
    await taken.release();
  }));

it.runIf(process.platform === 'linux')(
  'a lock is refused while a process of another container listens on its file',
  () =>
    inTemporaryDirectory(async (path) => {
      // A process in another network namespace shares only the socket file.
      const other = createServer().listen(`${path}/lock`);
      await once(other, 'listening');
      try {
        await expect(realDisk().lock(`${path}/lock`)).rejects.toMatchObject({ code: 'LOCKED' });
      } finally {
        await once(other.close(), 'close');
      }
      await (await realDisk().lock(`${path}/lock`)).release();
    }),
);

it('a lock in a missing directory fails, but not as a lock in use', () =>
  inTemporaryDirectory(async (path) => {
    await expect(realDisk().lock(`${path}/missing/lock`)).rejects.toMatchObject({ code: 'FAILED' });
  }));
