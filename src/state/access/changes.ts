import type { ByteReader, ByteWriter } from '../../base/bytes.js';
import { invariant } from '../../base/invariant.js';
import { UnknownCommandError } from '../codec.js';
import type { FieldViolation } from '../errors.js';
import { grantProblems, tokenNameProblem, violationsOf } from './names.js';
import { KEY_DIGEST_BYTES, KEY_ID_BYTES, type KeyDigest } from './token-text.js';
import { type Grant, ROLES } from './types.js';

/** Content of the command `access`. See `AccessApi` for the fields. */
export type AccessChange =
  | {
      readonly kind: 'token.create';
      readonly name: string;
      readonly key: KeyDigest;
      readonly lifetimeMs: number;
    }
  | {
      readonly kind: 'token.rotate';
      readonly name: string;
      readonly key: KeyDigest;
      readonly lifetimeMs: number | null;
      readonly overlapMs: number;
    }
  | { readonly kind: 'token.revoke'; readonly name: string }
  | { readonly kind: 'token.used'; readonly name: string; readonly wall: number }
  | { readonly kind: 'grant' | 'ungrant'; readonly grant: Grant }
  | { readonly kind: 'enforce'; readonly enforced: boolean };

/** A change that only an administrator may make. */
export type AdminChange = Exclude<AccessChange, { readonly kind: 'token.used' }>;

/** The position of a kind is its number in the log. */
const KINDS = [
  'token.create',
  'token.rotate',
  'token.revoke',
  'token.used',
  'grant',
  'ungrant',
  'enforce',
] as const;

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

export function writeChange(writer: ByteWriter, change: AccessChange): void {
  writer.u8(KINDS.indexOf(change.kind));
  switch (change.kind) {
    case 'token.create':
      writer.string(change.name);
      writeKey(writer, change.key);
      writer.f64(change.lifetimeMs);
      return;
    case 'token.rotate':
      writer.string(change.name);
      writeKey(writer, change.key);
      writer.u8(change.lifetimeMs === null ? 0 : 1);
      if (change.lifetimeMs !== null) writer.f64(change.lifetimeMs);
      writer.f64(change.overlapMs);
      return;
    case 'token.revoke':
      writer.string(change.name);
      return;
    case 'token.used':
      writer.string(change.name);
      writer.f64(change.wall);
      return;
    case 'grant':
    case 'ungrant':
      writeGrant(writer, change.grant);
      return;
    case 'enforce':
      writer.u8(change.enforced ? 1 : 0);
  }
}

/** Throws UnknownCommandError for an unknown kind. Does not check the fields. */
export function readChange(reader: ByteReader): AccessChange {
  const number = reader.u8();
  const kind = KINDS[number];
  switch (kind) {
    case 'token.create':
      return { kind, name: reader.string(), key: readKey(reader), lifetimeMs: reader.f64() };
    case 'token.rotate':
      return {
        kind,
        name: reader.string(),
        key: readKey(reader),
        lifetimeMs: reader.u8() === 0 ? null : reader.f64(),
        overlapMs: reader.f64(),
      };
    case 'token.revoke':
      return { kind, name: reader.string() };
    case 'token.used':
      return { kind, name: reader.string(), wall: reader.f64() };
    case 'grant':
    case 'ungrant':
      return { kind, grant: readGrant(reader) };
    case 'enforce':
      return { kind, enforced: reader.u8() === 1 };
    default:
      throw new UnknownCommandError('access change', number);
  }
}

export function writeKey(writer: ByteWriter, { id, digest }: KeyDigest): void {
  const idBytes = Buffer.from(id, 'hex');
  invariant(
    idBytes.length === KEY_ID_BYTES && digest.length === KEY_DIGEST_BYTES,
    'a key has a valid id and digest',
    { id },
  );
  writer.raw(idBytes);
  writer.raw(digest);
}

/** The digest is a copy. */
export function readKey(reader: ByteReader): KeyDigest {
  return {
    id: reader.raw(KEY_ID_BYTES).toString('hex'),
    digest: Uint8Array.from(reader.raw(KEY_DIGEST_BYTES)),
  };
}

export function writeGrant(writer: ByteWriter, grant: Grant): void {
  writer.string(grant.principal);
  writer.u8(ROLES.indexOf(grant.role));
  writer.string(grant.namespace);
  writer.string(grant.fn);
}

/** An unknown role yields a grant that `grantProblems` rejects. */
export function readGrant(reader: ByteReader): Grant {
  return {
    principal: reader.string(),
    role: ROLES[reader.u8()]!,
    namespace: reader.string(),
    fn: reader.string(),
  };
}
