/** The syntax of values in the files of supervisord. All functions throw Rejection. */
import { Rejection } from './types.js';

const FORMAT = /%(?:%|\(([^)]*)\)(0?)(\d{0,2})([sdi]))?/g;
const WORD = /(?:[^ \t\r\n'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+/gs;
const QUOTING = /\\(.)|'([^']*)'|"((?:[^"\\]|\\.)*)"/gs;
/** A comment, a text in quotes, a word, or any other character. A quote within a word is an ordinary character. */
const PAIR_TOKEN = /#.*|"[^"]*"|'[^']*'|[\w/.+():-][\w/.+():'"-]*|[^ \t\r\n]/gu;

/** Replaces `%(name)s` and `%%`. `lookUp` gets the width to which a number is padded with zeros, or 0. */
export function expand(text: string, lookUp: (name: string, zeros: number) => string): string {
  return text.replace(
    FORMAT,
    (found, name: string | undefined, zero: string, width: string, type: string) => {
      if (found === '%%') return '%';
      if (name === undefined) throw new Rejection('expected %(NAME)s, %(NAME)02d, or %% for a percent sign');
      const zeros = zero !== '' && type !== 's' ? Number(width) : 0;
      if (Number(width) > 1 && zeros === 0)
        throw new Rejection(`${found} pads with spaces, which is not supported`);
      return lookUp(name, zeros).padStart(zeros, '0');
    },
  );
}

/** Splits a command at white space. Quotes and backslashes work as in a shell, and nothing else does. */
export function wordsOf(command: string): string[] {
  if (/['"\\]/.test(command.replace(WORD, '')))
    throw new Rejection('a quote is not closed, or a backslash ends the command');
  return (command.match(WORD) ?? []).map((word) =>
    word.replace(
      QUOTING,
      (_, escaped?: string, single?: string, double?: string) =>
        escaped ?? single ?? double!.replace(/\\(["\\])/g, '$1'),
    ),
  );
}

/** Reads `A="1",B=2`. The message does not repeat a value, which may be a secret. */
export function pairsOf(text: string): Record<string, string> {
  const tokens = (text.match(PAIR_TOKEN) ?? []).filter((token) => !token.startsWith('#'));
  const pairs: [string, string][] = [];
  for (let at = 0; at < tokens.length; at += 4) {
    const [name, equals, value, separator = ','] = tokens.slice(at, at + 4);
    const isPair = /^\w/.test(name!) && equals === '=' && value !== undefined && !/^["',]$/.test(value);
    if (!isPair || !/^[,;]$/.test(separator))
      throw new Rejection(`expected NAME="VALUE" with a comma before the next name, in pair ${at / 4 + 1}`);
    pairs.push([name!, value.replace(/^["']+|["']+$/g, '')]);
  }
  return Object.fromEntries(pairs);
}

export function flagOf(text: string): boolean {
  if (/^(yes|true|on|1)$/i.test(text)) return true;
  if (/^(no|false|off|0)$/i.test(text)) return false;
  throw new Rejection(`expected true or false, not "${text}"`);
}

export function wholeOf(text: string): number {
  if (/^\s*\+?\d{1,9}\s*$/.test(text)) return Number(text);
  throw new Rejection(`expected a whole number, not "${text}"`);
}
