import { readFileSync } from 'node:fs';
import { getSystemErrorMap } from 'node:util';
import { decodeText } from '../base/decode-text.js';
import { CliError } from './cli-error.js';

/** An API token, a JWT, an administrator token or PEM text. */
const SECRET = /^\s*(gm_[0-9a-f]{16}_|eyJ|[\w+=-]{32,}\s*$)|-----BEGIN/;

/** Returns why a file operation failed, e.g. "permission denied". */
export function fileProblem(error: unknown): string {
  const { errno = 0, message } = error as NodeJS.ErrnoException;
  return getSystemErrorMap().get(errno)?.[1] ?? message;
}

/** Reads a file in UTF-8 or UTF-16. Throws CliError, which begins with `source`: the flag or variable that names the file. */
export function readTextFile(source: string, path: string): string {
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    const problem = SECRET.test(path)
      ? 'expected the path of a readable file; the value is not shown because it may be a secret'
      : `cannot read "${path}": ${fileProblem(error)}`;
    throw new CliError('USAGE', `${source}: ${problem}`);
  }
}
