/** Control characters would break the lines of the text protocol and the output of other tools. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern looks for control characters
const CONTROL = /[\u0000-\u001f\u007f]/;
const HEX = 'hex:';
const HEX_NAME = /^hex:(?:[0-9a-f]{2})+$/;

/**
 * Converts a name or id from Gearman, where it is a byte string, to the text under which the cluster keeps it. UTF-8 without
 * control characters is kept as it is. Anything else becomes `hex:` followed by its hexadecimal digits. A text that is itself the
 * `hex:` form of other bytes is encoded in the same way. Different bytes therefore have different texts.
 */
export function nameFromBytes(bytes: Buffer): string {
  const text = bytes.toString('utf8');
  // Invalid UTF-8 is decoded as U+FFFD.
  const isText = !CONTROL.test(text) && (!text.includes('\ufffd') || Buffer.from(text).equals(bytes));
  return isText && hexBytes(text) === null ? text : HEX + bytes.toString('hex');
}

/** Returns the bytes that Gearman clients use for a name. The inverse of `nameFromBytes`. */
export function nameToBytes(name: string): string | Buffer {
  // A name from gRPC may contain NUL, which would end the argument of a packet.
  return hexBytes(name) ?? (name.includes('\0') ? HEX + Buffer.from(name).toString('hex') : name);
}

/** Returns the bytes that a text of the form `hex:…` encodes, or null if the text is not such an encoding. */
export function hexBytes(name: string): Buffer | null {
  if (!name.startsWith(HEX) || !HEX_NAME.test(name)) return null;
  const bytes = Buffer.from(name.slice(HEX.length), 'hex');
  return nameFromBytes(bytes) === name ? bytes : null;
}

/**
 * Returns a name for a line of the text protocol, with one character for each byte. A name with control characters
 * gets its `hex:` form.
 */
export function nameInLine(name: string): string {
  const line = latin1(nameToBytes(name));
  return CONTROL.test(line) ? HEX + Buffer.from(line, 'latin1').toString('hex') : line;
}

/** Returns the UTF-8 bytes of a text, with one character for each byte. */
export function latin1(text: string | Buffer): string {
  return (typeof text === 'string' ? Buffer.from(text) : text).toString('latin1');
}

/** Removes the NUL bytes that some clients append to an argument. */
export function withoutNul(bytes: Buffer): Buffer {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return bytes.subarray(0, end);
}

/** Parses a whole number like C's `atoi`: invalid text gives 0. */
export function wireNumber(bytes: Buffer): number {
  const number = Number.parseInt(bytes.toString('latin1'), 10);
  return Number.isFinite(number) ? number : 0;
}
