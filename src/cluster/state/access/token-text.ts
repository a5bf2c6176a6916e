import { createHash } from 'node:crypto';
import type { Random } from '../../../shared/common/random.js';
import type { TokenKey } from './types.js';

export const KEY_ID_BYTES = 8;
export const KEY_DIGEST_BYTES = 32;
const SECRET_BYTES = 32;

const TOKEN = /^gm_([0-9a-f]{16})_[0-9a-f]{64}$/;

/** The parts of a key that follow from the text of a token. They do not reveal the text. */
export type KeyDigest = Pick<TokenKey, 'id' | 'digest'>;

/** Generates the text `gm_ID_SECRET` of an API token. */
export function newTokenText(random: Random): string {
  const hex = (bytes: number): string => Buffer.from(random.bytes(bytes)).toString('hex');
  return `gm_${hex(KEY_ID_BYTES)}_${hex(SECRET_BYTES)}`;
}

/** Null if the text does not have the form of an API token. */
export function parseToken(text: string): KeyDigest | null {
  const id = TOKEN.exec(text)?.[1];
  return id === undefined ? null : { id, digest: createHash('sha256').update(text).digest() };
}
