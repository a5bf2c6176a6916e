/** Describes the values of a YAML file. One description gives the parser, its error messages and the JSON Schema. */
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Pair,
  parseDocument,
} from 'yaml';
import { misplacedSpace } from '../../../server/config/file-text.js';
import { yamlExcess } from '../../../shared/common/bounds.js';
import { suggestion } from '../../../shared/common/similar.js';

/** Keys from the top of the file to a value. */
export type FieldPath = readonly string[];

export interface Shape<T> {
  readonly schema: object;
  /** Returns undefined after it has reported a problem. */
  read(node: unknown, path: FieldPath, file: YamlFile): T | undefined;
}

export type ValueOf<S> = S extends Shape<infer T> ? T : never;

const PROBLEMS_MAX = 50;
const SHOWN_CHARS_MAX = 80;
/** Limits the work for aliases, each of which is searched in the whole document and repeats a part of it. */
const ALIASES_MAX = 200;
const MERGE_KEY = '<<';

/** A YAML file and its problems, each as `FILE:LINE: FIELD: TEXT`. */
export class YamlFile {
  readonly problems: string[] = [];
  readonly #name: string;
  readonly #text: string;
  readonly #counter = new LineCounter();
  readonly #document: Document;
  readonly #lines = new Map<string, number>();
  #aliases = 0;

  constructor(name: string, text: string) {
    this.#name = name;
    this.#text = text;
    // With the schema "failsafe", every scalar stays as it was typed: 077 and 1.10 do not become numbers.
    const options = { schema: 'failsafe', prettyErrors: false, uniqueKeys: false } as const;
    const excess = yamlExcess(new Lexer().lex(text));
    if (excess !== null) this.problems.push(`${name}: the file ${excess}`);
    this.#document = parseDocument(excess === null ? text : '', { ...options, lineCounter: this.#counter });
  }

  /** Returns undefined if the file has problems. */
  read<T>(shape: Shape<T>): T | undefined {
    if (this.problems.length > 0) return undefined;
    // Further syntax errors are usually consequences of the first one.
    const [error] = [...this.#document.errors, ...this.#document.warnings];
    if (error !== undefined) {
      const text = error.code === 'MULTIPLE_DOCS' ? 'expected one document' : error.message;
      this.problems.push(`${this.#name}:${this.#counter.linePos(error.pos[0]).line}: invalid YAML: ${text}`);
    }
    const value = error === undefined ? shape.read(this.#document.contents, [], this) : undefined;
    if (this.problems.length === 0) return value;
    const space = misplacedSpace(this.#text);
    if (space !== null) this.problems.unshift(`${this.#name}:${space.replace(/^line (\d+),/, '$1:')}`);
    return undefined;
  }

  /** Records that the field begins at a node. */
  mark(path: FieldPath, node: unknown): void {
    if (isNode(node) && node.range)
      this.#lines.set(path.join('\0'), this.#counter.linePos(node.range[0]).line);
  }

  child<T>(shape: Shape<T>, node: unknown, path: FieldPath): T | undefined {
    if (!isAlias(node)) return shape.read(node, path, this);
    if (++this.#aliases > ALIASES_MAX)
      return this.report(path, `the file uses more than ${ALIASES_MAX} aliases`);
    return shape.read(node.resolve(this.#document), path, this);
  }

  /** Returns a message with the place of a field. A missing field has the line of its parent. */
  describe(path: FieldPath, text: string): string {
    const lines = path.map((_, index) => this.#lines.get(path.slice(0, index + 1).join('\0')));
    return `${this.#name}:${lines.findLast(Boolean) ?? 1}: ${path.length > 0 ? `${path.join('.')}: ` : ''}${text}`;
  }

  report(path: FieldPath, text: string): undefined {
    if (this.problems.length < PROBLEMS_MAX) this.problems.push(this.describe(path, text));
    return undefined;
  }
}

/** A single value. `parse` returns undefined for an invalid one, or throws an error with a message of its own. */
export function scalar<T>(
  expected: string,
  parse: (text: string) => T | undefined,
  schema: object = { type: 'string' },
): Shape<T> {
  return {
    schema,
    read(node, path, file) {
      if (!isScalar(node))
        return file.report(path, `expected ${expected}; quote a value that begins with {, [ or *`);
      const text = String(node.value ?? '');
      if (text.includes('\0')) return file.report(path, 'contains the character NUL: remove it');
      try {
        return (
          parse(text) ?? file.report(path, `expected ${expected}, not "${text.slice(0, SHOWN_CHARS_MAX)}"`)
        );
      } catch (error) {
        return file.report(path, (error as Error).message);
      }
    },
  };
}

export function listOf<T>(item: Shape<T>, example: string, minItems = 1): Shape<T[]> {
  return {
    schema: { type: 'array', items: item.schema, minItems },
    read(node, path, file) {
      if (!isSeq(node) || node.items.length < minItems)
        return file.report(path, `expected a list, e.g. ${example}`);
      return node.items.flatMap((each, index) => {
        const at = [...path, String(index)];
        file.mark(at, each);
        return file.child(item, each, at) ?? [];
      });
    },
  };
}

/** A value with a short form, which is a scalar, and a long form. */
export function shortOrLong<S, L>(short: Shape<S>, long: Shape<L>): Shape<S | L> {
  return {
    schema: { anyOf: [short.schema, long.schema] },
    read: (node, path, file) => (isScalar(node) ? short : long).read(node, path, file),
  };
}

/** A mapping whose keys the user chooses. */
export function mapOf<T>(key: Shape<string>, value: Shape<T>): Shape<Record<string, T>> {
  return {
    schema: { type: 'object', propertyNames: key.schema, additionalProperties: value.schema },
    read: (node, path, file) =>
      readEntries(node, path, file, (keyNode, at) =>
        key.read(keyNode, at, file) === undefined ? undefined : value,
      ),
  };
}

type Fields = Readonly<Record<string, readonly [shape: Shape<unknown>, description: string]>>;
type Section<F extends Fields, R extends keyof F> = { readonly [K in keyof F]?: ValueOf<F[K][0]> } & {
  readonly [K in R]: ValueOf<F[K][0]>;
};

/** A mapping with fixed keys. `refused` has the message for each key that is reserved. */
export function section<const F extends Fields, R extends keyof F & string = never>(
  fields: F,
  required: readonly R[] = [],
  refused: ReadonlyMap<string, string> = new Map(),
): Shape<Section<F, R>> {
  const properties = Object.fromEntries(
    Object.entries(fields).map(([key, [{ schema }, description]]) => [key, { description, ...schema }]),
  );
  const keys = Object.keys(fields);
  return {
    schema: { type: 'object', properties, required, additionalProperties: false },
    read(node, path, file) {
      const values = readEntries(node, path, file, (_, at) => {
        const key = at.at(-1)!;
        if (keys.includes(key)) return fields[key]![0];
        const advice = suggestion(key, keys) || `: expected one of ${keys.join(', ')}`;
        return file.report(at, refused.get(key) ?? `unknown key${advice}`);
      });
      if (values === undefined) return undefined;
      for (const key of required)
        if (!(key in values)) file.report([...path, key], `is required. ${fields[key]![1]}`);
      return values as Section<F, R>;
    },
  };
}

function readEntries<T>(
  node: unknown,
  path: FieldPath,
  file: YamlFile,
  shapeOf: (key: unknown, at: FieldPath) => Shape<T> | undefined,
): Record<string, T> | undefined {
  // A key whose lines are all comments has an empty scalar as its value.
  const isEmpty = isScalar(node) && !node.value;
  if (!isMap(node) && !isEmpty) return file.report(path, 'expected "key: value" lines');
  const values: Record<string, T | undefined> = Object.create(null);
  for (const { key, value } of isMap(node) ? pairsOf(node.items, path, file) : []) {
    const name = String(key);
    const at = [...path, name];
    file.mark(at, key);
    const shape =
      name in values ? file.report(at, 'is defined twice: remove one definition') : shapeOf(key, at);
    if (shape !== undefined) values[name] = file.child(shape, value, at);
  }
  return values as Record<string, T>;
}

/** The mapping that a merge key names. The path is that of the merge key. */
const MERGED: Shape<Pair[]> = {
  schema: {},
  read: (node, path, file) =>
    isMap(node)
      ? pairsOf(node.items, path.slice(0, -1), file)
      : file.report(path, 'expected an alias of a mapping, e.g. *common'),
};

/** Replaces the merge key by the pairs of the mappings that it names. Own keys take precedence, then earlier mappings. */
function pairsOf(items: readonly Pair[], path: FieldPath, file: YamlFile): Pair[] {
  const at = [...path, MERGE_KEY];
  const pairs = items.filter(({ key }) => String(key) !== MERGE_KEY);
  for (const { key, value } of items) {
    if (String(key) !== MERGE_KEY) continue;
    file.mark(at, key);
    for (const source of isSeq(value) ? value.items : [value]) {
      const known = new Set(pairs.map((pair) => String(pair.key)));
      pairs.push(...(file.child(MERGED, source, at) ?? []).filter((pair) => !known.has(String(pair.key))));
    }
  }
  return pairs;
}
