import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { decodeText } from '../common/decode-text.js';

const FILE_BYTES_MAX = 4 * 2 ** 20;

/**
 * Returns the text of a PEM file. Removes blanks and byte-order marks from both ends of each line. Rejects with a message that
 * can be shown to the user.
 */
export async function readPem(path: string): Promise<string> {
  try {
    const about = await stat(path);
    if (!about.isFile()) throw new Error('expected a regular file');
    if (about.size > FILE_BYTES_MAX) throw new Error('expected a PEM file of at most 4 MiB');
    const lines = decodeText(await readFile(path), 'the file').split('\n');
    return lines.map((line) => line.trim()).join('\n');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') throw new Error('the file does not exist');
    if (code === 'EACCES') throw new Error('the user of this process may not read the file');
    throw error;
  }
}

export type Certificates = readonly [X509Certificate, ...X509Certificate[]];

/** Returns the certificates in a PEM text. Throws if there is none, or if one is damaged or incomplete. */
export function parseCertificates(text: string): Certificates {
  const begin = '-----BEGIN CERTIFICATE-----';
  const blocks = text.split(begin).slice(1);
  const [first, ...others] = blocks.map((block, index) => {
    try {
      return new X509Certificate(begin + block);
    } catch {
      throw new Error(`certificate ${index + 1} in the file is damaged or incomplete`);
    }
  });
  if (first === undefined) throw new Error(`expected a certificate in PEM format ("${begin}")`);
  return [first, ...others];
}

/** Returns the private key in a PEM text. The message of an error contains nothing of the text. */
export function parseKey(text: string): KeyObject {
  if (/^(-----BEGIN |Proc-Type: 4,)ENCRYPTED/m.test(text)) {
    throw new Error('the key is encrypted: expected a key without a passphrase');
  }
  try {
    return createPrivateKey(text);
  } catch {
    throw new Error('expected a complete private key in PEM format');
  }
}
