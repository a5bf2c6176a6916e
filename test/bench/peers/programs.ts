import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { ROOT } from '../../support/root.js';
import { cleanUpAtExit } from './clean-up.js';

/** Folder into which `install.sh` puts the servers and their clients. */
export const PEERS_FOLDER = join(ROOT, 'build/peers');
const UNPACKED = join(PEERS_FOLDER, 'root/usr');
const LIBRARIES = [join(UNPACKED, 'lib'), join(UNPACKED, `lib/${multiarch()}`)];
const FOLDERS = [
  join(PEERS_FOLDER, 'bin'),
  // This folder must precede sbin. RabbitMQ's scripts in sbin switch to another user account, and work only with the folders of
  // the system service.
  join(UNPACKED, 'lib/rabbitmq/bin'),
  join(UNPACKED, 'bin'),
  join(UNPACKED, 'sbin'),
  '/usr/lib/rabbitmq/bin',
  ...(process.env.PATH ?? '').split(delimiter),
  '/usr/sbin',
];
/** Type of tmpfs in the result of statfs(2). */
const TMPFS = 0x01_02_19_94;

/** Returns the name of Debian's library folder for this machine's architecture. */
function multiarch(): string {
  return `${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-linux-gnu`;
}

/** Returns the path of a program; null if it is not installed. */
function find(name: string): string | null {
  for (const folder of FOLDERS) {
    try {
      accessSync(join(folder, name), constants.X_OK);
      return join(folder, name);
    } catch {
      // The program is not in this folder.
    }
  }
  return null;
}

/** Returns the path of a program. Throws if it is not installed. */
export function program(name: string): string {
  const found = find(name);
  if (found === null) throw new Error(`${name} is not installed`);
  return found;
}

/** Returns a message if the program is not installed, or if flags are given and it fails with them. Otherwise returns null. */
export function missing(name: string, ...flags: readonly string[]): string | null {
  if (find(name) === null) return `${name} is not installed (npm run bench:peers unpacks it)`;
  if (flags.length === 0) return null;
  const result = spawnSync(program(name), flags, { encoding: 'utf8', env: programEnvironment() });
  return result.status === 0 ? null : `${name} ${flags.join(' ')}: ${result.stderr.trim() || result.error}`;
}

/** Returns an environment in which unpacked programs find each other and their libraries. */
export function programEnvironment(): NodeJS.ProcessEnv {
  const libraries = [...LIBRARIES, process.env.LD_LIBRARY_PATH ?? ''].filter((one) => one !== '');
  const path = [
    join(PEERS_FOLDER, 'bin'),
    join(UNPACKED, 'bin'),
    process.env.PATH ?? '',
    join(UNPACKED, 'sbin'),
  ];
  return { ...process.env, PATH: path.join(delimiter), LD_LIBRARY_PATH: libraries.join(delimiter) };
}

/** Returns the version of a program: the first number with dots in its output with these flags. */
export function versionOf(name: string, ...flags: readonly string[]): string {
  const result = spawnSync(program(name), flags, { encoding: 'utf8', env: programEnvironment() });
  return /\d+(\.\d+)+/.exec(`${result.stdout}${result.stderr}`)?.[0] ?? '?';
}

/**
 * Creates a folder on a real disk (not tmpfs). Returns its path and a function that removes it. The folder is also removed when
 * this process exits. Each call first removes the folders that killed processes have left behind.
 */
export function dataFolder(name: string): { readonly path: string; readonly remove: () => void } {
  const parent = statfsSync(tmpdir()).type === TMPFS ? PEERS_FOLDER : tmpdir();
  for (const old of readdirSync(parent)) {
    const owner = /^gearmesh-peer-(\d+)-/.exec(old)?.[1];
    if (owner !== undefined && !existsSync(`/proc/${owner}`)) {
      rmSync(join(parent, old), { recursive: true, force: true });
    }
  }
  const path = mkdtempSync(join(parent, `gearmesh-peer-${process.pid}-${name}-`));
  // The removal is retried, because a server that is being killed may still create a file.
  const removeFolder = (): void =>
    rmSync(path, { recursive: true, force: true, maxRetries: 5, retryDelay: 20 });
  const cancelCleanUp = cleanUpAtExit(removeFolder);
  return {
    path,
    remove: () => {
      removeFolder();
      cancelCleanUp();
    },
  };
}
