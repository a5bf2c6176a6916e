import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { whyNoStalls } from '../support/disk-stall.js';
import type { NetworkMode } from './options.js';

/** Environment variable that marks a process in its own namespaces. */
const NAMESPACE_VARIABLE = 'GEARMESH_CHAOS_INSIDE';

/**
 * Capabilities of this machine. `packets`, `volumes`, `stalls` and `clocks` are '' if the feature is available, and otherwise the
 * reason why it is not.
 */
export interface Machine {
  /** Network namespaces and packet filters. */
  readonly packets: string;
  /** A separate file system for each node. */
  readonly volumes: string;
  /** Disks that are slow or hang. */
  readonly stalls: string;
  /** Clocks that can be set per process. */
  readonly clocks: string;
  /** Path of libfaketime; '' if it is not installed. */
  readonly faketime: string;
  /** True if the command `gearman` is installed. */
  readonly gearman: boolean;
}

/** True in a process that has its own network or mount namespace. */
export function isInNamespace(): boolean {
  return process.env[NAMESPACE_VARIABLE] !== undefined;
}

/**
 * Runs this program again in its own namespaces, so that all networks and mounts disappear when it ends. Resolves with the
 * exit code, or with null if namespaces are not available. `inspectMachine` then returns the reason.
 */
export async function runInNamespace(network: NetworkMode): Promise<number | null> {
  if (process.getuid?.() !== 0 || !succeeds('unshare', '--mount', '--net', 'true')) return null;
  // A network namespace is unusable without `ip`: see `enableLoopback`.
  const net = network === 'proxy' || !succeeds('ip', '-V') ? [] : ['--net'];
  const child = spawn('unshare', ['--mount', ...net, process.execPath, ...process.argv.slice(1)], {
    stdio: 'inherit',
    env: { ...process.env, [NAMESPACE_VARIABLE]: net.length > 0 ? 'net' : 'mount' },
  });
  // This process passes signals on instead of exiting, so that it can return the exit code of the child.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill(signal));
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code, signal) => resolve(code ?? 128 + constants.signals[signal ?? 'SIGKILL']));
  });
}

/** Brings up the loopback interface, which is down in a new network namespace. Without packet filters, all traffic uses it. */
function enableLoopback(): void {
  if (process.env[NAMESPACE_VARIABLE] === 'net') execFileSync('ip', ['link', 'set', 'lo', 'up']);
}

/** Makes the network of this process usable, and returns the capabilities of the machine. */
export function inspectMachine(): Machine {
  enableLoopback();
  const faketime = findFaketime();
  return {
    packets: packetsUnavailable(),
    volumes: volumesUnavailable(),
    stalls: whyNoStalls(),
    clocks: faketime === '' ? 'libfaketime is not installed (Debian: faketime)' : '',
    faketime,
    gearman: spawnSync('gearman', ['-H'], { stdio: 'ignore' }).error === undefined,
  };
}

/** Finds libfaketime. Debian installs it in a folder that depends on the architecture. */
function findFaketime(): string {
  const root = '/usr/lib';
  const folders = existsSync(root) ? readdirSync(root) : [];
  return folders.map((one) => join(root, one, 'faketime/libfaketimeMT.so.1')).find(existsSync) ?? '';
}

function packetsUnavailable(): string {
  if (!isInNamespace()) return 'no permission to create a network namespace';
  for (const [program, ...args] of [
    ['ip', '-V'],
    ['nft', '-v'],
    ['nsenter', '-V'],
  ] as const) {
    if (!succeeds(program, ...args)) return `${program} is not installed`;
  }
  if (process.env[NAMESPACE_VARIABLE] !== 'net') return 'disabled by --network proxy';
  const rule = 'ip daddr 192.0.2.1 numgen random mod 1000 < 1 counter drop';
  const probe = `table ip probe {\nchain out {\ntype filter hook output priority 0\n${rule}\n}\n}\n`;
  const filter = spawnSync('nft', ['-f', '-'], { input: probe, encoding: 'utf8' });
  if (filter.status !== 0)
    return `the kernel does not support the packet filter: ${filter.stderr.trim().split('\n')[0]}`;
  return spawnSync('nft', ['delete', 'table', 'ip', 'probe']).status === 0 ? '' : 'nft failed';
}

/** Tests whether a small file system can be mounted. Returns '' if so, and otherwise the reason. */
function volumesUnavailable(): string {
  if (!isInNamespace()) return 'no permission to mount file systems';
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-chaos-probe-'));
  try {
    mountVolume(join(folder, 'image'), folder, 8 * 2 ** 20);
    spawnSync('umount', [folder]);
    return '';
  } catch (error) {
    return (error as Error).message;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Creates a file system of `bytes` bytes and mounts it on a folder. Prefers ext4 in a sparse file, because its fdatasync really
 * writes to disk, and falls back to tmpfs. Throws an error with the reason if neither is possible.
 */
export function mountVolume(image: string, folder: string, bytes: number): void {
  const steps = [
    ['truncate', '-s', String(bytes), image],
    ['mkfs.ext4', '-q', '-F', '-m', '0', image],
    ['mount', '-o', 'loop', image, folder],
  ] as const;
  if (steps.every(([program, ...args]) => succeeds(program, ...args))) {
    rmSync(join(folder, 'lost+found'), { recursive: true, force: true });
    return;
  }
  if (existsSync(image)) rmSync(image);
  const memory = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${bytes}`, 'tmpfs', folder], {
    encoding: 'utf8',
  });
  if (memory.status !== 0) throw new Error(`cannot mount a file system: ${lastLine(memory.stderr)}`);
}

function succeeds(program: string, ...args: string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0;
}

function lastLine(text: string | null): string {
  return text?.trim().split('\n').at(-1) ?? '';
}
