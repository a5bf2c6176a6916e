import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs/promises';
import { dirname } from 'node:path';
import { realDisk } from '../../cluster/storage/index.js';
import { BackupError, UnreadableFile } from './errors.js';
import { inOrder } from './in-order.js';
import { limited, type Store, type StoredFile, type StoreLimits } from './store.js';

/** Longest time for one file. A network file system can stall without an error. */
const STALL_MS = 60_000;
/** Errors that can concern a single file. */
const OF_FILE = ['EACCES', 'EPERM', 'EIO', 'EISDIR', 'ELOOP', 'ERR_FS_FILE_TOO_LARGE'];

export class FolderStore implements Store {
  readonly location: string;
  readonly #disk = realDisk();
  readonly #limits: StoreLimits;
  /** Number of calls from which the file system has not returned, including those that were given up. */
  running = 0;

  constructor(path: string, limits: StoreLimits = {}) {
    this.#limits = limits;
    this.location = path.replace(/(?<=.)\/+$/, '');
  }

  put(name: string, content: Uint8Array): Promise<void> {
    const path = `${this.location}/${name}`;
    // Two processes can write the same file at the same time.
    const temporary = `${path}.${randomBytes(4).toString('hex')}.tmp`;
    return this.#attempt(`write ${path}`, async () => {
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
    return this.#attempt(`read ${path}`, () => unlessMissing(fs.readFile(path)));
  }

  list(prefix: string, after = ''): Promise<StoredFile[]> {
    const [folder] = prefix.split('/');
    return this.#attempt(`list ${this.location}/${folder}`, async (progress) => {
      const all = (await unlessMissing(fs.readdir(`${this.location}/${folder}`))) ?? [];
      const names = all
        .map((name) => `${folder}/${name}`)
        .filter((name) => name.startsWith(prefix) && name > after);
      const describe = async (name: string) => ({
        name,
        stats: await unlessMissing(fs.stat(`${this.location}/${name}`)),
      });
      const files: StoredFile[] = [];
      for await (const { name, stats } of inOrder(names, 16, describe)) {
        progress();
        if (stats?.isFile()) files.push({ name, bytes: stats.size, modified: stats.mtimeMs });
      }
      return files;
    });
  }

  remove(names: readonly string[]): Promise<void> {
    return this.#attempt(`delete files in ${this.location}`, async (progress) => {
      const folders = new Set<string>();
      for (const path of names.map((name) => `${this.location}/${name}`)) {
        if ((await unlessMissing(fs.unlink(path))) !== null) folders.add(dirname(path));
        progress();
      }
      for (const folder of folders) await this.#disk.syncDirectory(folder);
    });
  }

  #attempt<T>(action: string, run: (progress: () => void) => Promise<T>): Promise<T> {
    const { signal, stallMs = STALL_MS } = this.#limits;
    return limited(action, stallMs, signal, async (progress) => {
      this.running++;
      try {
        return await run(progress);
      } catch (error) {
        const { code = '', message } = error as NodeJS.ErrnoException;
        throw new (OF_FILE.includes(code) ? UnreadableFile : BackupError)(
          'STORE_FAILED',
          `cannot ${action}: ${message}`,
        );
      } finally {
        this.running--;
      }
    });
  }
}

function unlessMissing<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
}
