/** Without `ignoreBOM`, the decoder would drop a leading byte-order mark. */
const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns the text whose UTF-8 is exactly these bytes. Null if there is none: the caller then shows them as Base64 or in hexadecimal. */
export function exactText(bytes: Uint8Array): string | null {
  try {
    return UTF8.decode(bytes);
  } catch {
    return null;
  }
}
