import {
  type CryptoKey,
  compactVerify,
  decodeJwt,
  decodeProtectedHeader,
  errors,
  type JWTPayload,
} from 'jose';
import { principalProblem } from '../../../cluster/state/access/names.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { Identity } from '../types.js';
import type { KeySet } from './issuer-keys.js';
import type { OidcOptions } from './oidc-options.js';
import { quote } from './quote.js';

/** Asymmetric algorithms only: with a symmetric one, a public key could serve as the secret. */
const ALGORITHMS = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA Ed25519'.split(' ');
/** Number of keys that are tried for a token that does not name exactly one. */
const CANDIDATES_MAX = 8;
const GROUPS_MAX = 256;
/** Time by which the clock of the issuer may be ahead. It applies to `nbf` only: no token is valid after `exp`. */
const CLOCK_SKEW_MS = 60_000;
/** End of the year 9999, the last time that the API can show. */
const SECONDS_MAX = 253_402_300_799;

/** Returns the error for a rejected token. `problem` continues the words "the JWT". */
export function invalidJwt(problem: string): GearmeshError {
  return new GearmeshError('UNAUTHENTICATED', { message: `the JWT ${problem}` });
}

/**
 * Checks everything except the signature, and returns the identity that the token claims. These checks come first because they
 * are cheap, and because a token of another issuer would otherwise be reported as having an unknown key.
 */
export function checkClaims(token: string, options: OidcOptions): Omit<Identity, 'credential'> {
  const { issuer, audience, groupsClaim, clock } = options;
  const claims = decode(token);
  for (const name of ['iss', 'aud', 'exp', 'sub']) {
    if (claims[name] === undefined) throw invalidJwt(`lacks the required claim "${name}"`);
  }
  if (claims.iss !== issuer) {
    throw invalidJwt(`has the wrong issuer ${quote(claims.iss)}; expected ${quote(issuer)}`);
  }
  if (![claims.aud].flat().includes(audience)) {
    throw invalidJwt(`has the wrong audience ${quote(claims.aud)}; request a token for ${quote(audience)}`);
  }
  const expiresWall = wallOf(claims, 'exp');
  checkExpiry(expiresWall, clock.wallMs());
  const startWall = claims.nbf === undefined ? 0 : wallOf(claims, 'nbf');
  if (startWall > clock.wallMs() + CLOCK_SKEW_MS) {
    throw invalidJwt(
      `is not valid before ${new Date(startWall).toISOString()}; check the clocks of issuer and node`,
    );
  }
  if (typeof claims.sub !== 'string' || claims.sub === '')
    throw invalidJwt('has an invalid claim "sub": expected a name');
  const principal = `oidc:${claims.sub}`;
  const problem = principalProblem(principal);
  if (problem !== null) throw invalidJwt(`has an invalid claim "sub": the principal ${problem}`);
  return { principal, groups: groupsClaim === '' ? [] : groupsOf(claims, groupsClaim), expiresWall };
}

export function checkExpiry(expiresWall: number, wall: number): void {
  if (wall >= expiresWall)
    throw invalidJwt(`expired at ${new Date(expiresWall).toISOString()}; request a new token`);
}

/** Never rejects. Only `keys` count: keys and URLs in the header of the token are ignored. */
export async function checkSignature(
  token: string,
  keys: KeySet,
): Promise<'valid' | 'invalid' | 'unknown-key' | 'unusable-key'> {
  try {
    await compactVerify(token, keys, { algorithms: ALGORITHMS });
    return 'valid';
  } catch (error) {
    if (error instanceof errors.JWKSNoMatchingKey) return 'unknown-key';
    if (error instanceof errors.JWKSMultipleMatchingKeys)
      return (await isSignedByAny(token, error)) ? 'valid' : 'invalid';
    return error instanceof errors.JOSEError ? 'invalid' : 'unusable-key';
  }
}

async function isSignedByAny(token: string, candidates: AsyncIterable<CryptoKey>): Promise<boolean> {
  let tried = 0;
  for await (const key of candidates) {
    const verified = await compactVerify(token, key, { algorithms: ALGORITHMS }).catch(() => null);
    if (verified !== null) return true;
    if (++tried === CANDIDATES_MAX) break;
  }
  return false;
}

/** Checks the header, and returns the claims. */
function decode(token: string): JWTPayload {
  let header: ReturnType<typeof decodeProtectedHeader>;
  let claims: JWTPayload;
  try {
    header = decodeProtectedHeader(token);
    claims = decodeJwt(token);
  } catch {
    throw invalidJwt('is malformed: expected header, claims and signature in base64url, separated by dots');
  }
  if (header.alg === 'none')
    throw invalidJwt('is not signed (algorithm "none"); send a token that the issuer signed');
  if (!ALGORITHMS.includes(header.alg ?? '')) {
    throw invalidJwt(`has the algorithm ${quote(header.alg)}; expected one of ${ALGORITHMS.join(', ')}`);
  }
  // An extension can change what the signature covers (RFC 7797).
  if (header.crit !== undefined)
    throw invalidJwt('requires extensions (header "crit"), which are not supported');
  return claims;
}

function wallOf(claims: JWTPayload, name: 'exp' | 'nbf'): number {
  const seconds = claims[name];
  if (typeof seconds !== 'number' || seconds < 0 || seconds > SECONDS_MAX) {
    throw invalidJwt(`has an invalid claim "${name}": expected a number of seconds since 1970`);
  }
  return Math.floor(seconds * 1_000);
}

/** Returns the value at a path such as `realm_access.roles`. A name can itself contain dots: a whole path counts first. */
function claimAt(claims: unknown, path: string): unknown {
  if (typeof claims !== 'object' || claims === null) return undefined;
  if (Object.hasOwn(claims, path)) return Reflect.get(claims, path);
  return Object.entries(claims)
    .filter(([name]) => path.startsWith(`${name}.`))
    .map(([name, inner]) => claimAt(inner, path.slice(name.length + 1)))
    .find((value) => value !== undefined);
}

/** Omits groups whose name no grant can contain. */
function groupsOf(claims: JWTPayload, claim: string): string[] {
  const names: unknown[] = [claimAt(claims, claim) ?? []].flat();
  if (names.length > GROUPS_MAX || names.some((name) => typeof name !== 'string')) {
    throw invalidJwt(
      `has an invalid claim ${quote(claim)}: expected a list of at most ${GROUPS_MAX} group names`,
    );
  }
  return [...new Set(names)]
    .map((name) => `group:${name}`)
    .filter((group) => principalProblem(group) === null);
}
