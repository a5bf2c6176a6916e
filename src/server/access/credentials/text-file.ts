import { readFile, stat } from 'node:fs/promises';
import { decodeText } from '../../../shared/common/decode-text.js';

const FILE_BYTES_MAX = 1024 * 1024;

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: 'the file does not exist',
  EACCES: 'the user of this process may not read the file',
};

/** Returns an error that names a setting, its value and the problem. */
export function settingError(setting: string, value: string, problem: string): Error {
  return new Error(`${setting} = ${JSON.stringify(value)}: ${problem}`);
}

/** Reads the text file of a setting. Rejects with a `settingError`. */
export async function readTextFile(setting: string, path: string): Promise<string> {
  try {
    const stats = await stat(path);
    // A pipe cannot be read a second time, and would block a thread that also serves the data directory.
    if (!stats.isFile()) throw new Error('expected a regular file');
    if (stats.size > FILE_BYTES_MAX) throw new Error(`expected at most ${FILE_BYTES_MAX} bytes`);
    return decodeText(await readFile(path), 'the file');
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    throw settingError(setting, path, REASONS[code] ?? message);
  }
}
