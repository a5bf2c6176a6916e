import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { Identity } from './accounts.js';
import type { AgentFile } from './file-format.js';
import { messageOf } from './log.js';
import type { Secrets } from './messages.js';
import { readAs } from './trusted-files.js';

type SecretKey = 'token-file' | 'tls-ca' | 'tls-cert' | 'tls-key';

/** Reads the credential files with the rights of `owner`. Returns undefined after it has reported a problem. */
export async function readSecrets(
  content: AgentFile,
  owner: Identity,
  report: (key: SecretKey, problem: string) => void,
): Promise<Secrets | undefined> {
  let isValid = true;
  const read = async (key: SecretKey, parse: (text: string) => string): Promise<string | undefined> => {
    const path = content[key];
    try {
      if (path === undefined || path === 'system') return undefined;
      return parse((await readAs(owner, path)).replace(/^[ \t]+|[ \t]+$/gm, ''));
    } catch (error) {
      isValid = false;
      report(key, messageOf(error));
      return undefined;
    }
  };
  const certificate = pem('a certificate', (text) => new X509Certificate(text));
  const [token, ca, cert, key] = await Promise.all([
    read('token-file', firstToken),
    read('tls-ca', certificate),
    read('tls-cert', certificate),
    read('tls-key', pem('an unencrypted private key', createPrivateKey)),
  ]);
  if (!isValid) return undefined;
  const isPair =
    cert && key ? new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)) : cert === key;
  if (isPair) return { token, tls: { ca, cert, key } };
  report(
    key === undefined ? 'tls-cert' : 'tls-key',
    'tls-cert and tls-key must name a certificate and its key',
  );
  return undefined;
}

function firstToken(text: string): string {
  const token = /^[^#\n].*/m.exec(text)?.[0] ?? '';
  if (/^[!-~]+$/.test(token)) return token;
  throw new Error('expected a file that begins with a token: a line of ASCII characters without spaces');
}

function pem(expected: string, parse: (text: string) => unknown): (text: string) => string {
  return (text) => {
    try {
      parse(text);
      return text;
    } catch {
      throw new Error(`expected a file with ${expected} in PEM format`);
    }
  };
}
