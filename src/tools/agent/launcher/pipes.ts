/** Real pipes for the output of a command. Those of Node.js are sockets, which cannot be opened as /dev/stderr. */
import { execFileSync } from 'node:child_process';
import { closeSync, constants, fchownSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { type Identity, IS_ROOT } from './accounts.js';
import { tool } from './tools.js';

/**
 * Calls `start` with the descriptors for writing, and closes them afterwards. Returns its result and the ends for reading.
 * `prefix`: start of the temporary paths, in a folder that only the launcher can change.
 */
export function withPipes<T>(
  prefix: string,
  { uid, gid }: Identity,
  start: (output: number, log: number) => T,
): [result: T, ...readers: Socket[]] {
  const paths = [`${prefix}.output`, `${prefix}.log`];
  const readers: number[] = [];
  const writers: number[] = [];
  try {
    execFileSync(tool('mkfifo'), ['-m', '600', ...paths], { env: {}, stdio: 'pipe' });
    for (const path of paths) {
      readers.push(openSync(path, constants.O_RDONLY | constants.O_NONBLOCK));
      writers.push(openSync(path, constants.O_WRONLY));
      if (IS_ROOT) fchownSync(writers.at(-1)!, uid, gid);
    }
    return [
      start(writers[0]!, writers[1]!),
      ...readers.splice(0).map((fd) => new Socket({ fd, writable: false })),
    ];
  } finally {
    for (const descriptor of [...readers, ...writers]) closeSync(descriptor);
    for (const path of paths) rmSync(path, { force: true });
  }
}
