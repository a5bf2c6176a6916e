import type { GearmeshError } from '../../../sdk/client/index.js';
import type { TlsProblem } from '../../../shared/model/security-options.js';

const TLS_HINTS: Readonly<Record<string, string>> = {
  required:
    'add --tls-ca FILE with the CA of the cluster, or --tls-ca system for a public CA (variable: GEARMESH_TLS_CA)',
  'not-offered':
    'check --endpoint; for a cluster without TLS, remove the flags --tls-…, GEARMESH_TLS_CA and GEARMESH_CLIENT_…',
  untrusted: '--tls-ca or GEARMESH_TLS_CA must name the CA of the certificate of the node',
  host: '--endpoint must name a host of the certificate; "gearmesh certs show HOST:PORT" lists them',
  expired: 'check the clock of this machine, or renew the --tls-cert of the node',
  'client-certificate':
    '--tls-cert and --tls-key must name a valid certificate of a CA that the server trusts',
} satisfies Record<TlsProblem, string>;

/** Returns the cure of a refusal or a TLS problem in terms of flags; undefined for other errors. */
export function securityHint({ reason, metadata }: GearmeshError): string | undefined {
  if (reason === 'UNAUTHENTICATED') {
    return 'pass a valid token with --token-file (or GEARMESH_TOKEN, GEARMESH_TOKEN_FILE), or a certificate with --tls-cert and --tls-key';
  }
  if (reason === 'PERMISSION_DENIED') {
    return '"gearmesh whoami" shows your grants; an administrator adds one with "gearmesh access grant PRINCIPAL ROLE -n NAMESPACE"';
  }
  return TLS_HINTS[metadata.tls ?? ''];
}
