import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';

/** Search path of commands and of the launcher's tools. The `PATH` of the launcher is never used. */
export const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
/** Size limit of the files that the launcher reads. */
export const FILE_BYTES_MAX = 1 << 20;
const TOOL_MS_MAX = 30_000;

const paths = new Map<string, string>();

/** Returns the path of a system program. Throws if it is not installed. */
export function tool(name: string): string {
  const path =
    paths.get(name) ??
    ['/usr/bin', '/bin', '/usr/sbin', '/sbin'].map((folder) => `${folder}/${name}`).find(existsSync);
  if (path === undefined)
    throw new Error(`${name} is not installed: see the requirements in docs/using/agent.md`);
  paths.set(name, path);
  return path;
}

/** Returns the output of a program. Rejects with its error output if it fails. `timeoutMs` 0: no limit. */
export function outputOf(
  [program, ...args]: readonly string[],
  variables: Readonly<Record<string, string>> = {},
  timeoutMs = TOOL_MS_MAX,
): Promise<Buffer> {
  const options = {
    env: { PATH: SYSTEM_PATH, ...variables },
    cwd: '/',
    encoding: 'buffer',
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
    maxBuffer: FILE_BYTES_MAX,
  } as const;
  return new Promise((resolve, reject) => {
    // In the launcher's session, a program of another user would have access to the terminal of root.
    execFile(tool('setsid'), [program!, ...args], options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const message = stderr.toString().trim() || `${program} failed: ${error.signal ?? error.code}`;
      reject(Object.assign(new Error(message), { code: error.code }));
    });
  });
}

/** Returns undefined if a system call of `action` fails, as it does for a process or file that has just disappeared. */
export function ifPossible<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
