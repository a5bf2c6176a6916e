import { existsSync } from 'node:fs';

/**
 * True if the tests run in CI, as root and on Debian. Such a run installs the programs that some tests need, so a test whose
 * program is missing fails instead of being skipped.
 */
export const REQUIRED =
  process.env.CI === 'true' && process.getuid?.() === 0 && existsSync('/etc/debian_version');
