import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { ROOT } from './root.js';

/**
 * Environment variable with the id of the process that has built the program. Several test projects of one run thus
 * build only once.
 */
const BUILT = 'TEST_DIST_BUILT_BY';

/** Global setup for Vitest: builds the program. Tests with real processes run the compiled program, as users do. */
export default function build(): void {
  if (process.env[BUILT] === String(process.pid)) return;
  const done = spawnSync(process.execPath, [join(ROOT, 'scripts/build.mjs')], { stdio: 'inherit' });
  if (done.status !== 0) throw new Error('the build failed');
  process.env[BUILT] = String(process.pid);
}
