import { type Document, Lexer, parseDocument, visit } from 'yaml';
import { yamlExcess } from '../../shared/common/bounds.js';
import { suggestion } from '../../shared/common/similar.js';
import { unknownVariables } from './environment.js';
import { misplacedSpace } from './file-text.js';
import type { Option } from './option.js';
import { environmentNameOf, flagOf } from './options.js';
import { readLimitedText } from './read-file.js';

type Table = Readonly<Record<string, Option<unknown>>>;

export type ValuesOf<T extends Table> = {
  readonly [K in keyof T]: T[K] extends Option<infer V> ? V : never;
};

/** Source of a value, in descending order of precedence. */
export type SourceKind = 'flag' | 'environment' | 'file' | 'default';

export interface Sources {
  /** Values from the command line, by option key; `true` for a switch without a value. */
  readonly flags: Readonly<Record<string, string | boolean | undefined>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Path of the YAML file. If undefined, GEARMESH_CONFIG gives the path. Without a path, no file is read. */
  readonly file?: string | undefined;
}

export interface Loaded<T extends Table> {
  readonly values: ValuesOf<T>;
  readonly origins: Readonly<Record<keyof T & string, SourceKind>>;
  /** Problems that do not prevent the start; they are logged. */
  readonly warnings: readonly string[];
}

/** Invalid configuration. Lists all problems, not only the first. */
export class ConfigError extends Error {
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(problems.join('\n'));
    this.name = 'ConfigError';
    this.problems = problems;
  }
}

const FILE_MIB_MAX = 1;

const CONFIG = 'GEARMESH_CONFIG';
/** Variables without which a node could be less protected. */
const PROTECTING = /^GEARMESH_(CONFIG$|ADMIN_|TLS_|OIDC_|GEARMAN_PRINCIPAL$)/;
/** Addresses that the node can also derive. */
const MAY_BE_EMPTY = /^(pod-ip$|advertise-)/;
const EMPTY = 'is empty: give it a value, or leave it out';

/**
 * Reads all options of `table`. Precedence: flag, environment variable, YAML file, default. Throws `ConfigError` with all
 * problems.
 */
export function loadValues<T extends Table>(table: T, sources: Sources): Loaded<T> {
  const problems: string[] = [];
  const path = sources.file ?? nonEmpty(sources.environment[CONFIG]);
  const file = path === undefined ? new Map<string, string>() : readYaml(path, table, problems);
  const variables = [CONFIG, ...Object.keys(table).map(environmentNameOf)];
  const { problems: misspelt, warnings } = unknownVariables(variables, sources.environment);
  problems.push(...misspelt);
  if (path === undefined && sources.environment[CONFIG] === '')
    problems.push(`environment variable ${CONFIG} ${EMPTY}`);

  const values: Record<string, unknown> = {};
  const origins: Record<string, SourceKind> = {};
  for (const [key, option] of Object.entries(table)) {
    const found = find(key, sources, file, path);
    if (found === null) {
      values[key] = option.default;
      origins[key] = 'default';
      continue;
    }
    const value = option.parse(found.text.trim());
    if (value === undefined) {
      const shown = option.secret ? '(secret)' : JSON.stringify(found.text);
      problems.push(`${key} = ${shown} (from ${found.from}): expected ${option.expected}`);
      continue;
    }
    // An empty text usually comes from a variable of a shell or template that is not set.
    const needsValue =
      (found.kind === 'flag' && !MAY_BE_EMPTY.test(key)) || PROTECTING.test(environmentNameOf(key));
    if (needsValue && found.text.trim() === '' && option.show(option.default) === '')
      problems.push(`${key} (from ${found.from}) ${EMPTY}`);
    values[key] = value;
    origins[key] = found.kind;
  }
  if (problems.length > 0) throw new ConfigError(problems);
  return { values: values as ValuesOf<T>, origins: origins as Loaded<T>['origins'], warnings };
}

interface Found {
  readonly kind: SourceKind;
  readonly text: string;
  /** Name of the flag, variable or file, for messages. */
  readonly from: string;
}

function find(
  key: string,
  sources: Sources,
  file: ReadonlyMap<string, string>,
  path: string | undefined,
): Found | null {
  const flag = sources.flags[key];
  if (flag !== undefined) return { kind: 'flag', text: String(flag), from: `flag ${flagOf(key)}` };
  const variable = environmentNameOf(key);
  // An empty variable mostly counts as unset: compose files and manifests leave a variable out by giving it an empty value.
  const given = sources.environment[variable];
  const environment = PROTECTING.test(variable) && !file.has(key) ? given : nonEmpty(given);
  if (environment !== undefined) {
    return { kind: 'environment', text: environment, from: `environment variable ${variable}` };
  }
  const text = file.get(key);
  if (text !== undefined) return { kind: 'file', text, from: `file ${path}` };
  return null;
}

function nonEmpty(value: string | undefined): string | undefined {
  return value === '' ? undefined : value;
}

/** Returns the settings of the file as text, by key. Adds errors to `problems`. */
function readYaml(path: string, table: Table, problems: string[]): Map<string, string> {
  const found = new Map<string, string>();
  let text: string;
  try {
    text = readLimitedText(path, FILE_MIB_MAX);
  } catch (error) {
    problems.push(`config = ${JSON.stringify(path)}: expected a readable YAML file (${messageOf(error)})`);
    return found;
  }
  const wrong = settingsIn(text, path, table, found);
  // Invisible white space may have caused the errors, and the messages of the parser would not mention it.
  const space = wrong.length > 0 ? misplacedSpace(text) : null;
  if (space !== null) problems.push(`file ${path}, ${space}`);
  problems.push(...wrong);
  if (text.trim() === '') problems.push(`file ${path} is empty: add settings, or leave the file out`);
  return found;
}

/** Adds the settings of the text to `found`. Returns the errors. */
function settingsIn(text: string, path: string, table: Table, found: Map<string, string>): string[] {
  const excess = yamlExcess(new Lexer().lex(text));
  if (excess !== null) return [`file ${path} ${excess}`];
  const document = parseDocument(text, { logLevel: 'error' });
  // The parser only warns of a tag such as !secret, and then uses the text after it.
  const errors = [
    ...document.errors,
    ...document.warnings.filter(({ code }) => code === 'TAG_RESOLVE_FAILED'),
  ];
  if (errors.length > 0) return errors.map((error) => `file ${path}: ${error.message.split('\n')[0]}`);
  let content: unknown;
  try {
    content = withSpellings(document).toJS();
  } catch (error) {
    return [`file ${path}: ${messageOf(error)}; put a value that begins with * in quotes`];
  }
  if (content === null || content === undefined) return [];
  if (!isObject(content)) return [`file ${path}: expected "key: value" lines`];
  const problems: string[] = [];
  walk(
    content,
    '',
    (key, value) => {
      const option = table[key];
      if (option === undefined) {
        problems.push(`unknown setting ${key} (from file ${path})${suggestion(key, Object.keys(table))}`);
        return;
      }
      const plain = plainText(option, value);
      if (value instanceof Respelled && plain === undefined) {
        problems.push(
          `${key} = ${value.written} (from file ${path}): YAML reads this as ${value.read}: put text in quotes, and write numbers with digits only`,
        );
      } else if (plain === undefined) {
        const shown = option.secret ? '(secret)' : JSON.stringify(value);
        problems.push(`${key} = ${shown} (from file ${path}): expected ${option.expected}`);
      } else if ((found.get(key) ?? plain) !== plain) {
        problems.push(`${key} has two different values (from file ${path})`);
      } else found.set(key, plain);
    },
    table,
  );
  return problems;
}

/** A number or boolean of YAML that is spelled otherwise in the file, such as 007, 1.10 or 1e6. */
class Respelled {
  readonly written: string;
  readonly read: string;

  constructor(written: string, read: string) {
    this.written = written;
    this.read = read;
  }
}

/** Replaces the values of the document that would lose their spelling by `Respelled`. */
function withSpellings(document: Document): Document {
  visit(document, {
    Scalar(place, node) {
      const { value, source = '' } = node;
      const isConverted = typeof value === 'number' || typeof value === 'boolean';
      if (place === 'value' && isConverted && String(value) !== source) {
        node.value = new Respelled(source, String(value));
      }
    },
  });
  return document;
}

/** Calls `leaf` for each value. `limits: {jobs-max: 1}` and `limits.jobs-max: 1` give the same key. */
function walk(
  node: Readonly<Record<string, unknown>>,
  prefix: string,
  leaf: (key: string, value: unknown) => void,
  table: Table,
): void {
  for (const [part, value] of Object.entries(node)) {
    const key = prefix + part;
    if (isObject(value) && table[key] === undefined) walk(value, `${key}.`, leaf, table);
    else leaf(key, value);
  }
}

/**
 * Returns a YAML value as the text that a flag would have. Peers may also be a YAML list or a map from name to address. Returns
 * undefined for a value of the wrong type.
 */
function plainText(option: Option<unknown>, value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  // The point in 10.000 may be a separator of thousands.
  if (value instanceof Respelled) {
    return option.type === 'text' || /\.\d{3}$/.test(value.written) ? undefined : value.read;
  }
  if (option.type !== 'peers') return undefined;
  if (Array.isArray(value)) return value.every((v) => typeof v === 'string') ? value.join(',') : undefined;
  if (!isObject(value)) return undefined;
  return Object.entries(value)
    .map(([n, v]) => `${n}=${String(v)}`)
    .join(',');
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
