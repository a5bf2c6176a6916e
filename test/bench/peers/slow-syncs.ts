import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../support/root.js';
import { dataFolder } from './programs.js';

let prefix: readonly string[] = [];
let counter: string | null = null;

/** Prefix for the command of a server that starts now. Empty outside `withSlowSyncs`. */
export function syncPrefix(): readonly string[] {
  return prefix;
}

/** Number of delayed syncs of all servers so far. Absent outside `withSlowSyncs`. */
export function slowSyncs(): { readonly syncs?: number } {
  return counter === null ? {} : { syncs: readFileSync(counter).readUInt32LE() };
}

/** Adds `ms` to each sync of the servers that `work` starts. */
export async function withSlowSyncs<T>(ms: number, work: () => Promise<T>): Promise<T> {
  const folder = dataFolder('syncs');
  const program = join(folder.path, 'slow-syncs');
  counter = join(folder.path, 'counter');
  try {
    execFileSync('cc', ['-pthread', '-o', program, join(ROOT, 'test/bench/peers/slow-syncs.c')]);
    writeFileSync(counter, Buffer.alloc(4));
    prefix = [program, String(ms), counter];
    return await work();
  } finally {
    prefix = [];
    counter = null;
    folder.remove();
  }
}
