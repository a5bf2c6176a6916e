/**
 * Reason of a storage error:
 * - `FULL`: the disk has no space left.
 * - `FAILED`: a read, write or sync failed.
 * - `LOCKED`: another process uses the directory.
 * - `FOREIGN`: the directory belongs to another node or cluster.
 * - `FORMAT`: a newer version wrote the data.
 * - `DAMAGED`: durable data has changed or is missing.
 * - `MISMATCH`: other content is stored under this name.
 * - `CLOSED`: the object was used after `close`.
 */
export type StorageErrorCode =
  | 'FULL'
  | 'FAILED'
  | 'LOCKED'
  | 'FOREIGN'
  | 'FORMAT'
  | 'DAMAGED'
  | 'MISMATCH'
  | 'CLOSED';

/** Error of all storage functions. The message names the problem and, for operators, the action to take. */
export class StorageError extends Error {
  readonly code: StorageErrorCode;

  constructor(code: StorageErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'StorageError';
    this.code = code;
  }
}

/**
 * Creates the error for data that a newer version wrote: the checksum is valid, but the format is unknown. `what` names the file
 * or folder.
 */
export function newerFormat(what: string): StorageError {
  return new StorageError('FORMAT', `${what} was written by a newer version of gearmesh: start that version`);
}

export function systemCode(cause: unknown): string {
  return cause instanceof Error && 'code' in cause ? String(cause.code) : '';
}

export function lacksSpace(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'FULL';
}

/** True if a file could not be opened because the process or the system has no free file descriptor. */
export function lacksDescriptors(error: unknown): boolean {
  return ['EMFILE', 'ENFILE'].includes(systemCode(error instanceof StorageError ? error.cause : error));
}

/** Converts an error of the disk to a `StorageError`. `doing` names the action that failed, e.g. `writing the log`. */
export function diskError(doing: string, cause: unknown): StorageError {
  if (cause instanceof StorageError) return cause;
  const code = systemCode(cause);
  const reason = cause instanceof Error ? cause.message : String(cause);
  if (code === 'ENOSPC' || code === 'EDQUOT') {
    return new StorageError('FULL', `${doing} failed because the disk is full: ${reason}`, cause);
  }
  return new StorageError('FAILED', `${doing} failed: ${reason}`, cause);
}
