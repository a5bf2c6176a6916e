/** Reads the dialect of INI files that supervisord accepts. */
import type { Findings, Place } from './types.js';

export interface Option {
  /** Continuation lines are joined by line feeds. */
  readonly text: string;
  readonly place: Place;
}

export interface Section {
  readonly place: Place;
  /** By key in lower case. */
  readonly options: Map<string, Option>;
  /** True if one of its lines was rejected. That line may have named a user. */
  isIncomplete?: boolean;
}

const COMMENT = /(^|\s)[;#].*/s;

/** Adds the sections of a file to `sections`. A repeated section continues, and a repeated key replaces its value. */
export function readIni(
  file: string,
  text: string,
  sections: Map<string, Section>,
  findings: Findings,
): void {
  let section: Section | undefined;
  let key: string | undefined;
  let indentation = 0;
  let emptyLines = '';
  for (const [index, line] of text.split('\n').entries()) {
    const place = { file, line: index + 1 };
    const content = line.replace(COMMENT, '').trim();
    if (line.trim() === '') emptyLines += '\n';
    if (content === '') continue;
    const gap = emptyLines;
    emptyLines = '';
    if (key !== undefined && line.search(/\S/) > indentation) {
      const option = section!.options.get(key)!;
      section!.options.set(key, { ...option, text: `${option.text}\n${gap}${content}` });
      continue;
    }
    indentation = line.search(/\S/);
    const name = /^\[(.+)\]/.exec(content)?.[1];
    const delimiter = content.search(/[=:]/);
    key = undefined;
    if (name !== undefined) {
      if (!sections.has(name)) sections.set(name, { place, options: new Map() });
      section = sections.get(name);
    } else if (section === undefined)
      findings.reject(place, 'expected a section such as [program:NAME] before this line');
    else if (delimiter <= 0) {
      findings.reject(place, 'expected KEY=VALUE or [SECTION]; indent a line that continues a value');
      section.isIncomplete = true;
    } else {
      key = content.slice(0, delimiter).trim().toLowerCase();
      const earlier = section.options.get(key)?.place;
      if (earlier !== undefined)
        findings.note(earlier, `${key} is replaced by ${file}:${place.line}, as in supervisord`);
      section.options.set(key, { text: content.slice(delimiter + 1).trim(), place });
    }
  }
}
