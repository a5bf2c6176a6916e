/**
 * `patched` records its answer as a *marker*. Code that never asks for a marker with the answer true is either older than the patch,
 * and would repeat its work in the old way, or the finished patch was removed from it. Only the latter takes the steps after the marker.
 */
import type { JournalEntry } from '../../../proto/gen/gearmesh/v1/common.js';

export const [OLD_CODE, NEW_CODE] = [Buffer.from('{"patched":false}'), Buffer.from('{"patched":true}')];

/**
 * An action can have effects before it is recorded, so the first one after a marker is *announced* in the order, with this prefix.
 * No step has such a name, so release 0.5.0 ignores it.
 */
export const ANNOUNCED = '\n';

export class Patches {
  readonly announced: Set<string>;
  readonly #stored: readonly JournalEntry[];
  readonly #markers: readonly JournalEntry[];

  constructor(stored: Iterable<JournalEntry>, events: Iterable<string>) {
    this.#stored = [...stored];
    this.#markers = this.#stored.filter(({ value }) => is(NEW_CODE, value));
    const announced =
      this.#markers.length === 0 ? [] : [...events].filter((one) => one.startsWith(ANNOUNCED));
    this.announced = new Set(announced.map((one) => one.slice(ANNOUNCED.length)));
  }

  /** The first marker that the handler has not asked for, unless it has begun all later steps. `isPassed`: it has come that far. */
  unknown(seen: ReadonlySet<string>): { readonly name: string; readonly isPassed: boolean } | undefined {
    const marker = this.#markers.find(({ name }) => !seen.has(name));
    if (marker === undefined) return undefined;
    const at = this.#stored.indexOf(marker);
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
