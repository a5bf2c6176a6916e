import { showAddress } from '../../shared/base/wire/address.js';
import type { OptionKey, Values } from './options.js';

export const LISTENERS = ['listen-grpc', 'listen-http', 'listen-gearman', 'listen-peer'] as const;
type Listener = (typeof LISTENERS)[number];

const CREDENTIALS = ['admin-token-file', 'tls-client-ca', 'oidc-issuer', 'gearman-principal'] as const;

/** Pairs of options: the first has no effect without the second. */
const NEEDS: readonly (readonly [OptionKey, OptionKey])[] = [
  ['tls-cert', 'tls-key'],
  ['tls-key', 'tls-cert'],
  ['tls-client-ca', 'tls-cert'],
  ['tls-peer-cert', 'tls-peer-key'],
  ['tls-peer-key', 'tls-peer-cert'],
  ['tls-peer-cert', 'tls-peer-ca'],
  ['oidc-issuer', 'oidc-audience'],
  ['oidc-audience', 'oidc-issuer'],
  ['oidc-jwks', 'oidc-issuer'],
  ['oidc-groups-claim', 'oidc-issuer'],
  ['oidc-ca', 'oidc-issuer'],
  ['oidc-token-file', 'oidc-issuer'],
];

function isExposed(values: Values, key: Listener): boolean {
  const host = values[key]?.host;
  return !(host === undefined || host === 'localhost' || host === '::1' || /^127(\.\d{1,3}){3}$/.test(host));
}

/** True if a way to identify callers is configured. Without `insecure`, this holds for every node with an exposed client port. */
export function hasCredentials(values: Values): boolean {
  return CREDENTIALS.some((key) => values[key] !== '');
}

/** Adds a problem for each incomplete security option, and for each unprotected port that other machines can reach. */
export function checkExposure(values: Values, problems: string[]): void {
  for (const [key, needed] of NEEDS) {
    if (values[key] !== '' && values[needed] === '') problems.push(`${key}: set ${needed} too`);
  }
  if (values['tls-peer-ca'] !== '' && values['tls-cert'] === '' && values['tls-peer-cert'] === '') {
    problems.push('tls-peer-ca: set tls-cert or tls-peer-cert too');
  }
  if (values.insecure) return;
  for (const key of LISTENERS) {
    const missing = isExposed(values, key) ? missingFor(values, key) : [];
    if (missing.length === 0) continue;
    problems.push(
      `${key} = "${showAddress(values[key]!)}" is open to other machines and needs ${missing.join(' and ')}: see ` +
        'docs/operating/deployment.md, listen on 127.0.0.1, or allow the address on a trusted network with --insecure ' +
        '(GEARMESH_INSECURE=true, or "insecure: true" in the file)',
    );
  }
}

function missingFor(values: Values, key: Listener): string[] {
  if (key === 'listen-peer') {
    return values['tls-peer-ca'] === '' ? ['mutual TLS (--tls-cert, --tls-key, --tls-peer-ca)'] : [];
  }
  const missing = values['tls-cert'] === '' ? ['a certificate (--tls-cert, --tls-key)'] : [];
  if (!hasCredentials(values)) missing.push('a way to authenticate callers (for example --admin-token-file)');
  return missing;
}
