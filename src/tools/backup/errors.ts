import { reasonUnusable } from '../../cluster/node/cluster/salvage.js';
import { NewerStateError, UnknownCommandError } from '../../cluster/state/encoding/codec.js';
import { StorageError } from '../../cluster/storage/index.js';
import { isoTime } from '../../shared/base/time/date-time.js';

/**
 * - `INVALID`: a key, an address or a variable cannot be used.
 * - `NOT_FOUND`: the store has no backup, or none of the requested time.
 * - `CONFLICT`: the store belongs to another cluster, or a data directory is not in the required state.
 * - `DAMAGED`: a file of the store has changed, is missing or cannot be read.
 * - `NEWER`: a newer version wrote the store.
 * - `DENIED`: the store has rejected the credentials.
 * - `STORE_FAILED`: a read or a write has failed, and may succeed later.
 */
export type BackupErrorCode =
  | 'INVALID'
  | 'NOT_FOUND'
  | 'CONFLICT'
  | 'DAMAGED'
  | 'NEWER'
  | 'DENIED'
  | 'STORE_FAILED';

export class BackupError extends Error {
  readonly code: BackupErrorCode;
  /** What the operator can do; '' if the message is sufficient. */
  readonly hint: string;

  constructor(code: BackupErrorCode, message: string, hint = '') {
    super(message);
    this.name = 'BackupError';
    this.code = code;
    this.hint = hint;
  }
}

/** An error of a store that may concern only the requested file. */
export class UnreadableFile extends BackupError {}

/** A part of a store that cannot be used. The other parts stay usable. */
export class Damage extends BackupError {
  /** Name of the file, base or folder in the store. */
  readonly part: string;

  constructor(part: string, message: string, hint = '') {
    super('DAMAGED', message, hint);
    this.part = part;
  }
}

/** Returns the damage of a base that lacks `count` payload files; none for 0. */
export function lostBlobsOf({ name, time }: { name: string; time: number }, count: number): Damage[] {
  if (count === 0) return [];
  const message = `the base of ${isoTime(time)} lacks large payloads or results that its source had lost: ${count}`;
  const hint =
    'all other jobs can be restored; see docs/operating/troubleshooting-jobs.md#payloads-or-results-outside-the-log-are-missing';
  return [new Damage(name, message, hint)];
}

/** Returns Damage instead of rejecting with it. */
export function orDamage<T>(call: Promise<T>): Promise<T | Damage> {
  return call.catch((error: unknown) => (error instanceof Damage ? error : Promise.reject(error)));
}

export function isStoreFailure(error: unknown): error is BackupError {
  return error instanceof BackupError && error.code === 'STORE_FAILED';
}

/** Describes an error of a backup, of stored data or of the file system. Returns null for all others, which are defects. */
export function knownError(error: unknown): BackupError | null {
  if (error instanceof BackupError) return error;
  if (error instanceof NewerStateError || error instanceof UnknownCommandError) {
    return new BackupError('NEWER', 'a newer version of gearmesh wrote this data', 'use that version');
  }
  if (error instanceof StorageError && error.code === 'LOCKED')
    return new BackupError('CONFLICT', error.message);
  const unusable = reasonUnusable(error);
  if (unusable !== null) return new BackupError('DAMAGED', unusable);
  const isOfDisk = error instanceof StorageError || (error instanceof Error && 'syscall' in error);
  return isOfDisk ? new BackupError('STORE_FAILED', error.message) : null;
}
