import { createHash } from 'node:crypto';

/** True if the text fits into an `authorization` header as one word: visible ASCII characters only. */
export function isTokenText(text: string): boolean {
  return /^[!-~]+$/.test(text);
}

/** Returns the SHA-256 of a token as hexadecimal digits. The duration of a lookup by digest reveals nothing about a token. */
export function digestOf(token: string): string {
  return createHash('sha256').update(token).digest('hex');
}
