import { randomBytes } from 'node:crypto';
import {
  closeSync,
  fchownSync,
  fsyncSync,
  mkdirSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { CliError } from '../cli-error.js';
import { fileProblem, readTextFile } from '../text-file.js';

/**
 * A file for a secret that only its owner can read. The file is opened before the secret exists: the cluster returns a secret only
 * once, so an unusable path must fail the command earlier.
 */
export interface SecretFile {
  /** Stores the secret as one line. Throws CliError. */
  write(secret: string): void;
  /** Deletes the new file unless it contains the secret. */
  close(): void;
}

/** Creates the file and its folder. Throws CliError if the file exists or cannot be created. */
export function createSecretFile(path: string): SecretFile & { readonly descriptor: number } {
  const descriptor = writing(path, () => {
    if (statSync(path, { throwIfNoEntry: false }) !== undefined) {
      throw new CliError('CONFLICT', `${path} already exists`, 'nothing was changed; choose another file');
    }
    mkdirSync(dirname(path), { recursive: true });
    return openSync(path, 'wx', 0o600);
  });
  let isWritten = false;
  return {
    descriptor,
    write: (secret) =>
      writing(path, () => {
        writeFileSync(descriptor, `${secret}\n`);
        fsyncSync(descriptor);
        isWritten = true;
      }),
    close: () => {
      closeSync(descriptor);
      if (!isWritten) rmSync(path, { force: true });
    },
  };
}

/**
 * As `createSecretFile`, but a file with an API token is replaced in one step: its readers see either the old or the new token.
 * A symbolic link is followed.
 */
export function replaceTokenFile(path: string): SecretFile {
  const old = writing(path, () => statSync(path, { throwIfNoEntry: false }));
  if (old === undefined) return createSecretFile(path);
  if (!old.isFile() || !/^(gm_\S+)?$/.test(readTextFile('--out', path).trim())) {
    const hint = 'nothing was changed; choose the file of the token, or a new file';
    throw new CliError('CONFLICT', `${path} exists and is not a file with an API token`, hint);
  }
  const target = realpathSync(path);
  const temporary = `${target}.${randomBytes(4).toString('hex')}.new`;
  const file = createSecretFile(temporary);
  return {
    write: (secret) => {
      file.write(secret);
      try {
        // The service that owns the file must still be able to read it.
        if (process.geteuid?.() === 0) fchownSync(file.descriptor, old.uid, old.gid);
        renameSync(temporary, target);
      } catch (error) {
        const hint = `the new secret is in ${temporary}`;
        throw new CliError('FAILED', `cannot replace ${path}: ${fileProblem(error)}`, hint);
      }
    },
    close: file.close,
  };
}

/** Converts the errors of file operations to CliError. */
function writing<T>(path: string, operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw new CliError('FAILED', `cannot write "${path}": ${fileProblem(error)}`);
  }
}
