import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../support/root.js';

/**
 * Goal: the script `prepare` does not disturb a cluster that is running from dist/. npm runs this script at the first `npx
 * gearmesh` in a checkout.
 */
it('preparing the package does not rewrite compiled programs that are up to date', () => {
  const programs = ['dist/cmd/gearmesh.js', 'dist/gearmesh.mjs'].map((path) => join(ROOT, path));
  const state = () => programs.map((path) => statSync(path)).map(({ ino, mtimeMs }) => ({ ino, mtimeMs }));
  const before = state();
  const done = spawnSync('npm', ['run', 'prepare'], { cwd: ROOT, encoding: 'utf8' });
  expect(done.status, done.stderr).toBe(0);
  expect(state()).toEqual(before);
});
