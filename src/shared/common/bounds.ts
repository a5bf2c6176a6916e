/** A parser needs up to a hundred times the memory of its text. These checks come first, and need none. */

const DEPTH_MAX = 1_000;
/** Every JSON text of 512 KiB has fewer values. */
const CONTENT_VALUES_MAX = 1 << 18;
/** For settings and requests, whose values need more memory because each is checked and converted. */
export const DOCUMENT_VALUES_MAX = 1 << 16;

/** Returns the problem, as the end of a sentence, or null. `tokens`: those of the text; all except the punctuation are ignored. */
function excessOf(tokens: Iterable<string>, valuesMax: number): string | null {
  let values = 0;
  let brackets = 0;
  // YAML also nests without brackets, as in `- - - x`.
  let dashes = 0;
  for (const token of tokens) {
    if (token === ']' || token === '}') brackets = Math.max(0, brackets - 1);
    else if (token === '\n' || token === '\r\n') dashes = 0;
    else if (token === '[' || token === '{') brackets++;
    else if (token === '-' || token === '?' || (token === ':' && brackets === 0)) dashes++;
    if (token.length === 1 && '[{,:-?'.includes(token) && ++values > valuesMax)
      return `has more than ${valuesMax} values: divide it`;
    if (brackets + dashes > DEPTH_MAX) return `is nested more than ${DEPTH_MAX} levels deep`;
  }
  return null;
}

/** Yields the brackets and commas outside strings. */
function* jsonTokens(text: string): Iterable<string> {
  let isInString = false;
  for (let at = 0; at < text.length; at++) {
    const one = text[at]!;
    if (one === '"') isInString = !isInString;
    else if (isInString) at += one === '\\' ? 1 : 0;
    else if (one === ',' || one === '[' || one === ']' || one === '{' || one === '}') yield one;
  }
}

/** Returns why a text must not be parsed as YAML, or null. `tokens`: `new Lexer().lex(text)` of the package `yaml`. */
export function yamlExcess(tokens: Iterable<string>): string | null {
  return excessOf(tokens, DOCUMENT_VALUES_MAX);
}

/** As `JSON.parse`, for text from outside. Throws RangeError if it exceeds the bounds. */
export function parseBounded(
  text: string,
  parse: (text: string) => unknown = JSON.parse,
  valuesMax = CONTENT_VALUES_MAX,
): unknown {
  const excess = text.length <= DEPTH_MAX ? null : excessOf(jsonTokens(text), valuesMax);
  if (excess !== null) throw new RangeError(excess);
  return parse(text);
}
