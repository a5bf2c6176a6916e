/** Goal: the joined modules that the package exports behave like their sources. */
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../../support/root.js';

const ENTRIES = ['client', 'worker', 'testing', 'opentelemetry'];

const PROGRAM = `
const bySource = new Map(), problems = [];
for (const entry of ${JSON.stringify(ENTRIES)}) {
  const joined = await import('gearmesh/' + entry), source = await import('./dist/src/sdk/' + entry + '/index.js');
  if (Object.keys(joined).join() !== Object.keys(source).join()) problems.push(entry + ' has other exports');
  for (const [name, value] of Object.entries(joined)) {
    if (value?.name !== source[name]?.name) problems.push(name + ' is called ' + value.name);
    if (bySource.has(source[name]) && bySource.get(source[name]) !== value) problems.push(name + ' exists twice');
    bySource.set(source[name], value);
  }
}
console.log(JSON.stringify({ problems, names: [...bySource.values()].map((value) => value?.name) }));`;

it('the entries have the exports and names of their sources, and share each class', () => {
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', PROGRAM], { cwd: ROOT });
  expect(JSON.parse(String(printed))).toEqual({
    problems: [],
    names: expect.arrayContaining(['Client', 'Worker', 'GearmeshError']),
  });
});
