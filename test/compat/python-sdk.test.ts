/** Goal: the tests of the Python SDK pass. Most use the oldest supported packages. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { schemaSql } from '../../src/tools/outbox/schema.js';
import { NO_POSTGRES, Postgres } from '../support/postgres.js';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../support/python.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { ShellLine } from '../support/shell.js';
import { byTier } from '../support/tier.js';

const SDK = join(ROOT, 'sdk/python');
const PACKAGES: Record<string, (keyof typeof PYTHONS)[]> = {
  'test_django.py': byTier(['newest'], ['oldest', 'newest']),
  'test_manual.py': ['newest'],
  'test_outbox.py': ['newest'],
  'test_values.py': ['oldest', 'newest'],
};
/** Flags of pytest. The installation from git builds a wheel too. */
const SELECTION = byTier<Record<string, string>>({ 'test_install.py': "-k 'not whl'" }, {});
const COSTLY = /^test_(django|outbox|processes|shared_calls|shared_waits)\.py$/;
const FILES = readdirSync(join(SDK, 'tests')).filter((name) => /^test_.*\.py$/.test(name));
const RUNS = FILES.flatMap((file) =>
  (PACKAGES[file] ?? ['oldest' as const]).map((packages) => [file, packages] as const),
);

let postgres: Postgres | undefined;
beforeAll(async () => {
  if (NO_POSTGRES) return;
  postgres = await Postgres.start();
  const db = await postgres.connect();
  await db.query(schemaSql('gearmesh_outbox'));
  await db.end();
});
afterAll(() => postgres?.remove());

for (const [file, packages] of RUNS)
  it.runIf(HAS_PYTHONS || REQUIRED)(
    `sdk/python/tests/${file} with the ${packages} packages`,
    { tags: COSTLY.test(file) ? 'long' : [], timeout: 900_000 },
    async () => {
      const python = PYTHONS[packages];
      const environment = { ...KEEP_BYTECODE, PYTHONPATH: '', TEST_DATABASE_URL: postgres?.url ?? '' };
      const pytest = new ShellLine(
        `'${python}' -m pytest -q --tb=short tests/${file} ${SELECTION[file] ?? ''}`,
        {
          cwd: SDK,
          environment,
        },
      );
      onTestFinished(async () => void (await pytest.stop()));
      const { code, stdout, stderr } = await pytest.ended;
      expect(code, stdout + stderr).toBe(0);
    },
  );
