import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FAULT_KINDS, planOf, type SimPlan, withoutAccess } from '../../simulator/plan.js';
import { ROOT } from '../../support/root.js';
import type { Overrides } from './flags.js';

/** A plan that once violated a guarantee, reduced as far as possible, and a description of the defect. */
export interface Regression {
  readonly defect: string;
  readonly plan: SimPlan;
}

const FILE = 'test/simulation/regressions.json';
const NUMERIC_FIELDS = ['nodes', 'clients', 'workers', 'operations', 'chaosMs'] as const;

/** Reads the recorded regressions. Throws an error that describes what is wrong with the file. */
export function regressions(): Regression[] {
  return regressionsOf(readFileSync(join(ROOT, FILE), 'utf8'));
}

/**
 * Parses regressions. Each entry has a seed and the plan fields that differ from the seed's plan. `"access": false` removes the
 * faults of credentials, and thus access control.
 */
export function regressionsOf(text: string): Regression[] {
  const list: unknown = JSON.parse(text);
  if (!Array.isArray(list)) throw new Error(`${FILE} must contain a list`);
  return list.map((one: unknown, i) => {
    const invalid = (what: string): Error => new Error(`${FILE}, entry ${i + 1}: ${what}`);
    if (typeof one !== 'object' || one === null) throw invalid('must be an object');
    const { defect, seed, faults, access, ...rest } = one as Record<string, unknown>;
    if (typeof defect !== 'string' || defect === '') throw invalid('"defect" must describe the defect');
    if (!Number.isSafeInteger(seed)) throw invalid('"seed" must be a whole number');
    const overrides: Record<string, unknown> = {};
    for (const [name, value] of Object.entries(rest)) {
      if (!NUMERIC_FIELDS.some((known) => known === name))
        throw invalid(`"${name}" is not a field of a plan`);
      if (!Number.isSafeInteger(value)) throw invalid(`"${name}" must be a whole number`);
      overrides[name] = value;
    }
    if (faults !== undefined) {
      if (!Array.isArray(faults)) throw invalid('"faults" must be a list');
      const unknown = faults.find((kind) => !FAULT_KINDS.some((known) => known === kind));
      if (unknown !== undefined) throw invalid(`unknown fault "${String(unknown)}"`);
      overrides.faults = faults;
    }
    if (access !== undefined && access !== false) throw invalid('"access" must be false or absent');
    const plan = { ...planOf(seed as number), ...(overrides as Overrides) };
    return { defect, plan: access === false ? withoutAccess(plan) : plan };
  });
}
