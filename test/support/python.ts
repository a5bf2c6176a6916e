import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './root.js';

/** Interpreters that sdk/python/tools/install.sh creates: one with the oldest supported packages, and one with current ones. */
export const PYTHONS = {
  oldest: join(ROOT, 'build/python/oldest/bin/python'),
  newest: join(ROOT, 'build/python/newest/bin/python'),
} as const;

/** The packages are installed without bytecode, which each start would otherwise compile again. */
export const KEEP_BYTECODE = { PYTHONDONTWRITEBYTECODE: '' };

export const HAS_PYTHONS = Object.values(PYTHONS).every((path) => existsSync(path));
