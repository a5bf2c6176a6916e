import { AUDITED_CALL, REQUESTED } from '../access/audited-call.js';
import { ACCESS_CHANGE, type AccessChange, type AdminChange, changeProblems } from '../access/changes.js';
import { TOKEN_PREFIX } from '../access/names.js';
import type { KeyDigest } from '../access/token-text.js';
import { hourOf } from '../access/tokens.js';
import { type Actor, ADMIN, GRANTS_MAX, type Grant, TOKENS_MAX, type TokenKey } from '../access/types.js';
import type { State } from '../state.js';
import type { CommandResult } from '../types.js';
import { declare } from './declare.js';
import { answer, audit } from './result.js';

/** Maximum time by which the use of a token may be ahead of the cluster's wall clock, ms. */
const USE_AHEAD_MS = 60_000;

type Change<Kind> = Extract<AccessChange, { readonly kind: Kind }>;
type Result = Partial<CommandResult>;

const CHANGED: Result = { value: 1 };
const UNCHANGED: Result = { value: 0 };

/** Names the caller of the next command in the batch, which must have one answer. It becomes the outcome of an audit record. */
export const actor = declare({
  number: 32,
  fields: AUDITED_CALL,
  answers: 0,
  apply(state, call) {
    state.auditedCall = call.standsAlone ? null : call;
    if (call.standsAlone) audit(state, call, REQUESTED);
  },
});

/**
 * Changes tokens, grants or the flag `enforced`. Except for the use of a token, the actor must be an administrator. Answer:
 * `value` is 1 if the state changed.
 */
export const access = declare({
  number: 33,
  fields: ACCESS_CHANGE,
  answers: 1,
  apply(state, change) {
    if (change.kind === 'token.used') {
      answer(state, recordUse(state, change));
      return;
    }
    const result = applyChange(state, change);
    if (result === CHANGED) state.access.changes++;
    answer(state, result);
  },
});

function applyChange(state: State, change: AdminChange): Result {
  const { auditedCall } = state;
  if (auditedCall === null || !isAdministrator(state, auditedCall.actor))
    return { refusal: 'PERMISSION_DENIED' };
  if (changeProblems(change).length > 0) return { refusal: 'INVALID_FIELD' };
  if ('key' in change && state.access.key(change.key.id) !== null) return { refusal: 'ID_REUSED' };
  switch (change.kind) {
    case 'token.create':
      return createToken(state, change);
    case 'token.rotate':
      return rotateToken(state, change);
    case 'token.revoke':
      return revokeToken(state, change.name);
    case 'grant':
      return addGrant(state, change.grant);
    case 'ungrant':
      if (!state.access.grants.has(change.grant)) return { refusal: 'NOT_FOUND' };
      state.access.grants.delete(change.grant);
      return CHANGED;
    case 'enforce':
      if (state.access.enforced === change.enforced) return UNCHANGED;
      state.access.setEnforced(change.enforced);
      return CHANGED;
  }
}

/** Only API tokens are in the state. For all other credentials, the node that identified the actor is trusted. */
function isAdministrator(state: State, { principal, groups, credential }: Actor): boolean {
  if (principal === ADMIN) return true;
  if (principal.startsWith(TOKEN_PREFIX)) {
    const key = state.access.key(credential);
    if (key === null || TOKEN_PREFIX + key.name !== principal || endOf(key) <= state.wall) return false;
  }
  return [principal, ...groups].some((one) =>
    state.access.grants.has({ principal: one, role: 'admin', namespace: '*', fn: '*' }),
  );
}

function endOf({ expiresWall }: TokenKey): number {
  return expiresWall === 0 ? Number.POSITIVE_INFINITY : expiresWall;
}

function issueKey(state: State, name: string, key: KeyDigest, lifetimeMs: number): TokenKey {
  return { ...key, name, expiresWall: lifetimeMs === 0 ? 0 : Math.floor(state.wall) + lifetimeMs };
}

function createToken(state: State, { name, key, lifetimeMs }: Change<'token.create'>): Result {
  const { tokens } = state.access;
  if (tokens.get(name) !== null) return { refusal: 'ID_REUSED' };
  if (tokens.size >= TOKENS_MAX)
    return { refusal: 'LIMIT_REACHED', limit: 'tokensMax', limitValue: TOKENS_MAX };
  const keys = [issueKey(state, name, key, lifetimeMs)];
  tokens.put({ name, createdWall: Math.floor(state.wall), lastUsedWall: 0, lifetimeMs, keys });
  return CHANGED;
}

/** The overlap never extends the validity of the replaced key. A key that an earlier rotation replaced ends at once. */
function rotateToken(state: State, change: Change<'token.rotate'>): Result {
  const token = state.access.tokens.get(change.name);
  if (token === null) return { refusal: 'NOT_FOUND' };
  const lifetimeMs = change.lifetimeMs ?? token.lifetimeMs;
  const keys = [issueKey(state, token.name, change.key, lifetimeMs)];
  const replaced = token.keys[0]!;
  const expiresWall = Math.min(endOf(replaced), Math.floor(state.wall) + change.overlapMs);
  if (expiresWall > state.wall) keys.push({ ...replaced, expiresWall });
  state.access.tokens.put({ ...token, lifetimeMs, keys });
  return CHANGED;
}

function revokeToken(state: State, name: string): Result {
  const { tokens, grants } = state.access;
  if (tokens.get(name) === null) return { refusal: 'NOT_FOUND' };
  tokens.delete(name);
  for (const grant of grants.of(TOKEN_PREFIX + name)) grants.delete(grant);
  return CHANGED;
}

function addGrant(state: State, grant: Grant): Result {
  const { tokens, grants } = state.access;
  const { principal } = grant;
  if (principal.startsWith(TOKEN_PREFIX) && tokens.get(principal.slice(TOKEN_PREFIX.length)) === null) {
    return { refusal: 'NOT_FOUND' };
  }
  if (grants.has(grant)) return UNCHANGED;
  if (grants.size >= GRANTS_MAX)
    return { refusal: 'LIMIT_REACHED', limit: 'grantsMax', limitValue: GRANTS_MAX };
  grants.add(grant);
  return CHANGED;
}

function recordUse(state: State, { name, wall }: Change<'token.used'>): Result {
  const token = state.access.tokens.get(name);
  const lastUsedWall = hourOf(Math.min(wall, state.wall + USE_AHEAD_MS));
  const isLater = token !== null && lastUsedWall > token.lastUsedWall;
  if (isLater) state.access.tokens.put({ ...token, lastUsedWall });
  return isLater ? CHANGED : UNCHANGED;
}
