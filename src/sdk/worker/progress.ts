/** Total to which the progress of a smaller, fractional total is scaled. */
const PERCENT = 100;

/**
 * Converts any progress to the whole numbers of the protocol. Never throws, because a report must not fail an attempt. Fractions
 * of a total below 100 become percent, so that 0.5 of 1 keeps its meaning.
 */
export function wholeProgress(
  numerator: unknown,
  denominator: unknown,
): [numerator: number, denominator: number] {
  const done = amount(numerator);
  const total = amount(denominator);
  if (Number.isInteger(done) && Number.isInteger(total)) return [done, total];
  if (total === 0) return [Math.round(done), 0];
  const wholeTotal = Math.max(PERCENT, Math.round(total));
  const wholeDone = Math.round(amount(total < PERCENT ? (done / total) * PERCENT : done));
  // Rounding must not make unfinished work look finished.
  return [done < total ? Math.min(wholeDone, wholeTotal - 1) : wholeDone, wholeTotal];
}

/** Returns 0 for a value that is negative, infinite or no number. */
function amount(value: unknown): number {
  const number = ['number', 'bigint', 'string'].includes(typeof value) ? Number(value) : 0;
  return number > 0 && Number.isFinite(number) ? Math.min(number, Number.MAX_SAFE_INTEGER) : 0;
}
