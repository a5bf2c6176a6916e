/** Error for a broken invariant, which is a bug in this program. Do not catch it to continue: the process must stop. */
export class InvariantError extends Error {
  readonly values: Readonly<Record<string, unknown>>;

  constructor(message: string, values: Readonly<Record<string, unknown>>) {
    super(`invariant broken: ${message} ${JSON.stringify(values)}`);
    this.name = 'InvariantError';
    this.values = values;
  }
}

/**
 * Throws `InvariantError` if the condition is false. Checks are always on. Check one condition per call, and pass the relevant
 * numbers in `values`. Do not use it to check data from clients, peers or disks: invalid data is an ordinary error, not a bug.
 */
export function invariant(
  condition: unknown,
  message: string,
  values: Readonly<Record<string, unknown>> = {},
): asserts condition {
  if (!condition) throw new InvariantError(message, values);
}
