// Configuration for tests against a planted bug. The environment variable PLANTED_BUG names the bug; empty: the unchanged code.
import { relative } from 'node:path';
import { defineConfig } from 'vitest/config';
import { ROOT } from '../support/root.js';
import { mutated, sources } from './mutant.js';
import { MUTANTS } from './planted/index.js';

const mutant = MUTANTS.find(({ name }) => name === process.env.PLANTED_BUG);
const changed = mutant === undefined ? new Map<string, string>() : mutated(mutant, sources());

export default defineConfig({
  root: ROOT,
  plugins: [{ name: 'plant', enforce: 'pre', load: (path: string) => changed.get(relative(ROOT, path)) }],
  // By default, a file does not load if it uses a tag that this configuration lacks.
  test: { include: ['test/**/*.test.ts'], testTimeout: 240_000, strictTags: false },
});
