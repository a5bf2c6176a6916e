import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ConfigError, loadServerConfig } from '../../../../src/server/config/index.js';

/** Configuration file, which the tests save in the encodings of various editors. */
const TEXT = '# Zürich\nid: n2\ndata-dir: /tmp/Zürich\njobs:\n  retention-ms: 10m\n';
const NBSP = '\u00a0';

let directory: string;
let file: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gearmesh-config-'));
  file = join(directory, 'gearmesh.yaml');
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function load(content: string | Uint8Array) {
  writeFileSync(file, content);
  return loadServerConfig({ flags: {}, environment: {}, file }, 'host');
}

function problems(content: string | Uint8Array): readonly string[] {
  try {
    load(content);
  } catch (error) {
    if (error instanceof ConfigError) return error.problems.map((problem) => problem.replace(file, 'F'));
    throw error;
  }
  throw new Error('expected the file to be refused');
}

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

test.each<[string, string | Uint8Array]>([
  ['UTF-8', TEXT],
  ['UTF-8 with a byte-order mark', `\ufeff${TEXT}`],
  ['UTF-16, little-endian, with a byte-order mark', utf16(`\ufeff${TEXT}`)],
  ['UTF-16, big-endian, with a byte-order mark', utf16(`\ufeff${TEXT}`).swap16()],
  ['line ends of Windows', TEXT.replaceAll('\n', '\r\n')],
  ['line ends of an old Mac', TEXT.replaceAll('\n', '\r')],
])('a configuration file can have %s', (_form, content) => {
  const { id, values, givenSettings, warnings } = load(content);
  expect([id, values['data-dir'], givenSettings, warnings]).toEqual([
    'n2',
    '/tmp/Zürich',
    { retentionMs: 600_000 },
    [],
  ]);
});

test.each([
  ['Latin-1', Buffer.from(TEXT, 'latin1')],
  ['UTF-16 without a byte-order mark', utf16('id: n2\n')],
  ['UTF-16 that is cut off', utf16(`\ufeff${TEXT}`).subarray(0, -1)],
  ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x23, 0, 0, 0])],
])('a file in %s is refused by its name', (_form, content) => {
  expect(problems(content)).toEqual([expect.stringMatching(/"F".*is not valid text: save it as UTF-8/)]);
});

test('U+FFFD is a character like any other', () => {
  const { values, warnings } = load('data-dir: /tmp/\ufffd');
  expect([values['data-dir'], warnings]).toEqual(['/tmp/\ufffd', []]);
});

test('an empty file and one beyond the bounds are refused, but one with only comments is not', () => {
  expect(problems('\n')).toEqual(['file F is empty: add settings, or leave the file out']);
  expect(problems(`peers: ${'['.repeat(100_000)}`)).toEqual(['file F is nested more than 1000 levels deep']);
  expect(load('# id: n1\n').warnings).toEqual([]);
});

describe('the error for an invalid file contains the position of', () => {
  const tab = 'YAML does not allow tabs for indentation: use spaces';
  const space = 'the character U+00A0 looks like a space but is not: replace it with a space';
  test.each([
    ['a tab', 'jobs:\n\tretention-ms: 10m\n', `F, line 2, column 1: ${tab}`],
    [
      'a tab after spaces',
      'jobs:\n  retention-ms: 10m\n  \tcancel-grace-ms: 1s\n',
      `F, line 3, column 3: ${tab}`,
    ],
    ['a no-break space after a key', `id:${NBSP}n1\ninsecure: true\n`, `F, line 1, column 4: ${space}`],
    [
      'no-break spaces for indentation',
      `jobs:\n${NBSP}${NBSP}retention-ms: 10m\n`,
      `F, line 2, column 1: ${space}`,
    ],
  ])('%s', (_what, content, message) => {
    expect(problems(content)[0]).toBe(`file ${message}`);
  });
});

describe('tabs and no-break spaces', () => {
  test('are not reported where YAML accepts them', () => {
    const valid = `id:\tn1 #${NBSP}first\ndata-dir: /tmp/a${NBSP}b\n# a\n\t# b\n`;
    expect(load(valid).values['data-dir']).toBe(`/tmp/a${NBSP}b`);
    expect(problems(`${valid}idd: n1\n`)).toEqual(['unknown setting idd (from file F): did you mean id?']);
  });
});

test.each([
  ['id: 007', 'id = 007 (from file F): YAML reads this as 7'],
  ['cluster-name: 1.10', 'YAML reads this as 1.1'],
  ['oidc-audience: 290107465421398017', 'YAML reads this as 290107465421398000'],
  ['limits: { jobs-max: 10.000 }', 'YAML reads this as 10:'],
  ['limits: { jobs-max: 1 }\nlimits.jobs-max: 2', 'limits.jobs-max has two different values'],
  ['data-dir: !env DATA', 'Unresolved tag: !env'],
  ['dashboard-hosts: *.example.com', 'put a value that begins with * in quotes'],
])('a value that YAML would change is rejected: %s', (text, problem) => {
  expect(problems(text)).toEqual([expect.stringContaining(problem)]);
});

test('other spellings of a value are accepted if their meaning is certain', () => {
  const { values } = load('id: "007"\ncluster-name: 7\ninsecure: True\nlimits: { jobs-max: 1e6 }');
  expect(values).toMatchObject({ id: '007', 'cluster-name': '7', insecure: true, 'limits.jobs-max': 1e6 });
});
