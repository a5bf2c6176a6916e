/** Finds white space that YAML does not accept. */

/** Characters that look like a space but are not U+0020. */
const SPACES = '\\u00a0\\u1680\\u2000-\\u200b\\u202f\\u205f\\u3000\\ufeff';
const INDENTED_BY_TAB = /^ *\t+(?=[^\s#])/;
/** Matches one of `SPACES` in the indentation, in a key or directly after the colon of the key. */
const WRONG_SPACE = new RegExp(`^[^:#"']*?(:[ \\t]*)?[${SPACES}]`);

/**
 * Finds the first tab or unusual space that can change the structure of YAML. Returns a message with its line, its column and a
 * remedy; null if there is none. Valid files can contain such characters too: call this function only for a file with errors.
 */
export function misplacedSpace(text: string): string | null {
  for (const [index, line] of text.split('\n').entries()) {
    const place = (column: number): string => `line ${index + 1}, column ${column}`;
    if (INDENTED_BY_TAB.test(line)) {
      return `${place(line.indexOf('\t') + 1)}: YAML does not allow tabs for indentation: use spaces`;
    }
    const found = WRONG_SPACE.exec(line)?.[0];
    if (found !== undefined) {
      const code = found
        .charCodeAt(found.length - 1)
        .toString(16)
        .toUpperCase()
        .padStart(4, '0');
      return `${place(found.length)}: the character U+${code} looks like a space but is not: replace it with a space`;
    }
  }
  return null;
}
