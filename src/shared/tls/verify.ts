import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { explainVerification } from './explain.js';

/**
 * Returns the certificate of an accepted socket if it passed every check, the problem if it did not, and null if none was sent.
 * No error is tolerated, because OpenSSL reports only the last one: "expired" can hide "foreign CA".
 */
export function verifiedCertificate(socket: TLSSocket, caSetting: string): X509Certificate | string | null {
  try {
    const raw: Buffer | undefined = socket.getPeerCertificate().raw;
    if (raw === undefined) return null;
    if (socket.authorized) return new X509Certificate(raw);
  } catch {
    return 'the certificate cannot be read';
  }
  const code = String(socket.authorizationError);
  return explainVerification(code, caSetting) ?? `the certificate failed a check of OpenSSL (${code})`;
}
