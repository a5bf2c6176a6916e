import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FAULT_KINDS, type FaultKind, planOf } from '../../simulator/plan.js';
import { ROOT } from '../../support/root.js';
import { ImportGraph } from '../../unit/tidy/imports.js';

/** Derived seeds have nine digits, so they are none of those that tests use. */
const LOWEST = 100_000_000;
const TRIES = 10_000;

/** Returns the paths of the sources that a process of the simulator loads, in ascending order. */
export function simulatedSources(): string[] {
  return [...new ImportGraph().closureOf('test/sim-runs/cli/child.ts')].sort();
}

/** Returns a seed that depends only on the names and contents of these files. */
export function seedOf(paths: readonly string[], root = ROOT): number {
  const hash = createHash('sha256');
  for (const path of paths) {
    const content = readFileSync(join(root, path));
    hash.update(`${path}\0${content.length}\0`).update(content);
  }
  return LOWEST + (hash.digest().readUInt32BE() % (8 * LOWEST));
}

/** Returns the first seed from `from` on with which `count` consecutive seeds have each kind of fault; null if there is none. */
export function firstWithAllFaults(from: number, count: number): number | null {
  for (let first = from; first < from + TRIES; first++) {
    const kinds = new Set<FaultKind>();
    for (let seed = first; seed < first + count && kinds.size < FAULT_KINDS.length; seed++)
      for (const kind of planOf(seed).faults) kinds.add(kind);
    if (kinds.size === FAULT_KINDS.length) return first;
  }
  return null;
}
