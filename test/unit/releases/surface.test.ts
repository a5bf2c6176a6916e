/**
 * Goal: everything that the last release offered still works. The tests compare its recorded surface
 * (its settings, commands, exit codes, errors, metrics, HTTP API and agent's file) with that of this checkout. Additions are
 * allowed.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { differences as differentValues } from '../../support/releases/contents.js';
import { LAST_RELEASE, RELEASES, releasesWith } from '../../support/releases/recorded.js';
import { agentValues } from './agent.js';
import { broken, changedDefaults } from './compare.js';
import { fieldsOf } from './fields.js';
import { type Surface, surface } from './surface.js';

/**
 * Defaults that were changed intentionally since the last release. The key is a setting, or a command with its flag. The value is the
 * new default.
 */
const CHANGED_DEFAULTS: Readonly<Record<string, string>> = {};

/** Parts of a release that were removed intentionally. The changelog has an upgrade step for each. */
const WITHDRAWN = [
  'response POST /v1/run/FUNCTION 202: missing',
  // They counted the lines that an import skipped. An import now stops at such a line.
  ...['unique_key_in_use', 'not_whole', 'rejected', 'unknown'].map(
    (field) => `output of gearmesh jobs import: field ${field}: missing`,
  ),
];

/** Commands whose JSON requires separate processes: the tests of the command line, the agent and the outbox check it. */
const NOT_OBSERVED = ['gearmesh dev', 'gearmesh agent status', 'gearmesh outbox status'];

const released = JSON.parse(readFileSync(join(RELEASES, LAST_RELEASE, 'surface.json'), 'utf8')) as Surface;

/** The observation runs every command, which takes minutes on a busy machine. */
const OBSERVE_MS = 600_000;

let today: Surface;
beforeAll(async () => {
  today = await surface();
}, OBSERVE_MS);

test('nothing of the last release is missing, and no type has changed', () => {
  expect(broken(released, today).filter((line) => !WITHDRAWN.includes(line))).toEqual([]);
});

const recordedValues = (version: string): unknown =>
  JSON.parse(readFileSync(join(RELEASES, version, 'agent/values.json'), 'utf8'));

test.each(releasesWith('agent'))("the agent's file of release %s yields the same values", (version) => {
  const values = agentValues(join(RELEASES, version, 'agent/agent.yaml'));
  expect(differentValues(recordedValues(version), values)).toEqual([]);
});

test("the agent's file of the last release uses every key", () => {
  const used = Object.keys(fieldsOf([recordedValues(LAST_RELEASE)]));
  const isUsed = (key: string): boolean =>
    used.some((path) => new RegExp(`^${key.replaceAll('*', '[^.]+')}$`).test(path));
  expect(Object.keys(released.agentFile).filter((key) => !isUsed(key))).toEqual([]);
});

test('the surface includes a successful response of every route', () => {
  const { routes, responses } = today.httpApi;
  const successes = Object.keys(responses).flatMap((name) => /^(.*) 2\d\d$/.exec(name)?.[1] ?? []);
  expect(new Set(successes)).toEqual(new Set(Object.keys(routes)));
});

test('only the listed defaults have changed', () => {
  expect(changedDefaults(released, today)).toEqual(CHANGED_DEFAULTS);
});

test('the surface includes the JSON of every command', () => {
  const withJson = Object.keys(today.commands).filter((name) => '--json' in today.commands[name]!.options);
  const observed = Object.keys(today.json).filter((name) => !name.includes(' --'));
  expect([...observed, ...NOT_OBSERVED].sort()).toEqual(withJson.sort());
});

describe('the comparison of surfaces finds', () => {
  type Mutable<T> = { -readonly [K in keyof T]: Mutable<T[K]> };

  /** Applies `change` to a copy of the present surface. Returns the differences. */
  const differences = (change: (later: Mutable<Surface>) => void): string[] => {
    const later = structuredClone(today) as Mutable<Surface>;
    change(later);
    return broken(today, later);
  };

  test.each<[string, (later: Mutable<Surface>) => void]>([
    ['setting segment-bytes: missing', (s) => delete s.settings['segment-bytes']],
    ['setting id: environment was GEARMESH_ID, is ID', (s) => (s.settings.id!.environment = 'ID')],
    ['setting id: type was text, is count', (s) => (s.settings.id!.type = 'count')],
    ['setting replicas: max was 99, is 9', (s) => (s.settings.replicas!.max = 9)],
    ['setting log-level: choice debug: missing', (s) => s.settings['log-level']!.choices!.shift()],
    ['command gearmesh status: missing', (s) => delete s.commands['gearmesh status']],
    [
      'command gearmesh submit: option --wait: missing',
      (s) => delete s.commands['gearmesh submit']!.options['--wait'],
    ],
    [
      'command gearmesh submit: option --wait: short form was -w, is undefined',
      (s) => delete s.commands['gearmesh submit']!.options['--wait']!.short,
    ],
    [
      'command gearmesh status: option --who: new and mandatory',
      (s) => {
        s.commands['gearmesh status']!.options['--who'] = { value: 'required', mandatory: true };
      },
    ],
    [
      'command gearmesh submit: arguments was [required] [optional], is [required] [required]',
      (s) => (s.commands['gearmesh submit']!.arguments = ['required', 'required']),
    ],
    ['exit code 4: was UNAVAILABLE, is TIMEOUT', (s) => (s.exitCodes['4'] = 'TIMEOUT')],
    ['reason NO_LEADER: exit was 4, is 5', (s) => (s.reasons.NO_LEADER!.exit = 5)],
    ['metric gearmesh_jobs: was gauge, is counter', (s) => (s.metrics.gearmesh_jobs!.type = 'counter')],
    ['metric gearmesh_phase: label phase: missing', (s) => s.metrics.gearmesh_phase!.labels.pop()],
    [
      'metric gearmesh_raft_role: label role: value leader: missing',
      (s) => s.metrics.gearmesh_raft_role!.values!.role!.shift(),
    ],
    [
      'output of gearmesh jobs get: field error.code: missing',
      (s) => delete s.json['gearmesh jobs get']!['error.code'],
    ],
    [
      'output of gearmesh version: field node: was string, is null|string',
      (s) => (s.json['gearmesh version']!.node = 'null|string'),
    ],
    ['environment variable GEARMESH_CONFIG: missing', (s) => s.environment.shift()],
    ['HTTP path /startupz: missing', (s) => s.http.splice(s.http.indexOf('/startupz'), 1)],
    ['route POST /v1/lease: missing', (s) => delete s.httpApi.routes['POST /v1/lease']],
    [
      'route GET /v1/jobs/ID: option wait: missing',
      (s) => s.httpApi.routes['GET /v1/jobs/ID']!.options.shift(),
    ],
    [
      'route POST /v1/lease: role worker: missing',
      (s) => (s.httpApi.routes['POST /v1/lease']!.permission = 'operate'),
    ],
    [
      'route POST /v1/jobs/ID/done: takes no body now',
      (s) => (s.httpApi.routes['POST /v1/jobs/ID/done']!.takesBody = false),
    ],
    ['response POST /v1/lease 204: missing', (s) => delete s.httpApi.responses['POST /v1/lease 204']],
    [
      'response POST /v1/lease 200: header cache-control: no-store: missing',
      (s) => s.httpApi.responses['POST /v1/lease 200']!.headers.shift(),
    ],
    [
      'response GET /v1/jobs/ID 200: field held.per_ms: missing',
      (s) => delete s.httpApi.responses['GET /v1/jobs/ID 200']!.json['held.per_ms'],
    ],
    ['HTTP status of NO_LEADER: was 503, is 500', (s) => (s.httpApi.statuses.NO_LEADER = 500)],
    ['agent key functions.*.keep.age: missing', (s) => delete s.agentFile['functions.*.keep.age']],
    [
      'agent key functions.*.keep: type boolean: missing',
      (s) => s.agentFile['functions.*.keep']!.types.shift(),
    ],
    [
      'agent key functions.*.at-once: max was 1000, is 9',
      (s) => (s.agentFile['functions.*.at-once']!.max = 9),
    ],
    ['agent key functions.*.as: is required now', (s) => (s.agentFile['functions.*.as']!.required = true)],
    ['metric gearmesh_agent_connected: missing', (s) => delete s.metrics.gearmesh_agent_connected],
  ])('%s', (difference, change) => {
    expect(differences(change)).toEqual([difference]);
  });

  test('a changed default', () => {
    const later = structuredClone(today) as Mutable<Surface>;
    later.settings['segment-bytes']!.default = '32MiB';
    later.commands['gearmesh work']!.options['--concurrency']!.default = '2';
    expect(broken(today, later)).toEqual([]);
    expect(changedDefaults(today, later)).toEqual({
      'segment-bytes': '32MiB',
      'gearmesh work --concurrency': '2',
    });
  });

  test('no difference in additions', () => {
    const found = differences((later) => {
      later.settings.more = { ...later.settings.id! };
      later.settings.replicas!.max = 999;
      later.commands['gearmesh status']!.arguments.push('optional');
      later.commands['gearmesh status']!.options['--more'] = { value: 'none' };
      later.metrics.gearmesh_jobs!.labels.push('more');
      later.json['gearmesh version']!.more = 'string';
    });
    expect(found).toEqual([]);
  });
});
