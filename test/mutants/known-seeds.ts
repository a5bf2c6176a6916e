import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../support/root.js';
import { MUTANTS } from './planted/index.js';

const FILE = join(ROOT, 'test/mutants/known-seeds.json');

/** Returns the seed that last exposed each bug, by the name of the bug. An outdated seed only costs one run. */
export function knownSeeds(): Readonly<Record<string, number>> {
  return JSON.parse(readFileSync(FILE, 'utf8')) as Record<string, number>;
}

/** Adds seeds to the file, and removes those of bugs that no longer exist. */
export function recordSeeds(found: Readonly<Record<string, number>>): void {
  const seeds = { ...knownSeeds(), ...found };
  const current = Object.fromEntries(MUTANTS.map(({ name }) => [name, seeds[name]]));
  writeFileSync(FILE, `${JSON.stringify(current, null, 2)}\n`);
}
