/** Parses the file of `environment-file`. Quotes work as in a shell, but nothing is expanded. */
import { VARIABLE_NAME } from './file-format.js';

const COMMENT = /[^\S\n]*(?:[#;][^\n]*)?(?:\n|$)/y;
const NAME = /[^\S\n]*(?:export[^\S\n]+)?(\w+)[^\S\n]*=/y;
const QUOTED = /[^\S\n]*(?:"((?:[^"\\]|\\.)*)"|'([^']*)')(?:[^\S\n]+(?:#[^\n]*)?)?(?:\n|$)/sy;
const REST_OF_LINE = /[^\n]*\n?/y;
const EXPECTED =
  'expected NAME=VALUE; a value may have one pair of quotes around it, and needs them to span lines';

/** Throws for an invalid line. The error does not repeat the line, which may contain a secret. */
export function variablesIn(text: string, path: string): Record<string, string> {
  let at = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match !== null) at = pattern.lastIndex;
    return match;
  };
  const entries: [string, string][] = [];
  while (at < text.length) {
    if (take(COMMENT) !== null) continue;
    const start = at;
    const name = take(NAME)?.[1] ?? '';
    const quoted = take(QUOTED);
    const value = quoted === null ? bare(take(REST_OF_LINE)![0]) : (quoted[2] ?? unescaped(quoted[1]!));
    if (!VARIABLE_NAME.test(name) || value === undefined)
      throw new Error(`${path}:${text.slice(0, start).split('\n').length}: ${EXPECTED}`);
    entries.push([name, value]);
  }
  return Object.fromEntries(entries);
}

/** Returns undefined for an unmatched quote, and for a backslash that would continue the line in a shell. */
function bare(rest: string): string | undefined {
  const value = rest.split(/\s#/)[0]!.trim();
  return /^["']|\\$/.test(value) ? undefined : value;
}

function unescaped(value: string): string {
  return value.replace(/\\(?:(["\\$`])|\n)/g, '$1');
}
