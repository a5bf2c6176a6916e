import { CliError } from './cli-error.js';

/** Throws on Windows. A node syncs its directories before it accepts a job, and Node.js cannot do that there. */
export function rejectWindows(): void {
  if (process.platform !== 'win32') return;
  throw new CliError(
    'FAILED',
    'a node cannot run on Windows',
    'run it in WSL 2 (https://learn.microsoft.com/windows/wsl/install) or in a Linux container',
  );
}
