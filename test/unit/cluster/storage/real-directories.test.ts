/**
 * Tests which directories `makeDirectory` syncs on the real disk. A directory is opened to sync it, so the tests record the calls
 * of `open`. Also tests writes that the system completes only in part.
 */
import * as fs from 'node:fs/promises';
import { expect, it, vi } from 'vitest';
import { realDisk } from '../../../../src/cluster/storage/index.js';
import { inTemporaryDirectory } from './support.js';

const opened: string[] = [];
/** Error codes by path, for directories that the user may not open or whose file system does not support sync. */
const refused = new Map<string, string>();

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  return {
    ...real,
    open: async (...args: Parameters<typeof real.open>) => {
      const path = String(args[0]);
      opened.push(path);
      const code = refused.get(path);
      if (code !== undefined) throw Object.assign(new Error(code), { code });
      return real.open(...args);
    },
  };
});

/** Each write takes at most 3 bytes. */
vi.mock('node:fs', async (original) => {
  const real = await original<typeof import('node:fs')>();
  return {
    ...real,
    writev: (fd: number, parts: Uint8Array[], position: number, done: () => void) =>
      real.writev(fd, [Buffer.concat(parts).subarray(0, 3)], position, done),
  };
});

async function syncedBy(work: () => Promise<void>): Promise<string[]> {
  opened.length = 0;
  await work();
  return [...opened];
}

it('makeDirectory() syncs the parent of every new directory, from the top', () =>
  inTemporaryDirectory(async (path) => {
    const synced = await syncedBy(() => realDisk().makeDirectory(`${path}/a/b/c`));
    expect(synced.slice(-3)).toEqual([path, `${path}/a`, `${path}/a/b`]);
    expect((await fs.stat(`${path}/a/b/c`)).mode & 0o777).toBe(0o700);
  }));

it('makeDirectory() syncs the parent even if the directory exists, because its creator may have been killed before that sync', () =>
  inTemporaryDirectory(async (path) => {
    await fs.mkdir(`${path}/a`);
    expect(await syncedBy(() => realDisk().makeDirectory(`${path}/a`))).toEqual([path]);
  }));

it('makeDirectory() fails if a file has the same name', () =>
  inTemporaryDirectory(async (path) => {
    await fs.writeFile(`${path}/a`, '');
    await expect(realDisk().makeDirectory(`${path}/a`)).rejects.toMatchObject({ code: 'EEXIST' });
    await expect(realDisk().makeDirectory(`${path}/a/b`)).rejects.toMatchObject({ code: 'ENOTDIR' });
  }));

it('makeDirectory() ignores a refused sync of the parent only if the directory already exists', () =>
  inTemporaryDirectory(async (path) => {
    await fs.mkdir(`${path}/a`);
    for (const code of ['EACCES', 'EPERM', 'EROFS', 'EINVAL']) {
      refused.set(path, code);
      await realDisk().makeDirectory(`${path}/a`);
      await expect(realDisk().makeDirectory(`${path}/${code}`)).rejects.toMatchObject({ code });
    }
    refused.set(path, 'EIO');
    await expect(realDisk().makeDirectory(`${path}/a`)).rejects.toMatchObject({ code: 'EIO' });
    refused.clear();
  }));

it('a short write is continued at the right byte', () =>
  inTemporaryDirectory(async (path) => {
    const file = await realDisk().open(`${path}/a`, { create: true });
    await file.write(
      ['ab', '', 'cdefgh', 'i', 'jk'].map((part) => Buffer.from(part)),
      1,
    );
    await file.close();
    expect(await fs.readFile(`${path}/a`, 'latin1')).toBe('\0abcdefghijk');
  }));

it('exists() does not report a path that it cannot examine as missing', () =>
  inTemporaryDirectory(async (path) => {
    await fs.symlink('loop', `${path}/loop`);
    await expect(realDisk().exists(`${path}/loop`)).rejects.toMatchObject({ code: 'ELOOP' });
  }));
