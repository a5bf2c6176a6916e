import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ENTRY } from '../root.js';
import { CLOCK } from './recorded.js';

/** File with the packed stores of a recording, and their key. */
export const STORES = 'stores';
/** File with the output of the release for `backup list` and `backup verify`, by store. */
export const REPORTS = 'reports.json';
export const STORE_KINDS = ['plain', 'encrypted'] as const;
export type StoreKind = (typeof STORE_KINDS)[number];

export const keyOf = (directory: string): string => join(directory, 'key');

/** Returns the folder of a store below `directory`, and the flag with its key. */
export function storeFlags(directory: string, kind: StoreKind): string[] {
  return [join(directory, kind), ...(kind === 'encrypted' ? ['--key-file', keyOf(directory)] : [])];
}

/** Restores a store to the data directory of the node `n1` below `directory`. The clock of the program begins at `at` (ISO 8601). */
export async function restoreAt(
  at: string,
  store: readonly string[],
  directory: string,
  program = ENTRY,
): Promise<void> {
  const words = ['backup', 'restore', ...store, '--data-dir', join(directory, 'n1'), '--id', 'n1'];
  await promisify(execFile)(process.execPath, ['--import', CLOCK, program, ...words], {
    env: { ...process.env, RECORDED_AT: at },
  });
}
