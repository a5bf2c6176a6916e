/** sysexits.h: the input is invalid, so a retry cannot succeed. */
export const EX_DATAERR = 65;

interface Exit {
  readonly code: number | null;
  readonly signal: string | null;
  /** End of standard error, or else of standard output. */
  readonly errorTail: string;
}

/** Returns the error code and message of a failed command, for `gearmesh agent` and `gearmesh work`. */
export function failureOf({ code, signal, errorTail }: Exit): { code: string; message: string } {
  const how = signal === null ? `exit code ${code}` : `ended by ${signal}`;
  return { code: signal ?? `EXIT_${code}`, message: errorTail === '' ? how : errorTail };
}
