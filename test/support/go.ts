import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';

/**
 * All tests and checks build with these flags, so that the dependencies are compiled only once. `sdk/go/check.sh` has the same flags. With
 * `-trimpath`, a copy of the sources shares the build cache too.
 */
export const GO_ENVIRONMENT = {
  GOFLAGS: '-race -trimpath -buildvcs=false',
  GORACE: 'halt_on_error=1 atexit_sleep_ms=0',
};

/** True if Go 1.26 or newer is installed, with the C compiler that its race detector needs. */
export function hasGo(): boolean {
  const { stdout } = spawnSync('go', ['env', 'GOVERSION', 'CGO_ENABLED'], { encoding: 'utf8' });
  return Number(/^go1\.(\d+).*\n1$/m.exec(stdout ?? '')?.[1]) >= 26;
}

/** Runs `go` in a folder, and returns its output. Rejects with the output if it fails. */
export async function go(cwd: string, args: readonly string[], environment = {}): Promise<string> {
  const env = { ...process.env, ...GO_ENVIRONMENT, ...environment };
  try {
    return (await promisify(execFile)('go', args, { cwd, env, maxBuffer: 64 << 20 })).stdout;
  } catch (error) {
    const { message, stdout } = error as Error & { stdout?: string };
    throw new Error(`${message}\n${stdout ?? ''}`);
  }
}
