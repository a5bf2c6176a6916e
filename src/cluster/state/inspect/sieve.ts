/** Rules out whole pages of jobs. A list summarizes each page that it reads, and the summary serves until that page changes. */
import { FIRST_COHORT, FIRST_KEY, FLAG_STATE, U_FIELDS, U_FLAGS, U_OWNER } from '../jobs/fields.js';
import type { JobPage } from '../jobs/page.js';
import type { State } from '../state.js';
import { mixText } from '../tables/hash.js';

/** Size of the Bloom filter of a page, in words. With 256 keys, it passes one in six absent keys. */
const KEY_WORDS = 32;

interface Summary {
  readonly version: number;
  /** One bit for each state, and for each id of a function modulo 32. */
  readonly states: number;
  readonly functions: number;
  /** Bloom filter of the unique keys. Undefined until a list asks for one; empty if the page has none. */
  uniqueKeys?: readonly number[];
}

const summaries = new WeakMap<JobPage, Summary>();

/** The conditions of a `JobFilter` that the sieve knows. */
interface Conditions {
  readonly namespace: string;
  readonly function: string;
  readonly uniqueKey: string;
}

/** Valid until the state changes. */
export class Sieve {
  #cost = 0;
  readonly #state: State;
  /** As in `Summary`. They have only the states and functions with a job that may match. */
  #states = 0;
  #functions = 0;
  readonly #keyBits: readonly number[];

  /** `states` has one bit for each state. */
  constructor(state: State, { namespace, function: name, uniqueKey }: Conditions, states: number) {
    this.#state = state;
    this.#keyBits = uniqueKey === '' ? [] : bitsOf(uniqueKey);
    const all = state.functions.inNamespace(namespace);
    for (const fn of name === '' ? all.values() : [all.get(name)]) {
      const found =
        states & (fn?.counts.reduce((mask, count, at) => mask | (Math.sign(count) << at), 0) ?? 0);
      this.#states |= found;
      if (found !== 0) this.#functions |= 1 << fn!.id;
    }
  }

  get passesNone(): boolean {
    return this.#states === 0;
  }

  /** The work since the last call, in the unit of `JobQuery.budget`. */
  takeCost(): number {
    const cost = this.#cost;
    this.#cost = 0;
    return cost;
  }

  /** False if no job of the page matches. May load the page. */
  passes(page: JobPage): boolean {
    this.#cost++;
    if (page.spilledTo !== null && (this.#states & page.statesOnDisk) === 0) return false;
    const known = summaries.get(page);
    const summary = known?.version === page.version ? known : this.#summarize(page);
    if ((summary.states & this.#states) === 0 || (summary.functions & this.#functions) === 0) return false;
    if (this.#keyBits.length === 0) return true;
    summary.uniqueKeys ??= this.#uniqueKeysOf(page);
    const words = summary.uniqueKeys;
    return this.#keyBits.every((bit) => ((words[bit >>> 5] ?? 0) & (1 << bit)) !== 0);
  }

  #load(page: JobPage): void {
    this.#cost += page.spilledTo === null ? page.count / 8 : page.count;
    this.#state.jobs.ensureLoaded(page);
  }

  #summarize(page: JobPage): Summary {
    this.#load(page);
    const { cohorts, keys } = this.#state;
    const { u, rows, version } = page;
    const summary = { version, states: 0, functions: 0 };
    for (const row of rows) {
      if (row < 0) continue;
      const owner = u[row * U_FIELDS + U_OWNER]!;
      const shared =
        owner < FIRST_KEY
          ? null
          : owner < FIRST_COHORT
            ? keys.rows.get(owner - FIRST_KEY)
            : cohorts.rows.get(owner - FIRST_COHORT);
      summary.states |= 1 << (u[row * U_FIELDS + U_FLAGS]! & FLAG_STATE);
      summary.functions |= 1 << (shared?.functionId ?? owner);
    }
    // The present entry may change its pages further, under the same version.
    if (version < this.#state.index) summaries.set(page, summary);
    return summary;
  }

  #uniqueKeysOf(page: JobPage): number[] {
    this.#load(page);
    let words: number[] | undefined;
    for (const row of page.rows) {
      const key = row < 0 ? undefined : page.extrasOf(row)?.uniqueKey;
      if (key !== undefined) this.#cost++;
      if (!key) continue;
      words ??= new Array<number>(KEY_WORDS).fill(0);
      for (const bit of bitsOf(key)) words[bit >>> 5]! |= 1 << bit;
    }
    return words ?? [];
  }
}

function bitsOf(uniqueKey: string): number[] {
  const hash = mixText(uniqueKey, 0) >>> 0;
  return [hash % (32 * KEY_WORDS), (hash >>> 16) % (32 * KEY_WORDS)];
}
