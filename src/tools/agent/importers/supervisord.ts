/** Reads the files of supervisord, and converts their programs into entries of the agent's file. */
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ifPossible } from '../launcher/tools.js';
import { readIni, type Section } from './ini.js';
import { type Inherited, programOf } from './supervisord-program.js';
import { SectionReader, type SupervisordHost } from './supervisord-section.js';
import { pairsOf } from './supervisord-values.js';
import type { Entry, Findings } from './types.js';

export interface SupervisordImport {
  readonly entries: readonly Entry[];
  /** All files that were read. */
  readonly files: readonly string[];
  /** Names of all programs, including those that were rejected. */
  readonly names: readonly string[];
}

const CONTROL = 'is left out: "gearmesh agent status", "start", "stop" and "restart" replace supervisorctl';
/** By the part of a section's name before the colon. */
const NOTES: ReadonlyMap<string, string> = new Map([
  ...['unix_http_server', 'inet_http_server', 'supervisorctl', 'rpcinterface', 'ctlplugin'].map(
    (kind) => [kind, CONTROL] as const,
  ),
  ['group', 'is left out: commands of the agent take several names instead of a group'],
]);
const REJECTIONS: ReadonlyMap<string, string> = new Map([
  [
    'eventlistener',
    'the agent sends no events. The key "recycle" replaces memmon, and metrics replace crashmail',
  ],
  ['fcgi-program', 'the agent opens no FastCGI socket: define a program that listens by itself'],
]);

export function importSupervisord(
  paths: readonly string[],
  host: SupervisordHost,
  findings: Findings,
): SupervisordImport {
  const sections = new Map<string, Section>();
  const files = new Set<string>();
  const read = (file: string): void => {
    if (!files.has(file)) readIni(file, host.read(file), sections, findings);
    files.add(file);
  };
  for (const path of paths) {
    read(path);
    const included = takeIncluded(sections, host, findings);
    for (const file of included) read(file);
    const nested = sections.get('include');
    if (nested !== undefined)
      findings.note(nested.place, '[include] in an included file has no effect, as in supervisord');
    sections.delete('include');
  }
  const isIncomplete = ['DEFAULT', 'supervisord'].some((title) => sections.get(title)?.isIncomplete);
  const defaults = sections.get('DEFAULT')?.options ?? [];
  sections.delete('DEFAULT');
  const readerOf = (section: Section): SectionReader =>
    new SectionReader({ ...section, options: new Map([...defaults, ...section.options]) }, host, findings);
  const main = sections.get('supervisord');
  const inherited =
    main === undefined ? {} : findings.attempt(main.place, () => inheritedFrom(readerOf(main)));
  sections.delete('supervisord');
  const groups = groupsOf(sections);
  const entries: Entry[] = [];
  const names: string[] = [];
  for (const [title, section] of sections) {
    const [, kind = '', name = ''] = /^([^:]*):?\s*(.*?)\s*$/s.exec(title)!;
    if (REJECTIONS.has(kind)) findings.reject(section.place, `[${title}]: ${REJECTIONS.get(kind)}`);
    else if (NOTES.has(kind)) findings.note(section.place, `[${title}] ${NOTES.get(kind)}`);
    else if (kind !== 'program' || name === '')
      findings.reject(section.place, `[${title}]: supervisord ignores this section: expected [program:NAME]`);
    else {
      names.push(name);
      // Without all of its own and inherited settings, a program could get other rights.
      const entry =
        inherited === undefined || isIncomplete || section.isIncomplete
          ? findings.note(section.place, `not imported: ${name} depends on an invalid line`)
          : findings.attempt(section.place, () =>
              programOf(name, groups.get(name) ?? name, readerOf(section), inherited),
            );
      if (entry) entries.push(entry);
    }
  }
  return { entries, files: [...files], names };
}

/** Removes the section `include`, and returns the files that it names. */
function takeIncluded(sections: Map<string, Section>, host: SupervisordHost, findings: Findings): string[] {
  const section = sections.get('include');
  sections.delete('include');
  if (section === undefined) return [];
  const reader = new SectionReader(section, host, findings);
  const patterns = findings.attempt(section.place, () =>
    reader.required('files', (text) => text.match(/\S+/g) ?? []),
  );
  return (patterns ?? []).flatMap((pattern) => {
    const found = filesMatching(resolve(dirname(section.place.file), pattern));
    if (found.length === 0) reader.note('files', `no file matches ${pattern}`);
    return found;
  });
}

/** Supports `*`, `?` and `[…]` in each part of an absolute path. They match no dot at the start of a name. */
function filesMatching(pattern: string): string[] {
  let paths = ['/'];
  for (const part of pattern.split('/').filter(Boolean)) {
    const source = part.replace(/\[(!?)([\w.-]+)\]|[^\w]/g, (found, not?: string, set?: string) => {
      if (set !== undefined) return `[${not && '^'}${set}]`;
      return found === '*' ? '.*' : found === '?' ? '.' : `\\${found}`;
    });
    const matches = (name: string): boolean =>
      new RegExp(`^${source}$`).test(name) && (!name.startsWith('.') || part.startsWith('.'));
    paths = paths.flatMap((folder) =>
      (/[*?[]/.test(part) ? (ifPossible(() => readdirSync(folder)) ?? []).filter(matches) : [part]).map(
        (name) => join(folder, name),
      ),
    );
  }
  return paths.filter((path) => existsSync(path)).sort();
}

function inheritedFrom(reader: SectionReader): Inherited {
  const inherited = {
    environment: reader.optional('environment', pairsOf),
    user: reader.optional('user', String),
    directory: reader.optional('directory', String),
    umask: reader.optional('umask', String),
  };
  reader.noteUnread((key) =>
    key === 'minfds' || key === 'minprocs'
      ? 'is left out: programs have the limits of the agent, unless they set "limits"'
      : 'is left out: it concerns supervisord itself',
  );
  return inherited;
}

/** Returns the name of the group of each program that is in one. */
function groupsOf(sections: ReadonlyMap<string, Section>): Map<string, string> {
  const groups = new Map<string, string>();
  for (const [title, { options }] of sections) {
    const programs = title.startsWith('group:') ? options.get('programs')?.text.split(',') : undefined;
    for (const program of programs ?? []) groups.set(program.trim(), title.slice('group:'.length).trim());
  }
  return groups;
}
