/**
 * The envelope of each file of a store, except its header. The *label* is the cluster id and the name of the file, so a file
 * is valid only under its name and in the store of its cluster.
 *
 *     without a key   gzip(content), SHA-256 of label, a zero byte and gzip(content)
 *     with a key      32 bytes salt, AES-256-GCM of gzip(content) with the label as additional data, 16 bytes tag
 *
 * HKDF derives the key and the nonce of each file from its random salt, so the number of files per key has no limit.
 */
import { createCipheriv, createDecipheriv, createHash, hkdfSync, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { BackupError } from './errors.js';

const SALT_BYTES = 32;
const TAG_BYTES = 16;
const DIGEST_BYTES = 32;
const gzip = promisify(zlib.gzip);
const gunzip = promisify(zlib.gunzip);

/** Reads the text of a key file. Throws BackupError, whose message does not contain the text. */
export function parseKey(path: string, content: string): Buffer {
  const text = content.trim();
  if (/^[\da-f]{64}$/i.test(text)) return Buffer.from(text, 'hex');
  if (/^[\w+/-]{43}=?$/.test(text)) return Buffer.from(text, 'base64');
  throw new BackupError(
    'INVALID',
    `${path} contains no key: expected 32 random bytes in hex or base64`,
    'create a key with: openssl rand -hex 32',
  );
}

/** Returns a value that shows whether a key is the key of a store, without revealing the key. */
export function keyCheck(key: Buffer, clusterId: string): string {
  return Buffer.from(hkdfSync('sha256', key, clusterId, 'gearmesh backup key check', 16)).toString('hex');
}

function keyAndNonce(key: Buffer, salt: Buffer): [Buffer, Buffer] {
  const derived = Buffer.from(hkdfSync('sha256', key, salt, 'gearmesh backup file', 32 + 12));
  return [derived.subarray(0, 32), derived.subarray(32)];
}

const digestOf = (label: string, body: Buffer): Buffer =>
  createHash('sha256').update(`${label}\0`).update(body).digest();

export async function seal(key: Buffer | null, label: string, content: Uint8Array): Promise<Buffer> {
  const body = await gzip(content, { level: 1, chunkSize: 256 * 1024 });
  if (key === null) return Buffer.concat([body, digestOf(label, body)]);
  const salt = randomBytes(SALT_BYTES);
  const cipher = createCipheriv('aes-256-gcm', ...keyAndNonce(key, salt)).setAAD(Buffer.from(label));
  return Buffer.concat([salt, cipher.update(body), cipher.final(), cipher.getAuthTag()]);
}

/** Returns the content, or null if `seal` did not produce these bytes with this key and label. */
export async function unseal(key: Buffer | null, label: string, sealed: Buffer): Promise<Buffer | null> {
  const body = key === null ? checked(label, sealed) : decrypted(key, label, sealed);
  return body === null ? null : gunzip(body, { chunkSize: 256 * 1024 }).catch(() => null);
}

function checked(label: string, sealed: Buffer): Buffer | null {
  const body = sealed.subarray(0, -DIGEST_BYTES);
  return digestOf(label, body).equals(sealed.subarray(-DIGEST_BYTES)) ? body : null;
}

function decrypted(key: Buffer, label: string, sealed: Buffer): Buffer | null {
  if (sealed.length < SALT_BYTES + TAG_BYTES) return null;
  const decipher = createDecipheriv('aes-256-gcm', ...keyAndNonce(key, sealed.subarray(0, SALT_BYTES)));
  decipher.setAAD(Buffer.from(label)).setAuthTag(sealed.subarray(-TAG_BYTES));
  const body = decipher.update(sealed.subarray(SALT_BYTES, -TAG_BYTES));
  try {
    decipher.final();
    return body;
  } catch {
    return null;
  }
}
