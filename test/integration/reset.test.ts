/** Goal: a stream that a proxy resets does not end the process of the client. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { ROOT } from '../support/root.js';

test('a process survives if it aborts a call because another one was reset', async () => {
  // Without a limit, the fault takes all memory of the machine.
  const script = 'ulimit -c 0 -d 1500000; exec "$0" dist/test/integration/reset-program.js';
  const { stdout } = await promisify(execFile)('bash', ['-c', script, process.execPath], { cwd: ROOT });
  expect(stdout).toBe('PERMISSION_DENIED,CANCELLED');
});
