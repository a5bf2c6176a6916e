import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { OWN_UID } from '../agent/launcher/accounts.js';
import { requireProtected } from '../agent/launcher/trusted-files.js';

/** Each installation and each version of Node.js has a file of a few megabytes. */
const FILES_MAX = 8;
const CHECKSUM_BYTES = 4;
const ACCESS_BY_OTHERS = 0o077;

/** Loaded late, because the command must be able to report a Node.js that lacks this function. */
function crc32(data: string | Buffer): number {
  return process.getBuiltinModule('node:zlib').crc32(data);
}

/** No failure of the cache may affect the command. */
function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}

/** A file with bytecode in the cache folder of the user. Its content is executed, so only that user and root may be able to change it. */
export class UserCache {
  readonly #path: string;

  private constructor(path: string) {
    this.#path = path;
  }

  /** Returns null if there is no safe folder. `subject`: text that distinguishes this file from the others. */
  static open(subject: string, { XDG_CACHE_HOME = '', HOME = '' }: NodeJS.ProcessEnv): UserCache | null {
    const base = isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(HOME, '.cache');
    // Without ids of users, as on Windows, modes do not show who can write.
    if (!isAbsolute(base) || OWN_UID < 0) return null;
    const folder = join(base, 'gearmesh');
    const cache = attempt(() => {
      for (const path of [base, folder].filter((one) => !existsSync(one))) {
        // Under sudo, root must leave nothing in the home of another user.
        requireProtected(dirname(path), OWN_UID);
        mkdirSync(path, { recursive: true, mode: 0o700 });
      }
      const { uid, mode } = requireProtected(folder, OWN_UID);
      if (uid !== OWN_UID || (mode & ACCESS_BY_OTHERS) !== 0) return null;
      return new UserCache(join(folder, `${crc32(subject).toString(16)}.bytecode`));
    });
    return cache ?? null;
  }

  /** Returns undefined if the file is missing or damaged. V8 does not check bytecode before it runs it. */
  read(): Buffer | undefined {
    return attempt(() => {
      if (!requireProtected(this.#path, OWN_UID).isFile()) return undefined;
      const bytes = readFileSync(this.#path);
      const content = bytes.subarray(CHECKSUM_BYTES);
      return bytes.readUInt32LE() === crc32(content) ? content : undefined;
    });
  }

  /** Replaces the file, and removes the oldest others. Ignores failures. Calls `content` only if the folder can be written. */
  write(content: () => Buffer): void {
    const fresh = `${this.#path}.${process.pid}`;
    attempt(() => {
      writeFileSync(fresh, '', { flag: 'wx', mode: 0o600 });
      const bytes = content();
      const checksum = Buffer.alloc(CHECKSUM_BYTES);
      checksum.writeUInt32LE(crc32(bytes));
      writeFileSync(fresh, Buffer.concat([checksum, bytes]));
      renameSync(fresh, this.#path);
      this.#prune();
    });
    attempt(() => rmSync(fresh, { force: true }));
  }

  #prune(): void {
    const folder = dirname(this.#path);
    const files = readdirSync(folder)
      .filter((name) => name.includes('.bytecode'))
      .map((name) => ({ path: join(folder, name), writtenAt: statSync(join(folder, name)).mtimeMs }))
      .sort((a, b) => b.writtenAt - a.writtenAt);
    for (const { path } of files.slice(FILES_MAX)) rmSync(path, { force: true });
  }
}
