import { access, constants, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { shellWord } from '../../shared/base/text/command-line.js';
import { flagOf, type ServerConfig, showAddress } from '../config/index.js';

/** Folders whose owner must stay, because other programs use them. */
const SHARED_FOLDER =
  /^\/(etc|home|media|mnt|opt|root|run|srv|tmp|usr(\/(lib|local|share))?|var(\/(cache|lib|local|log|opt|run|spool|tmp))?)?$/;

/** Error of a system call, with the fields that Node.js adds. */
type SystemError = Error & { readonly code: string; readonly port?: number; readonly path?: string };

const LISTENERS = ['listen-grpc', 'listen-peer', 'listen-http', 'listen-gearman'] as const;

/** User and group of a process. */
export interface User {
  readonly uid: number;
  readonly gid: number;
}

/** Returns null on systems without user ids. */
function currentUser(): User | null {
  const { getuid, getgid } = process;
  return getuid === undefined || getgid === undefined ? null : { uid: getuid(), gid: getgid() };
}

/**
 * Returns what an operator has to do about an error that ended a node, if the error concerns a port or the data directory. Returns
 * null for other errors, whose messages are sufficient.
 */
export async function remedyOf(
  error: Error,
  config: Pick<ServerConfig, 'values'>,
  user: User | null = currentUser(),
): Promise<string | null> {
  const cause = systemError(error);
  if (cause === null) return null;
  if (cause.port !== undefined) return portRemedy(cause, config);
  return cause.path === undefined ? null : directoryRemedy(cause, config, user);
}

function systemError(error: unknown): SystemError | null {
  if (!(error instanceof Error)) return null;
  return 'errno' in error ? (error as unknown as SystemError) : systemError(error.cause);
}

const PORT_PROBLEMS: Readonly<Record<string, string>> = {
  EADDRINUSE:
    'is in use by another program or another listener of this node: stop that program, or choose another port',
  EADDRNOTAVAIL: 'is not an address of this machine: choose another address, or 0.0.0.0 for all addresses,',
  EACCES: 'requires privileges, like all ports below 1024: choose another port',
};

function portRemedy({ code, port }: SystemError, { values }: Pick<ServerConfig, 'values'>): string | null {
  const problem = PORT_PROBLEMS[code];
  const key = LISTENERS.find((each) => values[each]?.port === port);
  const address = key === undefined ? null : values[key];
  if (problem === undefined || key === undefined || address === null) return null;
  return `${showAddress(address)} ${problem} with ${flagOf(key)}`;
}

async function directoryRemedy(
  { code, path }: SystemError,
  { values }: Pick<ServerConfig, 'values'>,
  user: User | null,
): Promise<string | null> {
  const directory = resolve(values['data-dir']);
  if (code === 'EROFS') {
    return (
      `the data directory ${directory} is on a read-only file system: mount a writable volume there, ` +
      'or choose another directory with --data-dir'
    );
  }
  if ((code !== 'EACCES' && code !== 'EPERM') || user === null) return null;
  const { place, owner } = await ownerOf(resolve(path!));
  const ids = `${user.uid}:${user.gid}`;
  const start = `this process runs as user ${ids} and has no permission to`;
  const isAbove = directory.startsWith(place === '/' ? place : `${place}/`);
  if (isAbove && !(await canEnter(place))) {
    return `${start} enter ${place}, which belongs to ${owner}: choose another directory with --data-dir`;
  }
  if (SHARED_FOLDER.test(directory))
    return `${start} use ${place}, which the system shares: choose a directory of its own with --data-dir`;
  const quotedDirectory = shellWord(directory);
  return (
    `${start} use ${place}, which belongs to ${owner}: ` +
    `run "mkdir -p ${quotedDirectory} && chown -R ${ids} ${quotedDirectory}" as root; in Kubernetes set fsGroup: ${user.gid}`
  );
}

function canEnter(folder: string): Promise<boolean> {
  return access(folder, constants.X_OK).then(
    () => true,
    () => false,
  );
}

/** Returns the owner of the path, or of the nearest folder above it that this process can read. */
async function ownerOf(path: string): Promise<{ readonly place: string; readonly owner: string }> {
  try {
    const { uid, gid } = await stat(path);
    return { place: path, owner: `${uid}:${gid}` };
  } catch {
    return dirname(path) === path ? { place: path, owner: 'another user' } : ownerOf(dirname(path));
  }
}
