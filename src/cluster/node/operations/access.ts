import type { Random } from '../../../shared/common/random.js';
import { type AdminChange, changeProblems } from '../../state/access/changes.js';
import { TOKEN_PREFIX } from '../../state/access/names.js';
import type { SetUp } from '../../state/access/set-ups.js';
import { type KeyDigest, newTokenText, parseToken } from '../../state/access/token-text.js';
import { tokenView } from '../../state/access/tokens.js';
import type { Grant } from '../../state/access/types.js';
import { access } from '../../state/commands/access.js';
import { recordSetUp } from '../../state/commands/set-ups.js';
import { GearmeshError } from '../../state/errors.js';
import type { Refusal } from '../../state/types.js';
import type { IssuedToken, Withdrawal } from '../contract/access.js';
import { type AuditTarget, type Operation, onCluster, type Plan } from './operation.js';
import { schedulesCreatedBy } from './schedules.js';

type Rotation = {
  readonly name: string;
  /** Null: the lifetime of the old key. */
  readonly lifetimeMs: number | null;
  /** The old key stays valid for at most this time. */
  readonly overlapMs: number;
};

/** The change is refused unless its actor is an administrator at its position in the log. */
function managing<Request, Result>(
  action: AdminChange['kind'],
  plan: Operation<Request, Result>['plan'],
): Operation<Request, Result> {
  // A repetition could restore a token or a grant that was withdrawn after the first attempt.
  return onCluster({ permission: 'manageAccess', action, repeatable: false, plan });
}

export const ACCESS_OPERATIONS = {
  /** `lifetimeMs` 0: the token does not expire. */
  createToken: managing(
    'token.create',
    ({ name, lifetimeMs }: { name: string; lifetimeMs: number }, { random }) =>
      issue(name, random, (key) =>
        planOf(
          { kind: 'token.create', name, key, lifetimeMs },
          { name, id: key.id, lifetime_ms: lifetimeMs },
        ),
      ),
  ),
  rotateToken: managing('token.rotate', ({ name, lifetimeMs, overlapMs }: Rotation, { random }) =>
    issue(name, random, (key) =>
      planOf(
        { kind: 'token.rotate', name, key, lifetimeMs, overlapMs },
        { name, id: key.id, lifetime_ms: lifetimeMs ?? 'unchanged', overlap_ms: overlapMs },
      ),
    ),
  ),
  /** Deletes the token and its grants. */
  revokeToken: managing('token.revoke', ({ name }: { name: string }) =>
    withdraw(TOKEN_PREFIX + name, planOf({ kind: 'token.revoke', name }, { name })),
  ),
  /** `value`: 1 if the grant was added, 0 if it existed. */
  grant: managing('grant', (grant: Grant) => planOf({ kind: 'grant', grant }, targetOf(grant))),
  ungrant: managing('ungrant', (grant: Grant) =>
    withdraw(grant.principal, planOf({ kind: 'ungrant', grant }, targetOf(grant))),
  ),
  setEnforced: managing('enforce', ({ enforced }: { enforced: boolean }) =>
    planOf({ kind: 'enforce', enforced }, { enforced }),
  ),
  /** `value`: the new version. */
  recordSetUp: onCluster({
    permission: 'administer',
    action: 'set-up.record',
    repeatable: 'same effect',
    plan: (setUp: SetUp): Plan<unknown> => ({
      command: recordSetUp(setUp),
      target: { set: setUp.name, items: setUp.items.length },
      explain: (general, { refusal }) =>
        refusal === 'WRONG_STATE'
          ? new GearmeshError(refusal, {
              message: `the set ${setUp.name} was changed meanwhile: apply it again`,
            })
          : general,
    }),
  }),
};

function planOf(change: AdminChange, target: AuditTarget): Plan<unknown> {
  const violations = changeProblems(change);
  if (violations.length > 0) {
    const message = violations.map(({ field, description }) => `${field}: ${description}`).join('; ');
    throw new GearmeshError('INVALID_FIELD', { message, violations });
  }
  return {
    command: access(change),
    target,
    explain: (general, { refusal }) => explained(change, refusal!) ?? general,
  };
}

/** Generates a secret. Only its id and its digest enter the change. */
function issue(name: string, random: Random, planFor: (key: KeyDigest) => Plan<unknown>): Plan<IssuedToken> {
  const secret = newTokenText(random);
  return {
    ...planFor(parseToken(secret)!),
    result: (_, core) => ({ secret, token: tokenView(core.access.tokens.get(name)!) }),
  };
}

function withdraw(principal: string, plan: Plan<unknown>): Plan<Withdrawal> {
  return { ...plan, result: (_, core) => ({ schedules: schedulesCreatedBy(core, principal) }) };
}

function targetOf({ principal, role, namespace, fn }: Grant): AuditTarget {
  return { principal, role, namespace, function: fn };
}

/** Returns an error that names the cause of a refusal and its remedy; null if the general error is enough. */
function explained(change: AdminChange, refusal: Refusal): GearmeshError | null {
  if (refusal === 'PERMISSION_DENIED') {
    return new GearmeshError(refusal, {
      message:
        'managing access needs the role admin: the caller had no such role or no valid token when the change was applied',
    });
  }
  if (refusal === 'ID_REUSED' && change.kind === 'token.create') {
    return new GearmeshError(refusal, {
      message: `token ${change.name} already exists: choose another name, or run "gearmesh access token rotate ${change.name}"`,
    });
  }
  if (refusal !== 'NOT_FOUND' || change.kind === 'enforce') return null;
  if (change.kind === 'ungrant') {
    const { principal, role, namespace, fn } = change.grant;
    return new GearmeshError(refusal, {
      message:
        `${principal} has no grant with the role ${role}, the namespace ${namespace} and the function ${fn}: ` +
        '"gearmesh access grants" shows all grants',
    });
  }
  const name = 'name' in change ? change.name : change.grant.principal.slice(TOKEN_PREFIX.length);
  return new GearmeshError(refusal, {
    message: `token ${name} not found: "gearmesh access token list" shows all tokens`,
  });
}
