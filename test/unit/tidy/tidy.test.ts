// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the samples are code
/** Rules for the sources of this project. Each has samples that show that it can fail. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { importCircles, importsOf, wrongImports } from './imports.js';
import { FOLDERS, MODULES } from './modules.js';
import { RULES } from './rule-list.js';
import { ruleTitles } from './rule-titles.js';
import { bannedCalls, changelogForm, longFiles, machineTraces, unfinished } from './rules.js';
import type { Source } from './source.js';
import { codeOf, ROOT, repository, show } from './source.js';

const all = repository();
const file = (path: string, text: string): Source => ({ path, text });

test('the files of the repository are found', () => {
  expect(all.map((s) => s.path)).toEqual(
    expect.arrayContaining(['package.json', 'src/shared/base/invariant.ts']),
  );
});

describe('the rule that imports follow the table of modules', () => {
  test('holds in this repository', () => {
    expect(show(wrongImports(all))).toEqual([]);
  });

  test.each([
    ['src/cluster/state/a.ts', "import { b } from '../node/b.js';"],
    ['src/cluster/state/a.ts', "import { readFileSync } from 'node:fs';"],
    ['src/cluster/state/a.ts', "import '../../tools/cli/main.js';"],
    ['src/cluster/state/a.ts', "const b = await import('../node/b.js');"],
    ['src/cluster/state/a.ts', "export * from '../storage/wal.js';"],
    ['src/cluster/state/a.ts', "export { type B } from '../storage/wal.js';"],
    ['src/cluster/state/a.ts', "import {\n  b,\n  type C,\n} from '../storage/wal.js';"],
    ['src/cluster/storage/a.ts', "import { b } from '../consensus/types.js';"],
    ['src/cluster/storage/a.ts', "import type { b } from '../consensus/raft.js';"],
    ['src/server/api/grpc/a.ts', "import { b } from '../../../cluster/node/contract/interface.js';"],
    ['src/server/api/grpc/a.ts', "import type { b } from '../../../tools/cli/a.js';"],
    ['src/sdk/client/a.ts', "import { ERRORS } from '../../cluster/state/errors.js';"],
    ['src/sdk/client/a.ts', "import { b } from '../worker/b.js';"],
    ['src/cluster/node/a.ts', "import { RawNode } from '@coaty/consensus.raft/ported/rawnode.js';"],
    ['src/cluster/node/a.ts', "import { b } from '../../../test/b.js';"],
    ['src/dashboard/a.tsx', "import { b } from '../cluster/node/b.js';\nconst a = <p>{b}</p>;"],
    ['src/unheard-of/a.ts', "import { b } from '../../shared/base/b.js';"],
    ['cmd/a.ts', "import { b } from '../src/cluster/node/b.js';"],
  ])('rejects %s with %s', (path, text) => {
    expect(wrongImports([file(path, text)])).toHaveLength(1);
  });

  test.each([
    ['src/cluster/state/a.ts', "import { invariant } from '../../shared/base/invariant.js';"],
    ['src/cluster/state/a.ts', "import { b } from './commands/b.js';"],
    ['src/cluster/state/a.ts', "// import { b } from '../node/b.js';"],
    ['src/cluster/state/a.ts', 'const s = "import { b } from \'../node/b.js\';";'],
    ['src/cluster/storage/a.ts', "import type { LogEntry } from '../consensus/types.js';"],
    ['src/sdk/worker/a.ts', "import { b } from '../client/b.js';"],
    ['cmd/a.ts', "import { main } from '../src/tools/cli/main.js';"],
    ['test/bench/a.ts', "import { b } from '../../src/tools/cli/main.js';"],
  ])('accepts %s with %s', (path, text) => {
    expect(show(wrongImports([file(path, text)]))).toEqual([]);
  });

  test('states the rule for the six folders first', () => {
    expect(readdirSync(join(ROOT, 'src')).sort()).toEqual(Object.keys(FOLDERS).sort());
    const source = file('src/cluster/state/a.ts', "import type { b } from '../../server/config/b.js';");
    expect(wrongImports([source])).toMatchObject([{ message: 'src/cluster must not import src/server' }]);
  });

  test('docs/internals/code.md describes each folder with its imports, in the order of the modules', () => {
    const page = all.find(({ path }) => path === 'docs/internals/code.md')!.text.replaceAll('\n  ', ' ');
    const described = [...page.matchAll(/^- \*\*`(\w+)`\*\* .* It imports (.*)/gm)].map(
      ([, folder, imports]) => [folder, imports!.match(/(?<=`)\w+(?=`)/g) ?? []],
    );
    expect(described).toEqual(Object.entries(FOLDERS));
    const folders = Object.keys(MODULES).flatMap((module) => /^src\/(\w+)/.exec(module)?.[1] ?? []);
    expect(folders.filter((folder, at) => folder !== folders[at - 1])).toEqual(Object.keys(FOLDERS));
  });

  test('no files import one another in a circle', () => {
    expect(importCircles(all)).toEqual([]);
  });

  test('detects circles, including those of type imports', () => {
    const circle = [
      file('src/shared/base/a.ts', "import { b } from './b.js';"),
      file('src/shared/base/b.ts', "import type { c } from './c.js';"),
      file('src/shared/base/c.ts', "import { a } from './a.js';"),
      file('src/shared/base/d.ts', "import { a } from './a.js';"),
    ];
    expect(importCircles(circle)).toEqual([
      ['src/shared/base/a.ts', 'src/shared/base/b.ts', 'src/shared/base/c.ts'],
    ]);
  });

  test.each([
    ['scripts/a.mjs', "import './b.mjs';", 'scripts/b.mjs', "await import('./a.mjs');"],
    [
      'cmd/a.ts',
      "import '../src/tools/cli/b.js';",
      'src/tools/cli/b.tsx',
      "export type * from '../../../cmd/a.js';",
    ],
    ['test/a.ts', "import './b.js';", 'test/b.ts', "type A = import('./a.js').A;"],
  ])('detects a circle through %s', (a, first, b, second) => {
    expect(importCircles([file(a, first), file(b, second)])).toEqual([[a, b]]);
  });

  test.each([
    ['from sdk.a import A', 1],
    ['import os, sdk.a as a', 1],
    ['from . import a', 1],
    ['from .a import A', 1],
    ['from sdk import (\n    c,  # )\n    a,\n)', 1],
    ['from sdk import A', 1],
    ['if TYPE_CHECKING:\n    from sdk.a import A', 1],
    ['def f():\n    import sdk.a', 1],
    ['from sdk import (\n    c,\n)', 0],
    ['# import sdk.a', 0],
  ])('finds for the Python import %j %i circles', (text, count) => {
    const modules = { __init__: 'from sdk.a import A', a: 'from sdk.b import B', b: text, c: '' };
    const sources = Object.entries(modules).map(([name, code]) =>
      file(`sdk/python/src/sdk/${name}.py`, code),
    );
    expect(importCircles(sources)).toHaveLength(count);
  });

  test('detects every form of import', () => {
    const text = [
      "import a from './a.js';",
      "import * as b from './b.js';",
      "import type { C } from './c.js';",
      "import D, { type E } from './d.js';",
      "import './e.js';",
      "export * from './f.js';",
      "export type { G } from './g.js';",
      "const h = await import('./h.js');",
      "type I = import('./i.js').I;",
    ].join('\n');
    expect(importsOf(file('x.ts', text)).map((i) => [i.specifier, i.typeOnly])).toEqual([
      ['./a.js', false],
      ['./b.js', false],
      ['./c.js', true],
      ['./d.js', false],
      ['./e.js', false],
      ['./f.js', false],
      ['./g.js', true],
      ['./h.js', false],
      ['./i.js', false],
    ]);
  });
});

describe('codeOf removes comments, strings and regular expressions from', () => {
  test.each([
    ["a('b // c') // d", "a('      ')     "],
    ['a /* b\nc */ d', 'a     \n     d'],
    ['`a ${b(`c`)} d`', '`  ${b(` `)}  `'],
    ['a = /[\'"]/.test(b) / 2 / 1', 'a =       .test(b) / 2 / 1'],
    ['f(/[/]/g, 1)', 'f(      , 1)'],
    ["'it\\'s' + x", "'     ' + x"],
    ['`${{ a: 1 }.a}` + b', '`${{ a: 1 }.a}` + b'],
  ])('%s', (text, code) => {
    expect(codeOf(text)).toBe(code);
  });
});

describe('the rule that only adapters use clocks, timers and randomness', () => {
  test('holds in this repository', () => {
    expect(show(bannedCalls(all))).toEqual([]);
  });
  test.each([
    'const t = Date.now();',
    'const t = new Date();',
    'const r = Math.random();',
    'const t = performance.now();',
    'setTimeout(() => {}, 1);',
    'setInterval(f, 1);',
    'setImmediate(f);',
    'globalThis.process.hrtime.bigint();',
    "import { randomBytes } from 'node:crypto';",
    "import { setTimeout as sleep } from 'node:timers/promises';",
    'const s = `${Date.now()}`;',
  ])('rejects %s', (text) => {
    expect(bannedCalls([file('src/cluster/node/a.ts', text)])).toHaveLength(1);
  });
  test.each([
    ['src/shared/base/time/system-clock.ts', 'Date.now();'],
    ['src/sdk/worker/a.ts', 'setTimeout(f, 1);'],
    ['src/cluster/node/a.ts', 'clock.setTimer(1, f); // not setTimeout(f, 1)'],
    ['src/cluster/node/a.ts', 'new Date(clock.wallMs());'],
    ['test/unit/a.test.ts', 'Date.now();'],
  ])('accepts %s with %s', (path, text) => {
    expect(bannedCalls([file(path, text)])).toEqual([]);
  });
});

describe('the limit of 500 lines per file', () => {
  test('holds in this repository', () => {
    expect(show(longFiles(all))).toEqual([]);
  });
  test('rejects longer files', () => {
    expect(longFiles([file('src/cluster/node/a.ts', 'a\n'.repeat(501))])).toHaveLength(1);
    expect(longFiles([file('src/cluster/node/a.ts', 'a\n'.repeat(500))])).toEqual([]);
  });
});

describe('the list of rules that are easy to get wrong', () => {
  const shown = file('test/unit/a.test.ts', "it('rule: first thing - it holds', () => {});");

  test('matches the tests in this repository', () => {
    expect(show(ruleTitles(all, Object.keys(RULES)))).toEqual([]);
  });
  test('is accepted if it matches the tests', () => {
    expect(ruleTitles([shown], ['first thing'])).toEqual([]);
  });
  test.each([
    ['a rule that no test shows', []],
    ['a test of a rule that it does not have', [shown, file('test/b.ts', "it('rule: other - x')")]],
    ['a title of another form', [shown, file('test/b.ts', "it('rule: first thing, it holds')")]],
  ])('is rejected for %s', (_, sources) => {
    expect(ruleTitles(sources, ['first thing'])).toHaveLength(1);
  });
});

describe('the rule against unfinished work', () => {
  test('holds in this repository', () => {
    expect(show(unfinished(all))).toEqual([]);
  });
  test.each([`// ${'TO'}DO: later`, `# ${'FIX'}ME`, `${'XX'}X`])('rejects %s', (text) => {
    expect(unfinished([file('docs/a.md', text)])).toHaveLength(1);
  });
});

describe('the rule against traces of a single machine', () => {
  test('holds in this repository', () => {
    expect(show(machineTraces(all))).toEqual([]);
  });
  test.each([
    `cd /${'work'}/main`,
    `https://${'registry'}.example.org/gearmesh`,
    `"resolved": "${'http'}://10.0.0.1/a.tgz"`,
  ])('rejects %s', (text) => {
    expect(machineTraces([file('docs/a.md', text)])).toHaveLength(1);
  });
  test('accepts similar paths', () => {
    expect(machineTraces([file('docs/a.md', `docs/${'work'}/a.md and ./${'work'}/b`)])).toEqual([]);
  });
});

describe('the form of the changelog', () => {
  test('is correct in this repository', () => {
    const changelog = all.find((s) => s.path === 'CHANGELOG.md');
    expect(changelog).toBeDefined();
    expect(show(changelogForm(changelog!))).toEqual([]);
  });
  const summary = '\n\n- x\n- y\n- z\n\n';
  const good = `# Changelog\n\n## [Unreleased]\n\n### Added\n\n- a\n\n## [0.2.0] - 2026-01-31${summary}## [0.1.0] - 2026-01-01${summary}`;
  test('accepts a correct changelog', () => {
    expect(show(changelogForm(file('CHANGELOG.md', good)))).toEqual([]);
  });
  test.each([
    ['no title', good.replace('# Changelog', '# History')],
    ['no Unreleased', good.replace('## [Unreleased]\n', '')],
    ['an unknown kind', good.replace('### Added', '### New')],
    ['a change without its kind', good.replace('### Added\n', '')],
    ['a release without a summary', good.replace(summary, '\n')],
    ['a summary of two lines', good.replace('- z\n', '')],
    ['a release without its date', good.replace(' - 2026-01-31', '')],
    ['Unreleased with a date', good.replace('[Unreleased]', '[Unreleased] - 2026-01-31')],
    ['releases out of order', good.replace('0.2.0', '0.0.9')],
  ])('rejects %s', (_, text) => {
    expect(changelogForm(file('CHANGELOG.md', text))).not.toEqual([]);
  });
});

describe('generated files', () => {
  const scripts = readdirSync(join(ROOT, 'scripts')).filter((name) => /^(docs-.*|proto)\.mjs$/.test(name));
  const check = (script: string, cwd = ROOT) =>
    spawnSync(process.execPath, [join(ROOT, 'scripts', script), '--check'], { cwd, encoding: 'utf8' });

  test('have scripts that check them', () => {
    expect(scripts).toEqual(expect.arrayContaining(['docs-config.mjs', 'docs-cli.mjs', 'proto.mjs']));
    expect(existsSync(join(ROOT, 'docs/reference/configuration.md'))).toBe(true);
  });
  test.each(scripts)(
    'are up to date: %s --check',
    (script) => {
      const done = check(script);
      expect(done.stderr).toBe('');
      expect(done.status).toBe(0);
    },
    300_000,
  );
  test('are reported if they are out of date', () => {
    const code =
      "process.argv.push('--check'); const { writePage } = await import('./scripts/page.mjs'); writePage('docs/reference/configuration.md', 'old')";
    const done = spawnSync(process.execPath, ['--input-type=module', '-e', code], {
      cwd: ROOT,
      encoding: 'utf8',
    });
    expect(done.status).toBe(1);
    expect(done.stderr).toContain('docs/reference/configuration.md is out of date');
  });
});
