import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../../support/root.js';

it('npm pack in a clone without packages asks for npm ci', () => {
  const clone = mkdtempSync(join(tmpdir(), 'gearmesh-clone-'));
  onTestFinished(() => rmSync(clone, { recursive: true }));
  for (const folder of ['cmd', 'src', 'proto', 'examples']) mkdirSync(join(clone, folder));
  for (const path of ['package.json', 'package-lock.json', 'tsconfig.json', 'scripts'])
    cpSync(join(ROOT, path), join(clone, path), { recursive: true });
  const env = {
    ...process.env,
    NODE_PATH: '',
    npm_config_ignore_scripts: 'false',
    npm_config_update_notifier: 'false',
  };
  const { status, stderr } = spawnSync('npm', ['pack'], { cwd: clone, env, encoding: 'utf8' });
  expect(status).toBe(1);
  expect(stderr).toContain('The build needs the development dependencies. Run "npm ci"');
  expect(stderr).not.toContain('    at ');
});
