/** Goal: the file of `gearmesh apply` is read as it was typed, each mistake has its line, and the JSON Schema agrees with the reader. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Ajv } from 'ajv';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { YamlFile } from '../../../../src/server/schedule-file/yaml-file.js';
import { readSetUp, SET_UP_SCHEMA } from '../../../../src/tools/cli/set-up/file.js';
import { ROOT } from '../../../support/root.js';

const read = (text: string) => new YamlFile('f', text, readSetUp);
const inShop = (...lines: string[]): string =>
  `set: s\nnamespaces:\n  shop:\n${lines.map((line) => `    ${line}\n`).join('')}`;

it('gives equal values equal texts, and keeps names as they were typed', () => {
  const { things } = read(
    inShop(
      'queues:',
      '  007: { rate: 60/60s, backoff: 120s, backoff-multiplier: 1.50, ordered: True, keys: { 1.10: { weight: 2.0 } } }',
    ),
  ).declaration!;
  expect(things.map(({ names, values }) => [names, values])).toEqual([
    [['shop', '007'], { rate: '60/m', backoff: '2m', 'backoff-multiplier': '1.5', ordered: 'true' }],
    [['shop', '007', '1.10'], { weight: '2' }],
  ]);
});

it.each(['meta', 'payload'])('reads the numbers of a payload in the namespace %s', (namespace) => {
  const text = inShop('schedules: [{ name: a, function: f, every: 1h, key: 007, payload: { n: 1 } }]');
  const [thing] = read(text.replace('shop', namespace)).declaration!.things;
  expect(thing!.schedule).toMatchObject({ key: '007', payload: { n: 1 } });
});

const nested = (name: string, inner: string): string => `&${name} [${Array(20).fill(inner).join(', ')}]`;

it.each(
  [
    ['set: s\n', 'f:1: namespaces: is required'],
    ['set: my teams\nnamespaces: {}\n', 'f:1: set: must begin with a letter or digit'],
    [inShop(), 'f:3: namespaces.shop: expected a mapping'],
    [inShop('queue: {}'), 'f:4: namespaces.shop.queue: unknown key: did you mean queues?'],
    [inShop('queues: [mail]'), 'f:4: namespaces.shop.queues: expected a mapping with a name'],
    [inShop('queues:', '  "mail ": {}'), 'f:5: namespaces.shop.queues.mail : expected a name without spaces'],
    [inShop('queues:', `  ${'x'.repeat(256)}: {}`), 'is longer than 255 bytes'],
    [
      inShop('queues:', '  mail:', '    running: 0'),
      'f:6: namespaces.shop.queues.mail.running: expected a whole',
    ],
    [inShop('queues:', '  mail:', '    running:'), 'f:6: namespaces.shop.queues.mail.running: has no value'],
    [
      inShop('queues: { mail: { attempts: 3, retry-for: 1d } }'),
      'attempts: cannot be combined with retry-for',
    ],
    [inShop('queues: { mail: { reset: true } }'), 'reset: unknown key'],
    [inShop('shared-limits: { llm: { running: 1 } }'), 'llm.functions: is required'],
    [
      inShop('grants:', '- { principal: bob, role: viewer }'),
      'f:5: namespaces.shop.grants[0].principal: must be',
    ],
    [inShop('grants: [{ principal: "cert:a", role: admin }]'), 'role: would apply beyond this namespace'],
    [inShop('grants: [{ principal: "cert:a", role: viewer }]').replace('shop', 'sh*'), 'would apply beyond'],
    [inShop('grants: [{ principal: "cert:a", role: viewer, function: [] }]'), 'function: is an empty list'],
    [inShop('grants: [{ principal: "token:a", role: viewer, secret: x }]'), 'secret: unknown key'],
    [
      'set: s\nnamespaces: {}\ngrants: [{ principal: "cert:a", role: viewer }]',
      'f:3: grants[0].namespace: is required',
    ],
    [
      inShop('schedules:', '- { name: a, function: f }', '- { name: a, function: g }'),
      'f:6: namespaces.shop.schedules[1].name: occurs twice',
    ],
    [`set: s\nnamespaces: ${'['.repeat(100_000)}`, 'the file is nested more than'],
    ['set: s\nnamespaces: &self { a: *self }', 'with its aliases, the file is larger than'],
    ['// teams\n{"set":"s","namespaces":{}}', 'a comment begins with #'],
    [
      `a: &a {${Array.from({ length: 1_000 }, (_, i) => `k${i}: 1`)}}\nb: [${Array(1_000).fill('{<<: *a}')}]`,
      'with its aliases',
    ],
    [
      `a: ${nested('a', 'x')}\nb: ${nested('b', '*a')}\nc: ${nested('c', '*b')}\nd: ${nested('d', '*c')}\ne: ${nested('e', '*d')}`,
      'with its aliases',
    ],
    [`a: &a ${'x'.repeat(300_000)}\nb: ${nested('b', '*a')}`, 'with its aliases'],
  ].map(([text, problem]) => ({ text: text!, problem: problem! })),
)('reports $problem', ({ text, problem }) => {
  const file = read(text);
  expect(file.declaration).toBeNull();
  expect(file.problems[0]).toContain(problem);
});

describe('the JSON Schema', () => {
  const isValid = new Ajv({ allowUnionTypes: true }).compile(SET_UP_SCHEMA);
  const verdicts = (content: unknown): [schema: boolean, reader: boolean] => [
    isValid(JSON.parse(JSON.stringify(content))),
    read(JSON.stringify(content)).declaration !== null,
  ];

  it('is the one that the package contains, and accepts the example', () => {
    expect(JSON.parse(readFileSync(join(ROOT, 'docs/reference/set-up.schema.json'), 'utf8'))).toEqual(
      SET_UP_SCHEMA,
    );
    expect(verdicts(parse(readFileSync(join(ROOT, 'examples/teams.yaml'), 'utf8')))).toEqual([true, true]);
  });

  interface Part {
    readonly properties?: Record<string, Part>;
    readonly additionalProperties?: Part | false;
    readonly items?: Part;
    readonly required?: string[];
  }
  const REQUIRED: Record<string, unknown> = {
    set: 's',
    namespaces: {},
    principal: 'cert:a',
    role: 'viewer',
    name: 'n',
    function: 'f',
    functions: ['f'],
  };
  const SAMPLES = [
    ...[0, 1, '1', 1.5, -1, true, false, null, '', [], ['f'], {}],
    ...[
      'none',
      '90s',
      '5 s',
      '10/s',
      '5/2h',
      '1GiB',
      'skip',
      'both',
      'high',
      'viewer',
      'admin',
      'group:a',
      '2030-01-31',
    ],
  ];

  /** Yields each key of the schema, with a function that returns a file in which the key has a given value. */
  function* keysIn(
    part: Part,
    path: string,
    wrap: (value: unknown) => unknown,
  ): Generator<[string, typeof wrap]> {
    if (part.items?.properties) yield* keysIn(part.items, `${path}[]`, (value) => wrap([value]));
    if (part.additionalProperties)
      yield* keysIn(part.additionalProperties, `${path}.*`, (value) => wrap({ x: value }));
    const base = Object.fromEntries((part.required ?? []).map((key) => [key, REQUIRED[key]]));
    if (path === '.grants[]') base.namespace = '*';
    for (const [key, inner] of Object.entries(part.properties ? { ...part.properties, unknown: {} } : {})) {
      const withKey = (value: unknown): unknown => wrap({ ...base, [key]: value });
      yield [`${path}.${key}`, withKey];
      yield* keysIn(inner, `${path}.${key}`, withKey);
    }
  }

  /** The schema leaves the texts of times, and upper bounds, to the reader. */
  const isLeftToReader = (key: string, value: unknown): boolean =>
    /\.(start|end)$/.test(key) || (key.endsWith('.backoff-jitter') && value === 1.5);
  /** The reader takes these as texts, and an editor suggests quotes. */
  const needsQuotes = (value: unknown): boolean => typeof value === 'boolean';

  it.each([...keysIn(SET_UP_SCHEMA, '', (value) => value)])(
    'agrees with the reader on %s',
    (key, fileWith) => {
      const results = [undefined, ...SAMPLES].map((value) => ({ value, both: verdicts(fileWith(value)) }));
      const differing = results.filter(({ value, both: [schema, reader] }) =>
        schema ? !reader && !isLeftToReader(key, value) : reader && !needsQuotes(value),
      );
      expect(differing).toEqual([]);
      expect(results.slice(1).some(({ both }) => both.every(Boolean))).toBe(!key.endsWith('.unknown'));
    },
  );
});
