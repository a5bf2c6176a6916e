/** Explanations of the errors of OpenSSL and Node.js, by a pattern for the code and the message of the error. */
const HANDSHAKE_ERRORS: readonly (readonly [RegExp, string])[] = [
  [/ALERT.UNKNOWN.CA/i, "the other end does not trust the CA of this node's certificate"],
  [/ALERT.CERTIFICATE.EXPIRED/i, "the other end reports that this node's certificate has expired"],
  [
    /ALERT.(BAD.|UNSUPPORTED.)?CERTIFICATE/i,
    "the other end rejected this node's certificate: check its CA, hosts and usages",
  ],
  [
    /UNSUPPORTED.PROTOCOL|PROTOCOL.VERSION|VERSION.TOO.LOW/i,
    'the other end supports neither TLS 1.2 nor TLS 1.3',
  ],
  [/NO.SHARED|NO.SUITABLE/i, "the other end supports no cipher or algorithm that suits this node's key"],
  [
    /NO.APPLICATION.PROTOCOL/i,
    'the other end requested the protocol of another port (ALPN): check the port number',
  ],
  [/WRONG.VERSION.NUMBER|PACKET.LENGTH.TOO.LONG/i, 'the other end does not use TLS'],
];

export const CLOSED_EARLY =
  "the other end closed the connection, possibly because it rejects this node's certificate: see its log";

/** Explains a code with which OpenSSL rejects a certificate; null for an unknown code. `caSetting` names the trusted CAs. */
export function explainVerification(code: string, caSetting: string): string | null {
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return 'the certificate or its CA has expired';
    case 'CERT_NOT_YET_VALID':
      return 'the certificate or its CA is not valid yet: check the clocks';
    case 'INVALID_PURPOSE':
      return 'the certificate lacks a usage: clients need "client auth", nodes need "server auth" and "client auth"';
    case 'UNABLE_TO_GET_ISSUER_CERT':
    case 'UNABLE_TO_VERIFY_LEAF_SIGNATURE':
    case 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY':
    case 'SELF_SIGNED_CERT_IN_CHAIN':
    case 'DEPTH_ZERO_SELF_SIGNED_CERT':
    case 'CERT_SIGNATURE_FAILURE':
      return `no CA in ${caSetting} issued the certificate, or an intermediate certificate is missing`;
    default:
      return null;
  }
}

/** Explains why a handshake failed, for people. */
export function explainHandshake(
  error: Error & { readonly code?: string; readonly reason?: string },
): string {
  const { code = '', message, reason } = error;
  if (code === 'ECONNRESET' || code === 'EPIPE') return CLOSED_EARLY;
  if (code !== 'EPROTO' && !code.startsWith('ERR_SSL_')) return message;
  const known = HANDSHAKE_ERRORS.find(([pattern]) => pattern.test(`${code} ${message}`));
  return known?.[1] ?? `TLS error: ${reason ?? code}`;
}
