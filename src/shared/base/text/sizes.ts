const UNITS: readonly (readonly [string, number])[] = [
  ['GiB', 2 ** 30],
  ['MiB', 2 ** 20],
  ['KiB', 2 ** 10],
];

/** Returns a text that `parseBytes` reads as the same number. */
export function showBytes(value: number): string {
  for (const [unit, size] of UNITS) {
    if (value >= size && value % size === 0) return `${value / size}${unit}`;
  }
  return String(value);
}

/** Reads a whole number of bytes, KiB, MiB or GiB. Undefined for any other text. */
export function parseBytes(text: string): number | undefined {
  const [, digits, unit] = /^(\d{1,16})(?:\s*([KMG]iB))?$/i.exec(text) ?? [];
  const size = UNITS.find(([name]) => name.toLowerCase() === unit?.toLowerCase())?.[1] ?? 1;
  return digits === undefined ? undefined : Number(digits) * size;
}
