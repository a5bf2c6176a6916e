/** Durations as text. All numbers are milliseconds. */

/** Units by their symbols in settings, flags and `@every`, longest first. */
export const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
  ['ms', 1],
]);

/**
 * Returns symbol and length of the longest unit that `fits`, or else of the millisecond. `names` replaces symbols, for example
 * `{ m: 'min' }`.
 */
export function longestUnit(
  fits: (unitMs: number) => boolean,
  names: Readonly<Record<string, string>> = {},
): [name: string, unitMs: number] {
  const [symbol, unitMs] = [...UNITS_MS].find(([, unitMs]) => fits(unitMs)) ?? ['ms', 1];
  return [names[symbol] ?? symbol, unitMs];
}

/** Parses a plain number of milliseconds, or a number with ms, s, m, min, h or d. Returns undefined for other text. */
export function parseMs(text: string): number | undefined {
  const [, count, unit = 'ms'] = /^(\d{1,15})\s*(ms|s|min|m|h|d)?$/.exec(text) ?? [];
  return count === undefined ? undefined : Number(count) * UNITS_MS.get(unit === 'min' ? 'm' : unit)!;
}

/** Returns the exact duration in the form that `parseMs` reads, for example `90s`. */
export function showMs(ms: number): string {
  const [unit, unitMs] = longestUnit((unitMs) => ms >= unitMs && ms % unitMs === 0);
  return `${ms / unitMs}${unit}`;
}
