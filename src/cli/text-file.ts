import { getSystemErrorMap } from 'node:util';
import { readLimitedText } from '../config/read-file.js';
import { CliError } from './cli-error.js';

/** An API token, a JWT, an administrator token or PEM text. */
const SECRET = /^\s*(gm_[0-9a-f]{16}_|eyJ|[\w+=-]{32,}\s*$)|-----BEGIN/;

/** As for the PEM files of a node. A bundle of all public CAs has about 0.2 MiB. */
const CREDENTIALS_MIB_MAX = 4;

/** Returns why a file operation failed, e.g. "permission denied". */
export function fileProblem(error: unknown): string {
  const { errno = 0, message } = error as NodeJS.ErrnoException;
  return getSystemErrorMap().get(errno)?.[1] ?? message;
}

/** Reads a file in UTF-8 or UTF-16. Throws CliError, which begins with `source`: the flag or variable that names the file. */
export function readTextFile(source: string, path: string, mibMax = CREDENTIALS_MIB_MAX): string {
  try {
    return readLimitedText(path, mibMax);
  } catch (error) {
    const problem = SECRET.test(path)
      ? 'expected the path of a readable file; the value is not shown because it may be a secret'
      : `cannot read "${path}": ${fileProblem(error)}`;
    throw new CliError('USAGE', `${source}: ${problem}`);
  }
}
