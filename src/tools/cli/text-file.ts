import { fileProblem, unreadable } from '../../sdk/client/connection/credential-files.js';
import { readLimitedText } from '../../server/config/read-file.js';
import { CliError } from './cli-error.js';

/** As for the PEM files of a node. A bundle of all public CAs has about 0.2 MiB. */
const CREDENTIALS_MIB_MAX = 4;

export { fileProblem };

export const readCredentials = (path: string): string => readLimitedText(path, CREDENTIALS_MIB_MAX);

/** Reads a text file. Throws CliError, which begins with `source`: the flag or variable that names the file. */
export function readTextFile(source: string, path: string, mibMax = CREDENTIALS_MIB_MAX): string {
  try {
    return readLimitedText(path, mibMax);
  } catch (error) {
    throw new CliError('USAGE', `${source}: ${unreadable(path, error)}`);
  }
}
