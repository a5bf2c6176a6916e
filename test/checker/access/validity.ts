import type { Role } from '../../../src/cluster/state/access/types.js';
import type { AccessChange, AccessHistory, Activity } from './history.js';

/** The roles that permit each activity. They are not taken from the product, so that an error in its table is found. */
const ROLES: Readonly<Record<Activity | 'manage', readonly Role[]>> = {
  read: ['viewer', 'submitter', 'operator', 'admin'],
  observe: ['viewer', 'submitter', 'operator', 'admin', 'monitor'],
  submit: ['submitter', 'admin'],
  cancel: ['submitter', 'operator', 'admin'],
  work: ['worker', 'admin'],
  manage: ['admin'],
};

/** Time and log position by which a permission had certainly ended. Infinity: not known. */
export interface End {
  readonly at: number;
  readonly revision: number;
}

const NEVER: End = { at: Infinity, revision: Infinity };

type GrantChange = Extract<AccessChange, { readonly role: Role }>;

/** The validity of one key and of the grants of its token, derived from the calls of the administrators. */
export class Validity {
  /** The key itself is certainly valid before this time. */
  readonly validUntil: number;
  /** The key has certainly all its grants before this time. */
  readonly grantedUntil: number;
  /** End of the key itself. */
  readonly end: End;
  readonly #grants: readonly (GrantChange & { readonly ended: End })[];

  /** `issue`: the call that returned the key. */
  constructor(issue: AccessChange, { changes, skewMs }: AccessHistory) {
    // NOT_FOUND confirms an earlier withdrawal whose reply was lost.
    const own = changes.filter(
      (one) => one.token === issue.token && (one.fate !== 'not-applied' || one.error === 'NOT_FOUND'),
    );
    const earliest: number[] = [];
    const ends = [NEVER];
    const expiresAfter = (change: AccessChange, ms: number): void => {
      earliest.push(change.begin + ms - skewMs);
      ends.push({ ...NEVER, at: confirmationOf(change).at + ms + skewMs });
    };
    if (issue.action === 'token.rotate' && issue.lifetimeMs > 0) expiresAfter(issue, issue.lifetimeMs);
    let isReplaced = false;
    for (const one of own) {
      if (one === issue || confirmationOf(one).at <= issue.begin) continue;
      if (one.action === 'token.rotate' && one.overlapMs > 0 && !isReplaced) {
        isReplaced = true;
        expiresAfter(one, one.overlapMs);
      } else if (one.action === 'token.rotate' || one.action === 'token.revoke') {
        earliest.push(one.begin);
        ends.push(confirmationOf(one));
      }
    }
    const grants = own.filter((one): one is GrantChange => 'role' in one);
    const ungrants = grants.filter(({ action }) => action === 'ungrant');
    this.validUntil = Math.min(...earliest);
    this.grantedUntil = Math.min(this.validUntil, ...ungrants.map(({ begin }) => begin));
    this.end = combine(Math.min, ends);
    this.#grants = grants
      .filter(({ action }) => action === 'grant')
      .map((grant) => {
        // A grant without a reply may be applied after any withdrawal.
        const later = ungrants.filter(
          ({ role, fn, begin }) =>
            role === grant.role && fn === grant.fn && begin >= confirmationOf(grant).at,
        );
        return { ...grant, ended: combine(Math.min, later.map(confirmationOf)) };
      });
  }

  /** Returns the end of a permission; null if the token never had it. */
  endOf(activity: keyof typeof ROLES, fn: string): End | null {
    const ends = this.#grants
      .filter((one) => ROLES[activity].includes(one.role) && (one.fn === fn || one.fn === '*'))
      .map(({ ended }) => ended);
    return ends.length === 0 ? null : combine(Math.min, [this.end, combine(Math.max, ends)]);
  }
}

function confirmationOf({ fate, end, revision }: AccessChange): End {
  return fate === 'unknown' || end === null ? NEVER : { at: end, revision: revision || Infinity };
}

function combine(choose: (...values: number[]) => number, ends: readonly End[]): End {
  return {
    at: choose(...ends.map(({ at }) => at)),
    revision: choose(...ends.map(({ revision }) => revision)),
  };
}
