/**
 * Measures all published figures in one run, and writes their tables into the manual. With the file of an earlier run as its
 * argument, it only writes the tables.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ROOT } from '../../support/root.js';
import { Results, withTables } from './results.js';
import { ARGUMENTS, PAGES } from './tables.js';

const file = process.argv[2] ?? join(ROOT, 'build/bench.json');
if (process.argv[2] === undefined) {
  const main = fileURLToPath(new URL('../main.js', import.meta.url));
  const { stdout, status } = spawnSync(process.execPath, [main, '--json', ...ARGUMENTS], {
    stdio: ['ignore', 'pipe', 'inherit'],
    maxBuffer: Infinity,
  });
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, stdout);
  if (status !== 0) throw new Error(`the benchmark has failed; ${file} has its other results`);
}
const results = new Results(JSON.parse(readFileSync(file, 'utf8')));
const texts = Object.entries(PAGES).map(
  ([page, tables]) => [page, withTables(readFileSync(join(ROOT, page), 'utf8'), tables, results)] as const,
);
for (const [page, text] of texts) writeFileSync(join(ROOT, page), text);
