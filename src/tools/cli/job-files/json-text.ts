/** Works on the text of valid JSON, because `JSON.parse` rounds large numbers and forgets the spelling. */

const WORD = /[^\s,:\]}]+/y;

/** Position after the token that begins at `at`. */
function tokenEnd(json: string, at: number): number {
  if ('{}[],:'.includes(json[at]!)) return at + 1;
  if (json[at] !== '"') {
    WORD.lastIndex = at;
    WORD.test(json);
    return WORD.lastIndex;
  }
  for (let end = json.indexOf('"', at + 1); ; end = json.indexOf('"', end + 1)) {
    let slashes = 0;
    while (json[end - 1 - slashes] === '\\') slashes++;
    if (slashes % 2 === 0) return end + 1;
  }
}

function skipSpace(json: string, from: number): number {
  let at = from;
  while (json.charCodeAt(at) <= 0x20) at++;
  return at;
}

function* tokensOf(json: string): Generator<string, undefined> {
  for (let at = skipSpace(json, 0); at < json.length; ) {
    const end = tokenEnd(json, at);
    yield json.slice(at, end);
    at = skipSpace(json, end);
  }
}

/** Removes the white space between tokens. */
export function compact(json: string): string {
  return [...tokensOf(json)].join('');
}

/** Escapes all characters outside ASCII, which some shells convert, and DEL, which a terminal would obey. */
export function escaped(json: string): string {
  return json.replace(/[\x7f-\uffff]/g, (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** An escaped backslash, or a run of other escapes that does not end within a character. */
const ESCAPES = /\\\\|(?:\\ud[89ab]..\\ud[c-f]..|\\u....){1,256}/gi;

/** Reverses `escaped`: only the escapes that `JSON.stringify` writes remain. */
export function unescaped(json: string): string {
  if (!json.includes('\\u')) return json;
  return json.replace(ESCAPES, (run) => JSON.stringify(JSON.parse(`"${run}"`)).slice(1, -1));
}

export function depthOf(json: string): number {
  let [depth, most] = [0, 0];
  for (const token of tokensOf(json)) {
    if (token === '[' || token === '{') most = Math.max(most, ++depth);
    else if (token === ']' || token === '}') depth--;
  }
  return most;
}

/** Returns the text of a member that the object has. Of several members with this name, the last counts, as for `JSON.parse`. */
export function memberText(json: string, name: string): string | undefined {
  let found: string | undefined;
  // If the name occurs only once, the search can begin there.
  const first = json.indexOf(`"${name}"`);
  const isSingle = first === json.lastIndexOf(`"${name}"`) && !json.includes('\\u00');
  let [depth, start, previous] = [Number(isSingle), -1, 0];
  for (let at = isSingle ? first : skipSpace(json, 0); at < json.length; ) {
    const sign = json[at];
    const end = tokenEnd(json, at);
    if (depth === 1 && start >= 0 && (sign === ',' || sign === '}')) {
      found = json.slice(start, at).trim();
      start = -1;
    }
    if (sign === '{' || sign === '[') depth++;
    else if (sign === '}' || sign === ']') depth--;
    else if (sign === ':' && depth === 1) {
      const key = json.slice(previous, at);
      if (key.includes('\\') ? JSON.parse(key) === name : key.startsWith(`"${name}"`)) start = end;
    }
    previous = at;
    at = skipSpace(json, end);
  }
  return found;
}

const isNumber = (token: string): boolean => /^[-\d]/.test(token);

/** True if `token` is how JavaScript or jq 1.6 prints the number `original` after reading it as a double. */
function isReprinted(token: string, original: string): boolean {
  const value = Number(original);
  const digits = (text: string): string => text.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');
  return (
    Number(token) === value &&
    [original, String(value), value.toPrecision(17)].some((form) => digits(form) === digits(token))
  );
}

/** True if `json` differs from `original` only as a tool such as jq changes it: in white space, escapes, and the form of numbers. */
export function isUnedited(json: string, original: string): boolean {
  const originals = tokensOf(original);
  for (const token of tokensOf(json)) {
    const other = originals.next().value;
    if (token === other) continue;
    if (other === undefined) return false;
    const isSame =
      token[0] === '"' && other[0] === '"'
        ? JSON.parse(token) === JSON.parse(other)
        : isNumber(token) && isNumber(other) && isReprinted(token, other);
    if (!isSame) return false;
  }
  return originals.next().done === true;
}

/** Returns a large integer of `original` that `json` has only in a rounded form. */
export function roundedInteger(json: string, original: string): string | undefined {
  const large = (text: string): string[] =>
    [...tokensOf(text)].filter(
      (token) => isNumber(token) && Math.abs(Number(token)) > Number.MAX_SAFE_INTEGER,
    );
  const originals = new Set(large(original));
  const tokens = new Set(large(json));
  const changed = new Map([...tokens].filter((one) => !originals.has(one)).map((one) => [Number(one), one]));
  return [...originals].find((one) => {
    const token = changed.get(Number(one));
    return token !== undefined && /^-?\d+$/.test(one) && !tokens.has(one) && isReprinted(token, one);
  });
}
