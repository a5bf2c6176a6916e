/** A behaviour that rows of a guide name, and its effects in the other system and in Gearmesh. */
export type Comparison = {
  /** For the first cell of each row: words of the row that name the tested call, or state the difference. */
  readonly rows: Readonly<Record<string, string>>;
} & ({ readonly both: unknown } | { readonly theirs: unknown; readonly ours: unknown });

export function expectedOf(comparison: Comparison): { theirs: unknown; ours: unknown } {
  return 'both' in comparison
    ? { theirs: comparison.both, ours: comparison.both }
    : { theirs: comparison.theirs, ours: comparison.ours };
}
