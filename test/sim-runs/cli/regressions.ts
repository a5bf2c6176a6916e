import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SERVED_LEVEL } from '../../../src/cluster/state/levels.js';
import { FAULT_KINDS, LOADS, planOf, type SimPlan } from '../../simulator/plan.js';
import { ROOT } from '../../support/root.js';
import type { Overrides } from './flags.js';

/** A plan that once violated a guarantee, reduced as far as possible, and a description of the defect. */
export interface Regression {
  readonly defect: string;
  readonly plan: SimPlan;
}

const FILE = 'test/sim-runs/regressions.json';
const NUMERIC_FIELDS = ['nodes', 'clients', 'workers', 'operations', 'chaosMs', 'level'] as const;

/** Reads the recorded regressions. Throws an error that describes what is wrong with the file. */
export function regressions(): Regression[] {
  return regressionsOf(readFileSync(join(ROOT, FILE), 'utf8'));
}

/** Parses regressions. Each entry has a seed and the plan fields that differ from the seed's plan. */
export function regressionsOf(text: string): Regression[] {
  const list: unknown = JSON.parse(text);
  if (!Array.isArray(list)) throw new Error(`${FILE} must contain a list`);
  return list.map((one: unknown, i) => {
    const invalid = (what: string): Error => new Error(`${FILE}, entry ${i + 1}: ${what}`);
    if (typeof one !== 'object' || one === null) throw invalid('must be an object');
    const { defect, seed, faults, loads, ...rest } = one as Record<string, unknown>;
    if (typeof defect !== 'string' || defect === '') throw invalid('"defect" must describe the defect');
    if (!Number.isSafeInteger(seed)) throw invalid('"seed" must be a whole number');
    const overrides: Record<string, unknown> = {};
    for (const [name, value] of Object.entries(rest)) {
      if (!NUMERIC_FIELDS.some((known) => known === name))
        throw invalid(`"${name}" is not a field of a plan`);
      if (!Number.isSafeInteger(value)) throw invalid(`"${name}" must be a whole number`);
      overrides[name] = value;
    }
    for (const [what, names, all] of [
      ['fault', faults, FAULT_KINDS],
      ['load', loads, LOADS],
    ] as const) {
      if (names === undefined) continue;
      if (!Array.isArray(names)) throw invalid(`"${what}s" must be a list`);
      const unknown = names.find((name) => !all.some((known) => known === name));
      if (unknown !== undefined) throw invalid(`unknown ${what} "${String(unknown)}"`);
      overrides[`${what}s`] = names;
    }
    const plan = { ...planOf(seed as number), ...(overrides as Overrides) };
    if ((plan.level ?? SERVED_LEVEL) < SERVED_LEVEL)
      throw invalid(`nodes serve only from level ${SERVED_LEVEL}: replace the run with a test`);
    return { defect, plan };
  });
}
