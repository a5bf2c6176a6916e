import { X509Certificate } from 'node:crypto';
import type { JWK } from 'jose';
import { parseBounded } from '../../../shared/common/bounds.js';
import { isTokenText } from './bearer-token.js';
import { download } from './download.js';
import { isLoopback } from './egress-proxy.js';
import type { OidcOptions } from './oidc-options.js';
import { quote } from './quote.js';
import { readTextFile, settingError } from './text-file.js';

const FILE_REFRESH_MS = 10_000;
const URL_REFRESH_MS = 300_000;
const KEYS_MAX = 1_000;
const KEY_TYPES: readonly unknown[] = ['RSA', 'EC', 'OKP'];
const EXPECTED_URL = 'expected an https URL without user and password (http only on loopback)';

/** The place from which a node reads the public keys of the issuer. */
export interface KeySource {
  readonly refreshMs: number;
  /** Rejects with a message for the operator. */
  read(signal: AbortSignal): Promise<JWK[]>;
}

/** Rejects if a setting or a local file cannot be used. Sends no request. */
export async function openKeySource(options: OidcOptions): Promise<KeySource> {
  const { issuer, jwks } = options;
  if (jwks !== '' && !/^[a-z][a-z\d+.-]*:\/\//i.test(jwks)) {
    const keys = await readKeyFile(jwks);
    if (keys.length === 0) throw settingError('oidc-jwks', jwks, 'the file contains no RSA, EC or OKP key');
    return { refreshMs: FILE_REFRESH_MS, read: () => readKeyFile(jwks) };
  }
  const configured = secureUrl(jwks || `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`, true);
  if (configured === null) {
    // The message omits the value, which can contain a password.
    throw new Error(
      jwks === '' ? `oidc-issuer: ${EXPECTED_URL}, or set oidc-jwks` : `oidc-jwks: ${EXPECTED_URL}`,
    );
  }
  await readCa(options.caFile);
  await readToken(options.tokenFile);
  return { refreshMs: URL_REFRESH_MS, read: (signal) => fetchKeys(options, configured, signal) };
}

async function readKeyFile(path: string): Promise<JWK[]> {
  const text = await readTextFile('oidc-jwks', path);
  try {
    return parseKeys(text);
  } catch (error) {
    throw settingError('oidc-jwks', path, (error as Error).message);
  }
}

async function fetchKeys(options: OidcOptions, configured: URL, signal: AbortSignal): Promise<JWK[]> {
  const { issuer, jwks, clock, environment } = options;
  const ca = await readCa(options.caFile);
  const secret = await readToken(options.tokenFile);
  const get = async <T>(url: URL, parse: (text: string) => T): Promise<T> => {
    // A discovery document can name any server. Only the server that the operator configured gets the token.
    const token = url.origin === configured.origin ? secret : undefined;
    try {
      return parse(await download(url, { ca, token, environment, clock, signal }));
    } catch (error) {
      throw new Error(`${quote(url.origin + url.pathname)}: ${(error as Error).message}`);
    }
  };
  if (jwks !== '') return get(configured, parseKeys);
  const allowsHttp = configured.protocol === 'http:';
  return get(await get(configured, (text) => parseDiscovery(text, issuer, allowsHttp)), parseKeys);
}

/** Returns the URL if it uses https, or http on loopback where `allowsHttp` permits that; otherwise null. */
function secureUrl(text: unknown, allowsHttp: boolean): URL | null {
  if (typeof text !== 'string' || !URL.canParse(text)) return null;
  const url = new URL(text);
  if (url.username !== '' || url.password !== '') return null;
  return url.protocol === 'https:' || (url.protocol === 'http:' && allowsHttp && isLoopback(url))
    ? url
    : null;
}

/** Returns the URL of the keys. The document must name the configured issuer (OpenID Connect Discovery 1.0, section 4.3). */
function parseDiscovery(text: string, issuer: string, allowsHttp: boolean): URL {
  const document = parseJson(text);
  if (document.issuer !== issuer) {
    throw new Error(
      `the document names the issuer ${quote(document.issuer)}, but oidc-issuer is ${quote(issuer)}`,
    );
  }
  const url = secureUrl(document.jwks_uri, allowsHttp);
  if (url === null) throw new Error('"jwks_uri": expected an https URL without user and password');
  return url;
}

/** Returns the asymmetric keys of a key set. Other entries are ignored (RFC 7517 section 5). */
function parseKeys(text: string): JWK[] {
  const { keys } = parseJson(text);
  if (!Array.isArray(keys) || keys.length > KEYS_MAX) {
    throw new Error(`expected a JSON Web Key Set: an object with a list "keys" of at most ${KEYS_MAX} keys`);
  }
  const known: JWK[] = keys.filter((key: JWK | null) => KEY_TYPES.includes(key?.kty));
  if (known.some((key) => key.d !== undefined)) throw new Error('expected public keys, found a private key');
  return known;
}

function parseJson(text: string): Record<string, unknown> {
  try {
    return (parseBounded(text) ?? {}) as Record<string, unknown>;
  } catch {
    // The message of the parser quotes the text, which can be a secret that was configured by mistake.
    throw new Error('expected JSON');
  }
}

async function readCa(path: string): Promise<string | undefined> {
  if (path === '') return undefined;
  const pem = await readTextFile('oidc-ca', path);
  try {
    new X509Certificate(pem);
  } catch {
    throw settingError('oidc-ca', path, 'expected certificates in PEM format');
  }
  return pem;
}

async function readToken(path: string): Promise<string | undefined> {
  if (path === '') return undefined;
  const token = (await readTextFile('oidc-token-file', path)).trim();
  if (!isTokenText(token)) throw settingError('oidc-token-file', path, 'expected one line with a token');
  return token;
}
