import type { X509Certificate } from 'node:crypto';
import {
  allowsUsage,
  callerName,
  expiryOf,
  fingerprintOf,
  hostsOf,
  printable,
} from '../../../shared/tls/identity.js';

/** An element of the output of `certs show --json`. All text is safe for a terminal. */
interface CertificateShape {
  readonly subject: string;
  readonly issuer: string;
  /** Name for grants; null if the certificate cannot identify a caller. */
  readonly principal: string | null;
  readonly hosts: readonly string[];
  readonly usages: readonly string[];
  readonly valid_from: string;
  readonly expires_at: string;
  readonly expired: boolean;
  readonly fingerprint: string;
}

export function certificateShape(certificate: X509Certificate): CertificateShape {
  const usages: readonly string[] = certificate.ca
    ? ['ca']
    : (['server', 'client'] as const).filter((usage) => allowsUsage(certificate, usage));
  const name = usages.includes('client') ? callerName(certificate) : null;
  return {
    // Node.js returns undefined for an empty name.
    subject: printable(certificate.subject ?? ''),
    issuer: printable(certificate.issuer ?? ''),
    principal: name === null ? null : `cert:${name}`,
    hosts: hostsOf(certificate),
    usages,
    valid_from: new Date(certificate.validFrom).toISOString(),
    expires_at: new Date(expiryOf(certificate)).toISOString(),
    expired: expiryOf(certificate) <= Date.now(),
    fingerprint: fingerprintOf(certificate),
  };
}
