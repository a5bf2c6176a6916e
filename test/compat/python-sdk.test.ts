/** Goal: the tests of the Python SDK pass. Those that need Django use the current packages, the others the oldest supported ones. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../support/python.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';

const SDK = join(ROOT, 'sdk/python');
const NEED_DJANGO = ['test_django.py', 'test_manual.py'];
const FILES = readdirSync(join(SDK, 'tests')).filter((name) => /^test_.*\.py$/.test(name));

it.runIf(HAS_PYTHONS || REQUIRED).each(FILES)(
  'sdk/python/tests/%s',
  async (file) => {
    const python = NEED_DJANGO.includes(file) ? PYTHONS.newest : PYTHONS.oldest;
    const environment = { ...KEEP_BYTECODE, PYTHONPATH: '' };
    const pytest = new ShellLine(`'${python}' -m pytest -q --tb=short tests/${file}`, {
      cwd: SDK,
      environment,
    });
    onTestFinished(async () => void (await pytest.stop()));
    const { code, stdout, stderr } = await pytest.ended;
    expect(code, stdout + stderr).toBe(0);
  },
  900_000,
);
