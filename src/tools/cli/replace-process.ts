import { exitIfSignalled } from '../agent/launcher/stop-signals.js';

/** Flags and variables that Node.js reads only when a process starts. */
export interface ProcessStart {
  /** Flags of Node.js, in addition to those of the process. */
  readonly flags: readonly string[];
  /** Environment variables, in addition to those of the process. */
  readonly environment: Readonly<Record<string, string>>;
}

/**
 * Restarts this program in the same process with other flags of Node.js. Process id, standard streams and arguments stay
 * the same. Returns only if that is impossible: before Node.js 22.15, on Windows, and in a process with an IPC channel to its
 * parent (the restart would lose the channel).
 */
export function replaceProcess({ flags, environment }: ProcessStart): void {
  // Only the types of newer releases of Node.js declare execve.
  const { execve } = process as { execve?: (file: string, args: string[], env: NodeJS.ProcessEnv) => void };
  if (execve === undefined || process.platform === 'win32' || process.channel !== undefined) return;
  const args = [process.execPath, ...flags, ...process.execArgv, ...process.argv.slice(1)];
  exitIfSignalled();
  execve.call(process, process.execPath, args, { ...process.env, ...environment });
}
