/**
 * Integers beyond 2^53 in JSON, such as the ids of other languages. Node.js 20 can neither read nor write their digits, so they pass
 * through `JSON` as strings with a mark.
 */
import { hash } from 'node:crypto';

/** The limit of Python. The time of a conversion grows faster than its length. */
const DIGITS_MAX = 4_300;
/** No text contains its own hash. */
const markFor = (text: string): string => hash('sha256', text).slice(0, 32);
/** Escapes, quotes, and integers with at most one space after them. */
const TOKENS = /\\.|"|(?<![\d.eE+-])(-?\d+)(?![\d.eE])( ?)/g;

/** True if a number has exactly the value of these digits, and is printed as them. */
function isNumber(digits: string): boolean {
  const number = Number(digits);
  return digits.length < 16 || (String(number) === digits && BigInt(number) === BigInt(digits));
}

/** True for a bigint, and for a number whose digits would be read as a bigint. */
export function needsExactForm(value: unknown): boolean {
  if (typeof value !== 'number') return typeof value === 'bigint';
  const size = Math.abs(value);
  return size > Number.MAX_SAFE_INTEGER && size < 1e21 && !isNumber(String(value));
}

/** Writes a bigint as its digits, and such a number with an exponent. `isOwn`: the text is a step or a checkpoint. */
export function stringifyExact(value: unknown, isOwn: boolean): string {
  const replacer =
    (mark: string) =>
    (_: string, part: unknown): unknown => {
      if (!needsExactForm(part)) return part;
      return mark + (typeof part === 'number' ? part.toExponential() : `${part}${isOwn ? ' ' : ''}`);
    };
  const mark = markFor(JSON.stringify(value, replacer('')));
  return JSON.stringify(value, replacer(mark)).replace(new RegExp(`"${mark}([^"]*)"`, 'g'), '$1');
}

/** For each way to read a text: true if these digits are a bigint. */
const IS_BIGINT = {
  /** A number cannot hold them. */
  exact: (digits: string) => !isNumber(digits),
  /** No number is printed as them. JavaScript and Go write a large floating-point number as its rounded digits. */
  printed: (digits: string) => digits.length >= 16 && String(Number(digits)) !== digits,
  /** In a step or a checkpoint, which this SDK has written, a space follows each bigint. */
  own: (_: string, space: string) => space !== '',
};

/** Returns `parsed`, the result of `JSON.parse(text)`, or a copy with a bigint for some integers. Throws SyntaxError. */
export function parseExact(text: string, parsed: unknown, way: keyof typeof IS_BIGINT = 'exact'): unknown {
  if (!(way === 'own' ? /\d (?:[,\]}]|$)/ : /(?:^|[\s:,[-])\d{16}/).test(text)) return parsed;
  const mark = markFor(text);
  let [isInString, count] = [false, 0];
  const marked = text.replace(TOKENS, (token: string, digits: string | undefined, space: string) => {
    if (token === '"') isInString = !isInString;
    if (digits === undefined || isInString || !IS_BIGINT[way](digits, space)) return token;
    if (digits.length > DIGITS_MAX) throw new SyntaxError(`an integer has more than ${DIGITS_MAX} digits`);
    count++;
    return `"${mark}${digits}"`;
  });
  if (count === 0) return parsed;
  // A reviver would be ten times slower, and would limit the depth.
  const root = { value: JSON.parse(marked) as unknown };
  const open: Record<string, unknown>[] = [root];
  for (const holder of open)
    for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
      const part = holder[key];
      if (typeof part === 'string' && part.startsWith(mark)) holder[key] = BigInt(part.slice(mark.length));
      else if (typeof part === 'object' && part !== null) open.push(part as Record<string, unknown>);
    }
  return root.value;
}
