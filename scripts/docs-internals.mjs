// Generates docs/internals/modules.md and rules.md from the lists in test/unit/tidy. With --check, fails if a page is out of date.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadTs, root } from './load-ts.mjs';
import { writePage } from './page.mjs';

const notice = (source) =>
  `<!-- Generated from ${source} by scripts/docs-internals.mjs. Edit ${source} instead. -->`;

const { MODULES } = await loadTs('test/unit/tidy/modules.ts');
const modules = Object.entries(MODULES).map(([module, { purpose }]) => `| \`${module}\` | ${purpose} |\n`);
writePage(
  'docs/internals/modules.md',
  `# Modules

${notice('test/unit/tidy/modules.ts')}

A *module* is a folder with one purpose. A subfolder that the table does not list, such as \`src/cluster/state/flow\`, belongs to the
module that contains it. \`test/unit/tidy/modules.ts\` lists what each module may import, and a test enforces that list.

| module | purpose |
|---|---|
${modules.join('')}`,
);

const { RULES } = await loadTs('test/unit/tidy/rule-list.ts');
const { titlesOf } = await loadTs('test/unit/tidy/rule-titles.ts');
const titles = titlesOf(
  readdirSync(join(root, 'test'), { recursive: true })
    .filter((file) => file.endsWith('.ts'))
    .sort()
    .map((file) => ({ path: `test/${file}`, text: readFileSync(join(root, 'test', file), 'utf8') })),
);
const rules = Object.entries(RULES).map(([name, statement]) => {
  const files = titles
    .filter(({ rule }) => rule === name)
    .map(({ path }) => `\`${path.slice('test/'.length)}\``);
  return `| **${name}** | ${statement} | ${[...new Set(files)].join(', ')} |\n`;
});
writePage(
  'docs/internals/rules.md',
  `# Rules that are easy to get wrong

${notice('test/unit/tidy/rule-list.ts')}

Each rule prevents an error that is easy to overlook. \`npx vitest run -t 'rule: '\` runs the tests of all rules. The files are below
\`test/\`. The tests in \`sim-runs/rules\` bring a whole cluster into the situation in which the rule matters, and first check that this
situation was reached.

| rule | content | tests |
|---|---|---|
${rules.join('')}`,
);
