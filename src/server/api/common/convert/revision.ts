import { createHash } from 'node:crypto';

/** Number of the log partition. There is only one. */
const PARTITION = 0;
const FORMAT = /^0-([0-9a-z]{1,11})$/;

let lastIndex = -1;
let lastText = '';

/** Converts a log index to a revision. Keeps the latest result, because consecutive answers often have the same index. */
export function toRevision(index: number): string {
  if (index !== lastIndex) {
    lastIndex = index;
    lastText = `${PARTITION}-${index.toString(36)}`;
  }
  return lastText;
}

/** Returns the log index of a revision, or 0 if the text is empty. Null if the text is not a valid revision. */
export function parseRevision(text: string): number | null {
  if (text === '') return 0;
  const match = FORMAT.exec(text);
  if (match === null) return null;
  const index = Number.parseInt(match[1]!, 36);
  return Number.isSafeInteger(index) && index.toString(36) === match[1] ? index : null;
}

const TOKEN_VERSION = 1;
const DIGEST_BYTES = 12;

function digest(query: readonly unknown[]): Buffer {
  return createHash('sha256').update(JSON.stringify(query)).digest().subarray(0, DIGEST_BYTES);
}

/**
 * Encodes the start of the next page. `query` lists the filters of the request; the token is valid only with the same filters.
 * Returns '' if `position` is ''.
 */
export function toPageToken(query: readonly unknown[], position: string): string {
  if (position === '') return '';
  return Buffer.concat([Buffer.of(TOKEN_VERSION), digest(query), Buffer.from(position, 'utf8')]).toString(
    'base64url',
  );
}

/**
 * Returns the position in a page token, or '' if the token is empty. Null if the token is invalid or belongs to another query.
 */
export function parsePageToken(query: readonly unknown[], token: string): string | null {
  if (token === '') return '';
  const bytes = Buffer.from(token, 'base64url');
  const headBytes = 1 + DIGEST_BYTES;
  if (bytes.length <= headBytes || bytes[0] !== TOKEN_VERSION) return null;
  if (!bytes.subarray(1, headBytes).equals(digest(query))) return null;
  return bytes.toString('utf8', headBytes);
}
