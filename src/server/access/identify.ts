import { timingSafeEqual } from 'node:crypto';
import { principalProblem, TOKEN_PREFIX } from '../../cluster/state/access/names.js';
import { parseToken } from '../../cluster/state/access/token-text.js';
import { ADMIN, ANONYMOUS } from '../../cluster/state/access/types.js';
import { GearmeshError } from '../../cluster/state/errors.js';
import type { GateParts, Origin } from './parts.js';
import { NO_STATE, type Refusal, unauthenticated } from './refusals.js';
import type { Identity } from './types.js';

/** An identity, or the reason why a credential is not accepted. The expiry is not checked yet. */
export type Verdict = Identity | Refusal;

/** A fixed verdict, or a function for a verdict that can change with `Policy.revision`. */
export type Credential = Verdict | (() => Verdict);

export const NO_IDENTITY: Identity = { principal: ANONYMOUS, groups: [], credential: '', expiresWall: 0 };
export const UNKNOWN_KEY: Refusal = unauthenticated(
  'the API token is unknown: it was revoked or replaced, or it belongs to another cluster',
);

const BEARER = /^bearer +(\S.*)$/i;
const JWT = /^[\w-]+\.[\w-]+\.[\w-]*$/;

/** Identifies a caller that sends no `authorization` header. Its address never matters. */
export function connectionCredential({ gearmanPrincipal }: GateParts, { port, remote }: Origin): Credential {
  const { certificate } = remote;
  if (certificate !== null) {
    const principal = `cert:${certificate.name}`;
    const problem = principalProblem(principal);
    if (problem !== null)
      return unauthenticated(`the name in the client certificate cannot be used: it ${problem}`);
    return {
      ...NO_IDENTITY,
      principal,
      credential: certificate.fingerprint,
      expiresWall: certificate.expiresWall,
    };
  }
  const isNamed = port === 'gearman' && gearmanPrincipal !== '' && remote.certificateProblem === undefined;
  return isNamed ? { ...NO_IDENTITY, principal: `gearman:${gearmanPrincipal}` } : NO_IDENTITY;
}

/** Identifies a caller by the value of its `authorization` header. */
export function headerCredential(parts: GateParts, header: string): Credential | Promise<Credential> {
  const token = BEARER.exec(header.trim())?.[1];
  if (token === undefined)
    return unauthenticated('the authorization header must have the form "Bearer TOKEN"');
  if (parts.jwts === null || !JWT.test(token) || administrator(parts, token) !== null) {
    return () => administrator(parts, token) ?? apiToken(parts, token);
  }
  try {
    const verified = parts.jwts.verify(token);
    return verified instanceof Promise ? verified.catch(rejectedJwt) : verified;
  } catch (error) {
    return rejectedJwt(error);
  }
}

function administrator({ adminTokens }: GateParts, token: string): Identity | null {
  const credential = adminTokens?.find(token) ?? null;
  return credential === null ? null : { ...NO_IDENTITY, principal: ADMIN, credential };
}

function apiToken({ source, policy, adminTokens, jwts }: GateParts, token: string): Verdict {
  const parsed = parseToken(token);
  if (parsed === null) {
    if (jwts === null && JWT.test(token))
      return unauthenticated('the token is a JWT, but this node has no oidc-issuer');
    const file =
      adminTokens === null
        ? 'this node has no admin-token-file'
        : 'it is not in the admin-token-file of this node';
    return unauthenticated(
      `the token is unknown: it is not a complete API token (gm_ID_SECRET), and ${file}`,
    );
  }
  const key = source.tables?.key(parsed.id) ?? null;
  if (key === null) return policy.isComplete ? UNKNOWN_KEY : NO_STATE;
  if (key.digest.length !== parsed.digest.length || !timingSafeEqual(key.digest, parsed.digest)) {
    return unauthenticated('the secret of the API token is wrong');
  }
  return {
    ...NO_IDENTITY,
    principal: TOKEN_PREFIX + key.name,
    credential: key.id,
    expiresWall: key.expiresWall,
  };
}

function rejectedJwt(error: unknown): Refusal {
  if (!(error instanceof GearmeshError)) throw error;
  return error;
}
