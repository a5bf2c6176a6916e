/**
 * Goal: each row of the table of values in docs/using/languages.md arrives equal between all pairs of SDKs, as input and as result.
 *
 * A language has an entry in `LANGUAGES` and a program in values/, or in the tests of sdk/java. Its arguments are the names of all languages. For each row, the
 * program has its own copy of the example, in a field `value` of the portable type.
 * - It serves the function `ROW/LANGUAGE`, which returns that copy, or fails for good if the input differs from it.
 * - It runs that function of each language, and prints a line `{"row", "to", "problem"}`. The problem is '' if the result equals the copy.
 * - It keeps serving until it is killed.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { go, hasGo } from '../support/go.js';
import { hasMaven, javaProgram } from '../support/java.js';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../support/python.js';
import { RealCluster } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { byTier } from '../support/tier.js';

const PROGRAMS = join(ROOT, 'test/compat/values');

interface Language {
  readonly isInstalled: boolean;
  /** Builds the program in a folder, and returns its command. */
  prepare(folder: string): Promise<string[]>;
}

const LANGUAGES: Record<string, Language> = {
  typescript: {
    isInstalled: true,
    prepare: async () => [process.execPath, join(ROOT, 'dist/test/compat/values/program.js')],
  },
  python: { isInstalled: HAS_PYTHONS, prepare: async () => [PYTHONS.newest, join(PROGRAMS, 'program.py')] },
  go: {
    isInstalled: hasGo(),
    prepare: async (folder) => {
      const program = join(folder, 'values');
      await go(join(ROOT, 'sdk/go'), ['build', '-ldflags=-s', '-o', program, join(PROGRAMS, 'program.go')]);
      return [program];
    },
  },
  // Its build takes a minute.
  ...byTier<Record<string, Language>>(
    {},
    { java: { isInstalled: hasMaven(), prepare: () => javaProgram('Values') } },
  ),
};
const INSTALLED = Object.keys(LANGUAGES).filter((name) => REQUIRED || LANGUAGES[name]!.isInstalled);

const PAGE = readFileSync(join(ROOT, 'docs/using/languages.md'), 'utf8');
const TABLE = PAGE.split('\n## ').find((section) => section.startsWith('Values between languages'))!;
/** The first two columns: the name, and the JSON of the example. */
const ROWS = [...TABLE.matchAll(/^\| ([\w ]+) \| `(.+?)`/gm)].map(([, row, json]) => ({
  row: row!,
  json: json!,
}));

interface Report {
  readonly row: string;
  readonly to: string;
  readonly problem: string;
}

const programs: ChildProcess[] = [];
const reports: Record<string, Report[]> = {};
const logs: Record<string, string> = {};
let cluster: RealCluster;
let client: Client;

async function observe(language: string): Promise<void> {
  const [command, ...args] = await LANGUAGES[language]!.prepare(cluster.directory);
  const GEARMESH_ENDPOINT = cluster.endpoints.join();
  const env = {
    ...process.env,
    ...KEEP_BYTECODE,
    PYTHONPATH: join(ROOT, 'sdk/python/src'),
    GEARMESH_ENDPOINT,
  };
  const program = spawn(command!, [...args, ...INSTALLED], { env });
  programs.push(program);
  logs[language] = '';
  program.stderr.on('data', (chunk) => {
    logs[language] += chunk;
  });
  reports[language] = [];
  for await (const line of createInterface(program.stdout))
    if (reports[language].push(JSON.parse(line)) === ROWS.length * INSTALLED.length) return;
  throw new Error(`the program in ${language} has ended: ${logs[language]}`);
}

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
  await Promise.all(INSTALLED.map(observe));
});

afterAll(async () => {
  for (const program of programs) program.kill('SIGKILL');
  await client?.close();
  await cluster?.remove();
});

const send = (fn: string, json: string) =>
  client.run(fn, `{"value":${json}}`, { contentType: 'application/json' }).result;

describe.for(Object.keys(LANGUAGES))('%s', (language) => {
  describe.runIf(INSTALLED.includes(language))('with the portable types', () => {
    it.for(ROWS)('exchanges $row with each SDK', ({ row }) => {
      expect(reports[language]!.filter((one) => one.row === row)).toEqual(
        INSTALLED.map((to) => ({ row, to, problem: '' })),
      );
    });

    it.for(ROWS)('reads and writes the JSON of $row', async ({ row, json }) => {
      const { value } = await (await send(`${row}/${language}`, json)).json<{ value: string }>();
      if (row === 'instant') expect(new Date(value)).toEqual(new Date(JSON.parse(json)));
      else expect(value).toEqual(JSON.parse(json));
    });

    it('rejects the nil slice of Go with advice, unless its type accepts null', async () => {
      const result = send(`empty list/${language}`, 'null');
      if (language === 'go' || language === 'java')
        expect(await (await result).json()).toEqual({ value: [] });
      else await expect(result).rejects.toThrow('Go writes a nil slice');
    });

    it('detects another value, and warns of none', async () => {
      await expect(send(`duration/${language}`, '5')).rejects.toThrow('received');
      expect(logs[language]).not.toMatch(/misread|gearmesh\.Bytes|milliseconds|change/);
    });
  });
});
