/** The structure of a set-up file. Its reader and its JSON Schema both follow from `FILE`. */
import { tokenNameProblem } from '../../../cluster/state/access/names.js';
import { isMapping, type Path, type Report, Section } from '../../../server/schedule-file/declaration.js';
import type { Schema } from './keys.js';
import type { Kind, Names, Thing } from './kind.js';
import { GRANT, grantSchema, readGrants } from './kinds/grants.js';
import { KEY, QUEUE } from './kinds/queues.js';
import { QUOTA } from './kinds/quotas.js';
import { scheduleSchema } from './kinds/schedule-values.js';
import { readSchedules, SCHEDULE } from './kinds/schedules.js';
import { SHARED_LIMIT } from './kinds/shared-limits.js';
import { checkName } from './names.js';

/** In the order of an apply. Grants are last, so that a team gets access only when its limits are in force. */
export const KINDS: readonly Kind[] = [QUOTA, QUEUE, KEY, SHARED_LIMIT, SCHEDULE, GRANT];

export interface SetUpFile {
  readonly set: string;
  readonly things: readonly Thing[];
}

interface Place {
  readonly path: Path;
  /** The names of the enclosing entries, from the namespace on. */
  readonly names: readonly string[];
  readonly set: string;
  readonly report: Report;
}

interface Shape {
  readonly schema: Schema;
  read(value: unknown, place: Place): Thing[];
}

/** A mapping with the keys of a kind, and with further parts. */
function mapping(
  kind: Kind | null,
  parts: Readonly<Record<string, Shape>> = {},
  more: readonly string[] = [],
): Shape {
  const keys = kind?.keys ?? [];
  const required = kind?.essential === undefined ? more : [kind.essential];
  const properties = Object.fromEntries([
    ...keys.map(({ name, schema }) => [name, schema]),
    ...Object.entries(parts).map(([name, { schema }]) => [name, schema]),
  ]);
  return {
    schema: {
      type: 'object',
      properties,
      ...(required.length > 0 && { required }),
      additionalProperties: false,
    },
    read(value, place) {
      const { path, names, report } = place;
      const section = new Section(value, path, report, Object.keys(properties), required);
      const given = keys.filter(({ name }) => name in section.values);
      for (const key of given) {
        const first = given.find(({ setting }) => setting === key.setting)!;
        if (first !== key) section.problem(key.name, `cannot be combined with ${first.name}`);
      }
      const values = Object.fromEntries(given.map((key) => [key.name, key.read(section)]));
      const inner = Object.entries(section.values).flatMap(([name, part]) =>
        Object.hasOwn(parts, name) ? parts[name]!.read(part, { ...place, path: [...path, name] }) : [],
      );
      return kind === null ? inner : [{ kind, names: names as Names, values, path }, ...inner];
    },
  };
}

/** A mapping from names to entries. */
function named(description: string, entry: Shape): Shape {
  return {
    schema: { description, type: 'object', additionalProperties: entry.schema },
    read(value, place) {
      if (!isMapping(value)) return refuse(place, 'expected a mapping with a name for each entry');
      return Object.entries(value).flatMap(([name, inner]) => {
        const path = [...place.path, name];
        const names = [...place.names, name];
        return checkName(name, path, place.report) ? entry.read(inner, { ...place, path, names }) : [];
      });
    },
  };
}

function list(description: string, items: Schema, read: Shape['read']): Shape {
  return {
    schema: { description, type: 'array', items },
    read: (value, place) =>
      Array.isArray(value)
        ? value.flatMap((item, at) => read(item, { ...place, path: [...place.path, at] }))
        : refuse(place, 'expected a list, with "-" before each item'),
  };
}

function refuse({ path, report }: Place, problem: string): Thing[] {
  report(path, problem);
  return [];
}

const grants = (description: string, isTop: boolean): Shape =>
  list(description, grantSchema(isTop), (item, { path, report, names }) =>
    readGrants(item, path, report, names[0]),
  );

const NAMESPACE = mapping(null, {
  quota: mapping(QUOTA),
  grants: grants('Roles of callers in this namespace, as with "gearmesh access grant".', false),
  queues: named(
    'Functions, each with the flags of "gearmesh queues limit" and "gearmesh queues defaults".',
    mapping(QUEUE, { keys: named('Keys, each with the flags of "gearmesh queues key".', mapping(KEY)) }),
  ),
  'shared-limits': named(
    'Shared limits, each with the flags of "gearmesh limits set".',
    mapping(SHARED_LIMIT),
  ),
  schedules: list(
    'Schedules, as in the file of "gearmesh schedules apply".',
    scheduleSchema(),
    (item, place) => readSchedules(item, place.path, place.report, place.names[0]!, place.set),
  ),
});

const SET: Shape = {
  schema: {
    description: 'Name of the set, which owns what the file declares.',
    type: ['string', 'number'],
    minimum: 0,
    pattern: '^[A-Za-z0-9][\\w.-]{0,63}$',
  },
  read(value, place) {
    const problem = typeof value === 'string' ? tokenNameProblem(value) : 'expected a name';
    return problem === null ? [] : refuse(place, problem);
  },
};

/** `namespaces` is required, so that a file that was cut after its first line does not prune everything. */
const FILE = mapping(
  null,
  {
    set: SET,
    grants: grants('Roles of callers in several namespaces, and administrators.', true),
    namespaces: named('Namespaces by name.', NAMESPACE),
  },
  ['set', 'namespaces'],
);

export const SET_UP_SCHEMA: Schema = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'The file of "gearmesh apply"',
  ...FILE.schema,
};

/** The result is meaningless if a mistake was reported. */
export function readSetUp(content: unknown, report: Report): SetUpFile {
  const set = isMapping(content) && typeof content.set === 'string' ? content.set : '';
  const things = FILE.read(content, { path: [], names: [], set, report });
  const schedules = new Set<string>();
  for (const { names, path } of things.filter(({ kind }) => kind === SCHEDULE)) {
    if (schedules.has(names.join('\0'))) report([...path!, 'name'], 'occurs twice in the namespace');
    schedules.add(names.join('\0'));
  }
  return { set, things };
}
