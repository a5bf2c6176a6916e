/**
 * Decodes a text file: UTF-8, or the UTF-16 that a byte-order mark declares. Line ends become `\n`. Throws for invalid bytes and
 * for NUL, which no text file contains. The error begins with `name`: the path, or "the file" if the caller adds the path.
 */
export function decodeText(bytes: Uint8Array, name: string): string {
  const invalid = `${name} is not valid text: save it as UTF-8`;
  let text: string;
  try {
    text = new TextDecoder(declaredEncoding(bytes), { fatal: true }).decode(bytes);
  } catch {
    throw new Error(invalid);
  }
  if (text.includes('\0')) throw new Error(invalid);
  return text.replaceAll(/\r\n?/g, '\n');
}

/** Returns the encoding of the byte-order mark, and UTF-8 without one. */
export function declaredEncoding([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}
