import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs/promises';
import { dirname } from 'node:path';
import { realDisk } from '../storage/index.js';
import { BackupError } from './errors.js';
import { inOrder } from './in-order.js';
import type { Store, StoredFile } from './store.js';

/** End of the name of a file that is being written. */
export const UNFINISHED = /\.[\da-f]{8}\.tmp$/;

export class FolderStore implements Store {
  readonly location: string;
  readonly #disk = realDisk();

  constructor(path: string) {
    this.location = path.replace(/(?<=.)\/+$/, '');
  }

  put(name: string, content: Uint8Array): Promise<void> {
    const path = `${this.location}/${name}`;
    // Two processes can write the same file at the same time.
    const temporary = `${path}.${randomBytes(4).toString('hex')}.tmp`;
    return attempt(`write ${path}`, async () => {
      await this.#disk.makeDirectory(dirname(path));
      const file = await fs.open(temporary, 'wx', 0o600);
      try {
        await file.writeFile(content);
        await file.datasync();
        await fs.rename(temporary, path);
      } catch (error) {
        await fs.rm(temporary, { force: true });
        throw error;
      } finally {
        await file.close();
      }
      await this.#disk.syncDirectory(dirname(path));
    });
  }

  get(name: string): Promise<Buffer | null> {
    const path = `${this.location}/${name}`;
    return attempt(`read ${path}`, () => unlessMissing(fs.readFile(path)));
  }

  list(prefix: string): Promise<StoredFile[]> {
    const [folder] = prefix.split('/');
    return attempt(`list ${this.location}/${folder}`, async () => {
      const all = (await unlessMissing(fs.readdir(`${this.location}/${folder}`))) ?? [];
      const names = all.map((name) => `${folder}/${name}`).filter((name) => name.startsWith(prefix));
      const describe = async (name: string) => ({
        name,
        stats: await unlessMissing(fs.stat(`${this.location}/${name}`)),
      });
      const files: StoredFile[] = [];
      for await (const { name, stats } of inOrder(names, 16, describe)) {
        if (stats?.isFile()) files.push({ name, bytes: stats.size, modified: stats.mtimeMs });
      }
      return files;
    });
  }

  remove(names: readonly string[]): Promise<void> {
    return attempt(`delete files in ${this.location}`, async () => {
      const folders = new Set<string>();
      for (const path of names.map((name) => `${this.location}/${name}`)) {
        if ((await unlessMissing(fs.unlink(path))) !== null) folders.add(dirname(path));
      }
      for (const folder of folders) await this.#disk.syncDirectory(folder);
    });
  }
}

function unlessMissing<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
}

function attempt<T>(action: string, run: () => Promise<T>): Promise<T> {
  return run().catch((error: Error) => {
    throw new BackupError('STORE_FAILED', `cannot ${action}: ${error.message}`);
  });
}
