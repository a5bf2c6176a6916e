/** Adds imported entries to the agent's file. Its other entries and its comments stay. */
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type Document, isMap, isSeq, Lexer, parseDocument, YAMLMap } from 'yaml';
import { yamlExcess } from '../../../shared/common/bounds.js';
import { printable } from '../../../shared/common/printable.js';
import { IS_ROOT } from '../launcher/accounts.js';
import { controllersOf } from '../launcher/cgroups.js';
import { loadConfiguration } from '../launcher/configuration.js';
import type { Entry, Findings, Value, Values } from './types.js';

export interface Change {
  readonly name: string;
  readonly kind: 'created' | 'changed' | 'unchanged' | 'removed';
  /** The keys of an earlier entry that were added, changed or removed. */
  readonly keys?: readonly string[];
}

/** An entry that the file already has. */
export interface Present {
  readonly section: Entry['section'];
  readonly name: string;
  /** File from which it was imported; undefined if it was written by hand. */
  readonly origin: string | undefined;
}

/** The file cannot be used, whatever is imported. */
export class AgentFileError extends Error {}

const SECTIONS = ['functions', 'programs'] as const;
/** The comment by which a later import recognizes its entries. */
const ORIGIN = /^ imported from (.*):\d+$/m;
/** As the agent reads the file: every scalar is text. */
const READING = { schema: 'failsafe', prettyErrors: false } as const;
const WRITING = { lineWidth: 0, flowCollectionPadding: false } as const;

export class AgentFile {
  readonly present: readonly Present[];
  readonly #original: Document;
  readonly #status: Stats | undefined;

  /** `text`: undefined if the file does not exist. Throws AgentFileError. */
  constructor(
    readonly path: string,
    text: string | undefined,
  ) {
    const excess = yamlExcess(new Lexer().lex(text ?? ''));
    if (excess !== null) throw new AgentFileError(`${path}: the file ${excess}`);
    const document: Document = parseDocument(text ?? '', READING);
    const [error] = document.errors;
    document.contents ??= new YAMLMap();
    if (error !== undefined || !isMap(document.contents))
      throw new AgentFileError(`${path}: invalid YAML: ${error?.message ?? 'expected "key: value" lines'}`);
    this.#original = document;
    this.#status = text === undefined ? undefined : statSync(path);
    this.present = SECTIONS.flatMap((section) => {
      const map = document.get(section);
      return (isMap(map) ? map.items : []).map(({ key, value }) => ({
        section,
        name: String(key),
        origin: ORIGIN.exec((isMap(value) && value.commentBefore) || '')?.[1],
      }));
    });
  }

  get exists(): boolean {
    return this.#status !== undefined;
  }

  /** The entries whose imported file no longer exists. */
  get orphans(): Present[] {
    return this.present.filter(
      ({ origin }) => origin !== undefined && origin !== STANDARD_INPUT && !existsSync(origin),
    );
  }

  /** Returns the values of a setting at the top of the file; none if it is absent. */
  setting(key: string): string[] {
    const value = this.#original.get(key);
    return isSeq(value) ? value.items.map(String) : value === undefined ? [] : [String(value)];
  }

  /** Adds settings that the file lacks. */
  begin(settings: Values): void {
    for (const [key, value] of Object.entries(settings))
      if (value !== undefined) this.#original.set(key, nodeOf(this.#original, value));
  }

  /** Returns the new text and its differences. */
  merge(entries: readonly Entry[], removed: readonly Present[]): { text: string; changes: Change[] } {
    const document = this.#original.clone();
    for (const { section, name } of removed) document.deleteIn([section, name]);
    const changes = entries.map((entry): Change => {
      const before = document.getIn([entry.section, entry.name]);
      const after: Values = put(document, entry).toJSON();
      if (before === undefined) return { name: entry.name, kind: 'created' };
      const old: Values = isMap(before) ? before.toJSON() : {};
      const keys = Object.keys({ ...old, ...after }).filter(
        (key) => !isDeepStrictEqual(old[key], after[key]),
      );
      return { name: entry.name, kind: keys.length === 0 ? 'unchanged' : 'changed', keys };
    });
    for (const { name } of removed) changes.push({ name, kind: 'removed' });
    return { text: document.toString(WRITING), changes };
  }

  /**
   * Makes the checks of `gearmesh agent check` with the entries in place, and returns the entries that pass. `removedFor` returns
   * what an import of these entries removes. Throws AgentFileError for a problem of the whole file.
   */
  async check<E extends Entry>(
    entries: readonly E[],
    removedFor: (entries: readonly E[]) => readonly Present[],
    findings: Findings,
  ): Promise<readonly E[]> {
    if (entries.length === 0) return entries;
    const folder = mkdtempSync(join(tmpdir(), 'gearmesh-import-'));
    const draft = join(folder, 'agent.yaml');
    this.#store(draft, this.merge(entries, removedFor(entries)).text, 0o600);
    const { configuration, problems } = await loadConfiguration(draft, controllersOf()).finally(() =>
      rmSync(folder, { recursive: true }),
    );
    const rest = entries.filter((entry) => {
      const [problem] = about(entry, problems);
      if (problem !== undefined) findings.reject(problem.place, problem.text);
      return problem === undefined;
    });
    if (rest.length < entries.length) return this.check(rest, removedFor, findings);
    if (configuration === undefined) throw new AgentFileError(problems[0]!.replaceAll(draft, this.path));
    for (const entry of entries) {
      for (const { place, text } of about(entry, configuration.warnings)) findings.note(place, text);
      for (const { place, text } of about(entry, configuration.obstacles))
        findings.note(place, `${entry.name} cannot start yet: ${text}`);
    }
    return entries;
  }

  /** Replaces the file in one step. `isPrivate`: only the owner may read it. Returns true if others have lost that right. */
  write(text: string, isPrivate: boolean): boolean {
    const mode = (this.#status?.mode ?? 0o600) & 0o777;
    const target = this.exists ? realpathSync(this.path) : this.path;
    const draft = `${target}.${process.pid}.new`;
    mkdirSync(dirname(target), { recursive: true, mode: 0o755 });
    try {
      this.#store(draft, text, isPrivate ? mode & 0o700 : mode);
      renameSync(draft, target);
    } finally {
      rmSync(draft, { force: true });
    }
    return isPrivate && (mode & 0o044) !== 0;
  }

  /** The owner stays, because it determines the rights of the entries. */
  #store(path: string, text: string, mode: number): void {
    writeFileSync(path, text, { flag: 'wx', mode: 0o600, flush: true });
    if (IS_ROOT && this.#status !== undefined) chownSync(path, this.#status.uid, this.#status.gid);
    chmodSync(path, mode);
  }
}

/** Returns the text by which `Present.origin` names a file. */
export function originOf(file: string): string {
  return printable(file === STANDARD_INPUT ? file : resolve(file));
}

export const STANDARD_INPUT = 'stdin';

/** Returns the entries as the text of a file of their own. */
export function entriesText(entries: readonly Entry[]): string {
  return new AgentFile('', undefined).merge(entries, []).text;
}

function put(document: Document, { section, name, values, place }: Entry): YAMLMap {
  if (!isMap(document.get(section))) document.set(section, new YAMLMap());
  const map = document.get(section) as YAMLMap;
  const node = nodeOf(document, values) as YAMLMap;
  node.commentBefore = ` imported from ${originOf(place.file)}:${place.line}`;
  (document.contents as YAMLMap).flow = false;
  map.flow = false;
  map.set(name, node);
  return node;
}

function nodeOf(document: Document, value: Value): unknown {
  if (typeof value !== 'object') return document.createNode(String(value));
  if (Array.isArray(value)) return document.createNode(value.map(String), { flow: true });
  const map = new YAMLMap();
  for (const [key, inner] of Object.entries(value))
    if (inner !== undefined) map.set(key, nodeOf(document, inner));
  return map;
}

/** Returns the messages of the agent that concern an entry, each with the line from which the value comes. */
function about(
  { section, name, place, places }: Entry,
  messages: readonly string[],
): { place: Entry['place']; text: string }[] {
  const path = `: ${section}.${name}`;
  return messages.flatMap((message) => {
    const at = message.indexOf(path);
    const [, key = '', text] =
      /^(?:\.([a-z-]+)(?:\.[^:]*)?)?: (.*)$/s.exec(message.slice(at + path.length)) ?? [];
    if (at < 0 || text === undefined) return [];
    const plain = text
      .replace(/^ENOENT: .*'(.*)'$/, '$1 does not exist')
      .replace('set "user"', `set "user" in the agent's file`);
    return { place: places?.[text.includes('cannot write the log') ? 'log' : key] ?? place, text: plain };
  });
}
