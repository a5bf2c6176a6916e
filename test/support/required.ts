import { existsSync } from 'node:fs';

/**
 * True in a CI run as root on Debian, which installs the programs that some tests need. A missing program then fails its test
 * instead of skipping it.
 */
export const REQUIRED =
  process.env.CI === 'true' && process.getuid?.() === 0 && existsSync('/etc/debian_version');
