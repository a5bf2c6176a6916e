import { dirname, resolve } from 'node:path';
import type { Section } from './ini.js';
import { expand } from './supervisord-values.js';
import { type Findings, type Place, Rejection } from './types.js';

/** What supervisord would find on this host. */
export interface SupervisordHost {
  readonly name: string;
  /** User that supervisord is assumed to run as. */
  readonly user: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Returns the text of a file, or throws. */
  read(file: string): string;
}

/** Reads the options of one section, and knows which of them were not used. */
export class SectionReader {
  /** Values for `%(name)s`. A function gets the width to which a number is padded with zeros. */
  readonly names = new Map<string, string | ((zeros: number) => string)>();
  readonly #unread: Set<string>;

  constructor(
    readonly section: Section,
    readonly host: SupervisordHost,
    private readonly findings: Findings,
  ) {
    this.#unread = new Set(section.options.keys());
    this.names.set('host_node_name', host.name);
  }

  placeOf(key: string): Place {
    return (this.section.options.get(key) ?? this.section).place;
  }

  /** Returns undefined for an absent key. Throws Rejection with the key and its line. */
  optional<T>(key: string, parse: (text: string) => T): T | undefined {
    const option = this.section.options.get(key);
    if (option === undefined) return undefined;
    this.#unread.delete(key);
    try {
      return parse(expand(option.text, (name, zeros) => this.#valueOf(key, name, zeros)));
    } catch (error) {
      throw error instanceof Rejection ? new Rejection(`${key}: ${error.message}`, option.place) : error;
    }
  }

  required<T>(key: string, parse: (text: string) => T): T {
    const value = this.optional(key, parse);
    if (value === undefined) throw new Rejection(`the section has no key "${key}"`, this.section.place);
    return value;
  }

  note(key: string, text: string): void {
    this.findings.note(this.placeOf(key), text);
  }

  /** Notes each key that was not read. `describe` returns the text after the key. */
  noteUnread(describe: (key: string) => string): void {
    for (const key of this.#unread) this.note(key, `${key} ${describe(key)}`);
  }

  #valueOf(key: string, name: string, zeros: number): string {
    if (name === 'here') return dirname(resolve(this.placeOf(key).file));
    const known = this.names.get(name);
    if (known !== undefined) return typeof known === 'string' ? known : known(zeros);
    if (!name.startsWith('ENV_')) throw new Rejection(`supervisord has no value for %(${name})s here`);
    const variable = name.slice('ENV_'.length);
    const { environment } = this.host;
    const value = Object.hasOwn(environment, variable) ? environment[variable] : undefined;
    if (value === undefined)
      throw new Rejection(`%(${name})s: set the variable ${variable} for this command`);
    this.note(key, `%(${name})s is replaced by the present value of ${variable}`);
    return value;
  }
}
