import { randomBytes } from 'node:crypto';
import {
  closeSync,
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
import type { TokenInfo } from '../../../sdk/client/index.js';
import { CliError } from '../cli-error.js';
import { inheritAccess, SECRET_MODE_MAX } from '../file-access.js';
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
 * The file keeps its owner and group. A symbolic link is followed. The file of one of the `others` is never replaced.
 */
export function replaceTokenFile(path: string, others: readonly TokenInfo[]): SecretFile {
  const old = writing(path, () => statSync(path, { throwIfNoEntry: false }));
  if (old === undefined) return createSecretFile(path);
  const text = old.isFile() ? readTextFile('--out', path).trim() : null;
  const hint = 'nothing was changed; choose the file of the token, or a new file';
  if (text === null || !/^(gm_\S+)?$/.test(text)) {
    throw new CliError('CONFLICT', `${path} exists and is not a file with an API token`, hint);
  }
  const other = others.find(({ id }) => text.startsWith(`gm_${id}_`));
  if (other !== undefined)
    throw new CliError('CONFLICT', `${path} contains the secret of token:${other.name}`, hint);
  const target = realpathSync(path);
  const temporary = `${target}.${randomBytes(4).toString('hex')}.new`;
  const file = createSecretFile(temporary);
  try {
    writing(path, () => inheritAccess(file.descriptor, old, SECRET_MODE_MAX));
  } catch (error) {
    file.close();
    throw error;
  }
  return {
    write: (secret) => {
      file.write(secret);
      try {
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
