import {
  accessSync,
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  type Stats,
} from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../../shared/base/text/command-line.js';
import { decodeText } from '../../../shared/common/decode-text.js';
import { asUser, type Identity } from './accounts.js';
import { FILE_BYTES_MAX, outputOf, tool } from './tools.js';

const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;
const LINKS_MAX = 40;

/**
 * Throws unless only root and `owner` can change the file at an absolute path, or make the path lead elsewhere. Checks each
 * folder and symbolic link on the way. Returns the status of the file.
 */
export function requireProtected(path: string, owner: number): Stats {
  const rest = path.split('/').filter(Boolean);
  let at = '/';
  let links = 0;
  // Other programs may depend on the owner and the mode of a folder, so no message proposes to change them.
  const elsewhere = `use a path that only root${owner === 0 ? '' : ` and the user ${owner}`} can change`;
  for (;;) {
    const status = lstatSync(at);
    if (status.uid !== 0 && status.uid !== owner) {
      throw new Error(`${at} belongs to the user ${status.uid}, who could replace it: ${elsewhere}`);
    }
    if (status.isSymbolicLink()) {
      if (++links > LINKS_MAX) throw new Error(`${path} has too many symbolic links`);
      const target = readlinkSync(at);
      rest.unshift(...target.split('/').filter(Boolean));
      at = target.startsWith('/') ? '/' : join(at, '..');
      continue;
    }
    // In a sticky folder such as /tmp, only the owner of an entry can replace it.
    const isSticky = rest.length > 0 && (status.mode & STICKY) !== 0;
    if ((status.mode & WRITABLE_BY_OTHERS) !== 0 && !isSticky && !isOnReadOnlyMount(at)) {
      const advice = status.isFile() ? `run "chmod go-w ${shellWord(at)}"` : elsewhere;
      throw new Error(`other users can write to ${at}: ${advice}`);
    }
    if (rest.length === 0) return status;
    at = join(at, rest.shift()!);
  }
}

/**
 * A volume of a container, such as a ConfigMap, may have any mode. In a service of systemd, options such as ProtectSystem= make
 * mounts read-only for this service alone, so they prove nothing about other users.
 */
function isOnReadOnlyMount(path: string): boolean {
  if (process.env.INVOCATION_ID !== undefined) return false;
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EROFS';
  }
}

/** Reads a configuration file. Owner and text come from one descriptor. Throws if other users could have written the file. `name`: as for `decodeText`. */
export function readProtected(path: string, name = path): { readonly text: string; readonly owner: number } {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  try {
    const opened = fstatSync(descriptor);
    if (!opened.isFile()) throw new Error('expected a regular file');
    if (opened.size > FILE_BYTES_MAX) throw new Error('the file is larger than 1 MiB');
    const checked = requireProtected(path, opened.uid);
    if (checked.ino !== opened.ino || checked.dev !== opened.dev) {
      throw new Error('the file was replaced while it was read: try again');
    }
    return { text: decodeText(readFileSync(descriptor), name), owner: opened.uid };
  } finally {
    closeSync(descriptor);
  }
}

/** Reads a text file with the rights of a user. */
export async function readAs(user: Identity, path: string): Promise<string> {
  // Without protection, a user could replace the file by a link, and root would read any file for that user.
  if (user.uid === 0) return readProtected(path).text;
  const bytes = await outputOf([...asUser(user), tool('cat'), '--', path]).catch(
    (error: NodeJS.ErrnoException) => {
      const isLarge = error.code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER';
      throw new Error(
        `cannot read ${path}: ${isLarge ? 'larger than 1 MiB' : error.message.split(': ').at(-1)}`,
      );
    },
  );
  return decodeText(bytes, path);
}
