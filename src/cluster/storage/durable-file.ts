/**
 * Small files that are replaced as a whole. A file is written under a temporary name, synced and renamed. Then its directory is
 * synced.
 */

import { crc32 } from '../../shared/base/crc32.js';
import { bufferOf } from '../../shared/common/buffer-of.js';
import type { Disk } from './disk.js';
import { StorageError } from './errors.js';

/** Suffix of files that are being written. */
export const TEMPORARY = '.tmp';

/** Writes `directory/name`, which is durable when the promise resolves. The file never exists with partial content. */
export async function replaceFile(
  disk: Disk,
  directory: string,
  name: string,
  parts: readonly Uint8Array[],
): Promise<void> {
  const temporary = `${directory}/${name}${TEMPORARY}`;
  const file = await disk.open(temporary, { create: true });
  try {
    await file.truncate(0);
    await file.write(parts, 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(temporary, `${directory}/${name}`);
  await disk.syncDirectory(directory);
}

/** Returns the content of the file, or null if it does not exist. */
export async function readFile(disk: Disk, path: string): Promise<Buffer | null> {
  if (!(await disk.exists(path))) return null;
  const file = await disk.open(path, { create: false });
  try {
    const bytes = await file.read(0, await file.size());
    return bufferOf(bytes);
  } finally {
    await file.close();
  }
}

/** Writes a value as two readable lines: the checksum of the second line, and the value as JSON. */
export async function writeJson(disk: Disk, directory: string, name: string, value: unknown): Promise<void> {
  const line = Buffer.from(JSON.stringify(value));
  const head = Buffer.from(`gearmesh crc32 ${crc32(line).toString(16).padStart(8, '0')}\n`);
  await replaceFile(disk, directory, name, [head, line, Buffer.from('\n')]);
}

/**
 * Reads a file written by `writeJson`; returns null if it does not exist. Throws `DAMAGED` if the checksum does not match.
 */
export async function readJson(disk: Disk, path: string): Promise<unknown> {
  const bytes = await readFile(disk, path);
  if (bytes === null) return null;
  const match = /^gearmesh crc32 ([0-9a-f]{8})\n([^\n]*)\n$/.exec(bytes.toString('latin1'));
  const start = bytes.indexOf(10) + 1;
  const line = bytes.subarray(start, -1);
  if (match === null || crc32(line) !== Number.parseInt(match[1]!, 16)) {
    throw new StorageError('DAMAGED', `${path} is damaged: its checksum does not match`);
  }
  return JSON.parse(line.toString());
}
