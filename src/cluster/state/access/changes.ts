import { variants } from '../encoding/codec.js';
import {
  bool,
  converted,
  type Format,
  f64,
  fixedBytes,
  hex,
  optional,
  type ReadOf,
  text,
  u8,
} from '../encoding/format.js';
import { type Fields, record } from '../encoding/record-format.js';
import type { FieldViolation } from '../errors.js';
import { grantProblems, tokenNameProblem, violationsOf } from './names.js';
import { KEY_DIGEST_BYTES, KEY_ID_BYTES, type KeyDigest } from './token-text.js';
import { type Grant, ROLES, type Role } from './types.js';

export const KEY_DIGEST: Fields<KeyDigest> = record({
  id: hex(KEY_ID_BYTES),
  digest: fixedBytes(KEY_DIGEST_BYTES),
});

export const GRANT: Format<Grant> = record({
  principal: text,
  // An unknown role yields a grant that `grantProblems` rejects.
  role: converted(
    u8,
    (role: Role) => ROLES.indexOf(role),
    (position) => ROLES[position]!,
  ),
  namespace: text,
  fn: text,
});

/** The position of a kind is its number in the log. Reading does not check the fields. */
export const ACCESS_CHANGE = variants('access change', 0, {
  'token.create': record({ name: text, key: KEY_DIGEST, lifetimeMs: f64 }),
  'token.rotate': record({ name: text, key: KEY_DIGEST, lifetimeMs: optional(f64, null), overlapMs: f64 }),
  'token.revoke': record({ name: text }),
  'token.used': record({ name: text, wall: f64 }),
  grant: record({ grant: GRANT }),
  ungrant: record({ grant: GRANT }),
  enforce: record({ enforced: bool }),
});

/** Content of the command `access`. */
export type AccessChange = ReadOf<typeof ACCESS_CHANGE>;

/** A change that only an administrator may make. */
export type AdminChange = Exclude<AccessChange, { readonly kind: 'token.used' }>;

/** Longest lifetime and overlap of a key: 100 years. */
const DURATION_MAX_MS = 36_525 * 86_400_000;

/** Checks the fields of a change. Apply uses this check, so a change of what it accepts needs a feature level. */
export function changeProblems(change: AdminChange): FieldViolation[] {
  if ('grant' in change) return grantProblems(change.grant);
  return violationsOf({
    name: 'name' in change ? tokenNameProblem(change.name) : null,
    lifetime: 'lifetimeMs' in change ? durationProblem(change.lifetimeMs ?? 0) : null,
    overlap: 'overlapMs' in change ? durationProblem(change.overlapMs) : null,
  });
}

function durationProblem(ms: number): string | null {
  const isValid = Number.isInteger(ms) && ms >= 0 && ms <= DURATION_MAX_MS;
  return isValid ? null : 'must be from 0 to 100 years, in whole milliseconds';
}
