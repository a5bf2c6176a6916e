/** Goal: every test file runs in exactly one of `npm test`, the rest of `.ci/run`, and `.ci/run long clusters`. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from './source.js';

const text = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const projectsIn = (commands: string): string[] =>
  [...commands.matchAll(/--project ([\w-]+)/g)].map((match) => match[1]!);

/** One entry for each file of each project. */
const listed = JSON.parse(
  execFileSync(process.execPath, ['node_modules/vitest/vitest.mjs', 'list', '--filesOnly', '--json'], {
    cwd: ROOT,
    encoding: 'utf8',
  }),
) as { readonly file: string; readonly projectName: string }[];

it('each test file is in exactly one project', () => {
  const files = readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' });
  expect(listed.map(({ file }) => relative(join(ROOT, 'test'), file)).sort()).toEqual(
    files.filter((file) => /\.test\.\w+$/.test(file)).sort(),
  );
});

it('a test with the tag long is in a project that a part of the long tier runs whole', () => {
  const run = text('.ci/run');
  const whole = [
    ...run.matchAll(/^(?:serial_)?processes\(\) \{[^}]+|^ {4}(?:seeds|torture)\)[^;]+;;/gm),
  ].flatMap(([commands]) => projectsIn(commands));
  const tagged = listed.filter(({ file }) =>
    /\btags\b.*'long'|@module-tag\slong/.test(readFileSync(file, 'utf8')),
  );
  expect(tagged.length).toBeGreaterThan(0);
  expect(tagged.filter(({ projectName }) => !whole.includes(projectName))).toEqual([]);
});

it('each project is run once, by npm test or by .ci/run', () => {
  const { scripts } = JSON.parse(text('package.json')) as { readonly scripts: { readonly test: string } };
  const [checks, long] = text('.ci/run').split('\nlong() {');
  const clusters = /clusters\)[^;]+;;/.exec(long!)![0];
  expect([...projectsIn(scripts.test), ...projectsIn(checks!), ...projectsIn(clusters)].sort()).toEqual(
    [...new Set(listed.map(({ projectName }) => projectName))].sort(),
  );
});
