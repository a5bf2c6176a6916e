/**
 * `patched` records its answer as a *marker*. Code that never asks for a marker with the answer true is either older than the patch,
 * and would repeat its work in the old way, or the finished patch was removed from it. Only the latter takes the *guarded* step,
 * which began directly after the marker. Later deploys may add and remove the steps after that one.
 */
import type { JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';

export const [OLD_CODE, NEW_CODE] = [Buffer.from('{"patched":false}'), Buffer.from('{"patched":true}')];

/**
 * An action can have effects before it is recorded, so the first one after a marker is *announced* in the order, with this prefix.
 * No step has such a name.
 */
export const ANNOUNCED = '\n';

export class Patches {
  readonly announced: Set<string>;
  readonly #stored: readonly JournalEntry[];
  /** Each with its guarded step. */
  #markers: readonly { readonly name: string; readonly at: number; readonly guarded?: string }[];

  constructor(stored: Iterable<JournalEntry>, events: Iterable<string>) {
    this.#stored = [...stored];
    const places = this.#stored.flatMap(({ value }, at) => (is(NEW_CODE, value) ? [at] : []));
    const announced = places.length === 0 ? [] : [...events].filter((one) => one.startsWith(ANNOUNCED));
    this.announced = new Set(announced.map((one) => one.slice(ANNOUNCED.length)));
    const unrecorded = [...this.announced].filter((one) => !this.#stored.some(({ name }) => name === one));
    this.#markers = places.map((at, index) => {
      const next = places[index + 1];
      // The steps of a parallel branch can be recorded before an announced action.
      const steps = [...stepsOf(this.#stored.slice(at, next)), ...(next === undefined ? unrecorded : [])];
      const guarded = steps.find((one) => this.announced.has(one)) ?? stepsOf(this.#stored.slice(at))[0];
      return { name: this.#stored[at]!.name, at, guarded };
    });
  }

  /** Notes that this step has continued the handler, and that no new step has begun beside it. */
  passed(step: string): void {
    if (this.#markers.length > 0) this.#markers = this.#markers.filter(({ guarded }) => guarded !== step);
  }

  /** The first marker that the handler has not asked for, unless it has begun all later steps. `isPassed`: it has come that far. */
  unknown(seen: ReadonlySet<string>): { readonly name: string; readonly isPassed: boolean } | undefined {
    const marker = this.#markers.find(({ name }) => !seen.has(name));
    if (marker === undefined) return undefined;
    const { at } = marker;
    const later = stepsOf(this.#stored.slice(at));
    if ([...later, ...this.announced].every((name) => seen.has(name))) return undefined;
    const before = stepsOf(this.#stored.slice(0, at)).at(-1);
    return {
      name: marker.name,
      isPassed: before === undefined || [before, ...later].some((name) => seen.has(name)),
    };
  }
}

function is(code: Buffer, value: Uint8Array): boolean {
  return value.length === code.length && code.equals(value);
}

function stepsOf(entries: readonly JournalEntry[]): string[] {
  return entries.filter(({ value }) => !is(NEW_CODE, value) && !is(OLD_CODE, value)).map(({ name }) => name);
}
