import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';

/** Object identifiers of the extended key usages (RFC 5280, 4.2.1.12). */
export const USAGE_OIDS = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const;
export type Usage = keyof typeof USAGE_OIDS;

/** Largest length of the name of a caller, bytes. With its prefix, the name must fit into a grant. */
export const NAME_BYTES_MAX = 500;
/** Largest length of text from a certificate in a message, characters. */
const SHOWN_MAX = 300;
const UNPRINTABLE = /[\p{C}\p{Zl}\p{Zp}]/gu;
/** One entry of `subjectAltName`. Node.js writes a value with special characters, such as a comma, as a JSON string. */
const ALTERNATIVE_NAME = /([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/gy;

function alternativeNames(certificate: X509Certificate, kind: string): string[] {
  return [...(certificate.subjectAltName ?? '').matchAll(ALTERNATIVE_NAME)]
    .filter((match) => match[1] === kind)
    .map(([, , value = '']) => (value.startsWith('"') ? (JSON.parse(value) as string) : value));
}

/** Returns undefined unless the subject has exactly one common name. */
function commonName(certificate: X509Certificate): string | undefined {
  const name: unknown = certificate.toLegacyObject().subject?.CN;
  return typeof name === 'string' ? name : undefined;
}

/** Returns the name of the caller (see `ClientCertificate.name`); null if it is missing, too long or not printable. */
export function callerName(certificate: X509Certificate): string | null {
  const names = ['URI', 'DNS', 'email'].flatMap((kind) => alternativeNames(certificate, kind));
  const name = names[0] ?? commonName(certificate) ?? '';
  return name !== '' && Buffer.byteLength(name) <= NAME_BYTES_MAX && name.search(UNPRINTABLE) < 0
    ? name
    : null;
}

/** Makes text from a certificate safe for a terminal or a message. */
export function printable(text: string): string {
  const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
  return shown.replaceAll('\n', ', ').replaceAll(UNPRINTABLE, '?');
}

/** Returns the DNS names and IP addresses, for people. */
export function hostsOf(certificate: X509Certificate): string[] {
  return ['DNS', 'IP Address'].flatMap((kind) => alternativeNames(certificate, kind)).map(printable);
}

/**
 * Returns null if the certificate is valid for the host; otherwise the problem. The common name does not count, because the
 * name of a client may equal the host of a node.
 */
export function hostProblem(certificate: X509Certificate, host: string): string | null {
  const names = { subject: {}, subjectaltname: certificate.subjectAltName } as PeerCertificate;
  const isValid =
    isIP(host) === 0
      ? checkServerIdentity(host, names) === undefined
      : certificate.checkIP(host.replace(/%.*/, '')) !== undefined;
  if (isValid) return null;
  const hosts = printable(hostsOf(certificate).join(', '));
  const others = hosts === '' ? 'its subject alternative names contain no host' : `it is valid for ${hosts}`;
  return `the certificate is not valid for the host ${printable(host)}: ${others}`;
}

/** A certificate without extended key usages allows every usage. */
export function allowsUsage(certificate: X509Certificate, usage: Usage): boolean {
  return certificate.keyUsage?.includes(USAGE_OIDS[usage]) ?? true;
}

/** Returns the SHA-256 of the certificate as hexadecimal digits. */
export function fingerprintOf(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(':', '').toLowerCase();
}

/** Returns the end of the validity, wall ms. */
export function expiryOf(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

/** Returns true if signatures lead from the certificate to one of `cas`. Does not check validity or usage. */
export function leadsToCa(
  certificate: X509Certificate,
  cas: readonly X509Certificate[],
  intermediates: readonly X509Certificate[] = [],
): boolean {
  const reached = new Set([certificate]);
  for (const one of reached) {
    for (const issuer of [...cas, ...intermediates]) {
      if (!one.checkIssued(issuer) || !one.verify(issuer.publicKey)) continue;
      if (cas.includes(issuer)) return true;
      reached.add(issuer);
    }
  }
  return false;
}
