/** Goal: a client that was generated from the OpenAPI document of a release fits the present document. Additions are allowed. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { openApiText } from '../../../src/server/api/http/v1/openapi/document.js';
import { OPENAPI, RELEASES, releasesWith } from '../../support/releases/recorded.js';

type Part = { [key: string]: Part };

const PROSE = ['description', 'summary', 'examples'];
/** Keywords with which a schema accepts fewer values. */
const RESTRICTING =
  /^(type|enum|const|pattern|format|propertyNames|additionalProperties|(min|max|exclusive).*)$/;

const partAt = (root: Part, keys: readonly string[]): Part => keys.reduce((inner, key) => inner[key]!, root);
const listOf = (value: unknown): unknown[] => [value ?? []].flat();
const onlyIn = (one: unknown, other: unknown): unknown[] =>
  listOf(one).filter((item) => !listOf(other).includes(item));

/** Parses a document. Parameters get the keys `PLACE:NAME`, because their order has no meaning. */
function parse(text: string): Part {
  return JSON.parse(text, (key, value) =>
    key === 'parameters' && Array.isArray(value)
      ? Object.fromEntries(value.map((one) => [`${one.in}:${one.name}`, one]))
      : value,
  );
}

/** Returns a line for each part of the operations of `released` that `present` lacks or has changed, and for each new demand on inputs. */
function broken(released: Part, present: Part): string[] {
  const resolve = (root: Part, part: Part): Part =>
    part.$ref ? partAt(root, String(part.$ref).split('/').slice(1)) : part;

  function compare(before: Part, after: Part | undefined, path: readonly string[], outer: Part[]): string[] {
    const at = (problem: string): string => `${path.join(' ')}: ${problem}`;
    if (after === undefined) return [at('missing')];
    if (typeof before !== 'object') return before === after ? [] : [at(`was ${before}, is ${after}`)];
    const [was, is] = [resolve(released, before), resolve(present, after)];
    // A schema may contain itself.
    if (outer.includes(is)) return [];
    const isInput = path[2] !== 'responses';
    // The keys of `properties` are names of fields, which may equal keywords.
    const hasKeywords = path.at(-1) !== 'properties';
    return Object.keys({ ...was, ...is }).flatMap((key) => {
      const [old, now] = [was[key], is[key]];
      if (hasKeywords && PROSE.includes(key)) return [];
      if (hasKeywords && key === 'required') {
        const names = (isInput ? onlyIn(now, old) : onlyIn(old, now)).filter((name) => name !== false);
        const change = isInput ? 'required now' : 'optional now';
        return names.map((name) => at(name === true ? change : `${name} is ${change}`));
      }
      if (old === undefined) {
        const restricts = hasKeywords && RESTRICTING.test(key) && (now as unknown) !== true;
        const isDemand = (now!.required as unknown) === true || restricts;
        return isInput && isDemand ? [at(`${key} is a new demand`)] : [];
      }
      if (now === undefined || !hasKeywords) return compare(old, now, [...path, key], [...outer, is]);
      if (key === 'enum' || (key === 'type' && isInput))
        return onlyIn(old, now).map((value) => at(`${key} ${value} is missing`));
      if (key === 'type') return onlyIn(now, old).map((type) => at(`type ${type} is new`));
      return compare(old, now, [...path, key], [...outer, is]);
    });
  }

  // Generators name their classes after the schemas.
  const names = (root: Part): string[] => Object.keys(root.components!.schemas!);
  return [
    ...compare(released.paths!, present.paths, [], []),
    ...onlyIn(names(released), names(present)).map((name) => `schema ${name}: missing`),
  ];
}

it.each(releasesWith(OPENAPI))('the present document keeps that of release %s', (version) => {
  const released = parse(readFileSync(join(RELEASES, version, OPENAPI), 'utf8'));
  // `patternProperties` allows the same values.
  const isRestated = (line: string): boolean =>
    line.endsWith('query:meta schema additionalProperties: missing');
  // The 409 that these documents asked for is now the only answer to an unfinished run.
  const isWithdrawn = (line: string): boolean =>
    /^(\/v1\/run\S+ post responses (202|200 .*unfinished=error)|schema UnfinishedRun): missing$/.test(line);
  const lines = broken(released, parse(openApiText()));
  expect(lines.filter((line) => !isRestated(line) && !isWithdrawn(line))).toEqual([]);
});

describe('the comparison of documents', () => {
  const LEASE = 'paths /v1/lease post';
  const NEW_JOB = 'components schemas NewJobs items';
  const ERROR = 'components schemas Error';

  /** Returns the differences after the part at `path` was replaced by `value`. */
  function differencesWith(path: string, value: unknown): string[] {
    const later = parse(openApiText());
    const keys = path.split(' ');
    Reflect.set(partAt(later, keys.slice(0, -1)), keys.at(-1)!, value);
    return broken(parse(openApiText()), JSON.parse(JSON.stringify(later)));
  }

  it.each([
    ['/v1/lease post: missing', LEASE, undefined],
    ['operationId: was leaseJob, is lease', `${LEASE} operationId`, 'lease'],
    ['query:wait: missing', `${LEASE} parameters query:wait`, undefined],
    ['query:wait: required now', `${LEASE} parameters query:wait required`, true],
    ['query:more is a new demand', `${LEASE} parameters query:more`, { required: true }],
    ['requestBody is a new demand', `${LEASE} requestBody`, { required: true }],
    ['pattern is a new demand', `${LEASE} parameters query:worker schema pattern`, '^a'],
    ['type string is missing', `${LEASE} parameters query:worker schema type`, 'integer'],
    ['items: key is required now', `${NEW_JOB} required`, ['key']],
    ['204: missing', `${LEASE} responses 204`, undefined],
    ['Gearmesh-Key: missing', `${LEASE} responses 200 headers Gearmesh-Key`, undefined],
    ['Gearmesh-Job: optional now', `${LEASE} responses 200 headers Gearmesh-Job required`, false],
    ['properties description: missing', `${ERROR} properties fields items properties description`, undefined],
    ['fields is optional now', `${ERROR} required`, ['reason', 'message', 'outcome']],
    ['type null is new', `${ERROR} properties reason type`, ['string', 'null']],
    ['enum queued is missing', 'components schemas JobState enum', ['running']],
  ])('finds "%s"', (difference, path, value) => {
    expect(differencesWith(path, value).filter((line) => line.endsWith(difference))).not.toEqual([]);
  });

  it.each([
    ['paths /v1/more', { post: { requestBody: { required: true } } }],
    [`${LEASE} summary`, 'Another text'],
    [`${LEASE} parameters query:more`, { schema: { type: 'string' } }],
    [`${LEASE} parameters query:function required`, false],
    [`${LEASE} responses 202`, {}],
    [`${NEW_JOB} properties type`, { type: 'object', required: ['name'] }],
    [`${ERROR} required`, ['reason', 'message', 'outcome', 'fields', 'id']],
  ])('allows a compatible change of %s', (path, value) => {
    expect(differencesWith(path, value)).toEqual([]);
  });
});
