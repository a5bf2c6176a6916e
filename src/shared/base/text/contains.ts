/** An escape sequence of JSON. The halves of a surrogate pair join when both are replaced. */
const ESCAPE = /\\(?:u([\da-fA-F]{4})|(["\\/bfnrt]))/g;
const CONTROLS: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' };
/** JSON inside a string of JSON is escaped twice. */
const ESCAPE_DEPTH = 2;

/** True if a text contains `part` as it is, or with the escapes of JSON. `part` must be in lower case. */
export function contains(text: string, part: string, depth = ESCAPE_DEPTH): boolean {
  if (text.toLowerCase().includes(part)) return true;
  if (depth === 0 || !text.includes('\\')) return false;
  const plain = text.replace(ESCAPE, (_, hex: string | undefined, sign: string) =>
    hex === undefined ? (CONTROLS[sign] ?? sign) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return contains(plain, part, depth - 1);
}
