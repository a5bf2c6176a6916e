import { isName, type Option, onOff, type Section, text } from './option.js';

function file(section: Section, help: string): Option<string> {
  return text('', { section, help, placeholder: 'FILE', expected: 'a path', valid: isPath });
}

function isPath(value: string): boolean {
  return !/[\0\n]/.test(value);
}

function claim(placeholder: string, help: string): Option<string> {
  const valid = (value: string): boolean => !/\s/.test(value);
  return text('', { section: 'Access', help, placeholder, expected: 'text without spaces', valid });
}

/** The part of `OPTIONS` for encryption and access control. No option contains a secret: secrets are read from files. */
export const SECURITY_OPTIONS = {
  'tls-cert': file(
    'TLS',
    'Certificate of this node, followed by its intermediate certificates (PEM). With a certificate, the ports for gRPC, HTTP and Gearman require TLS. The node reads all TLS files again every 10 s and on SIGHUP.',
  ),
  'tls-key': file('TLS', 'Private key of --tls-cert (PEM, not encrypted).'),
  'tls-peer-ca': file(
    'TLS',
    'Certificates of the CAs that issue the certificates of the nodes (PEM). With this file, connections between nodes require mutual TLS.',
  ),
  'tls-peer-cert': file(
    'TLS',
    'Certificate for connections between nodes (PEM). It needs the usages "server auth" and "client auth". If empty, --tls-cert is used.',
  ),
  'tls-peer-key': file('TLS', 'Private key of --tls-peer-cert (PEM, not encrypted).'),
  'tls-client-ca': file(
    'TLS',
    'Certificates of the CAs whose client certificates identify callers (PEM). Empty: clients are not asked for a certificate.',
  ),
  'gearman-plain': onOff(false, {
    section: 'TLS',
    help: 'Accept plain text at the Gearman port, for clients without TLS support. Their calls are still checked: see --gearman-principal.',
  }),

  'admin-token-file': file(
    'Access',
    'File with the tokens of the administrator: one per line, each of at least 32 characters. "gearmesh access secret" creates such a file. The node reads the file again twice a second.',
  ),
  'gearman-principal': text('', {
    section: 'Access',
    placeholder: 'NAME',
    expected: 'up to 63 letters, digits, dots, dashes and underscores',
    valid: (value) => value === '' || isName(value),
    help: 'Name for Gearman clients without a certificate. Every program that can reach the Gearman port gets the grants of "gearman:NAME". Empty: these clients are anonymous.',
  }),
  'oidc-issuer': claim(
    'URL',
    'Issuer of the JWTs that identify callers: the exact value of the claim "iss". Empty: JWTs are not accepted.',
  ),
  'oidc-audience': claim(
    'TEXT',
    'Audience that the claim "aud" of a JWT must contain. Required with --oidc-issuer.',
  ),
  'oidc-jwks': text('', {
    section: 'Access',
    placeholder: 'FILE|URL',
    expected: 'a path or an https URL',
    valid: isPath,
    help: 'Public keys of the issuer, as a JSON Web Key Set. If empty, the node reads their URL from the discovery document of the issuer.',
  }),
  'oidc-groups-claim': claim(
    'CLAIM',
    'Claim of a JWT that lists the groups of the caller. Dots lead into nested claims, as in realm_access.roles, unless a claim has the whole name. Empty: groups are ignored.',
  ),
  'oidc-ca': file(
    'Access',
    'Certificates of the CAs for HTTPS requests for the keys of the issuer (PEM). Empty: the CAs that Node.js trusts.',
  ),
  'oidc-token-file': file(
    'Access',
    'File with a bearer token for requests for the keys of the issuer. The API server of Kubernetes requires one.',
  ),
} as const;
