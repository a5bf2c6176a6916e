/** Stands for the signature of the group of those failed jobs whose errors have no group of their own. No error has it. */
export const OTHER_ERRORS = 'various other errors';

/** True if a filter accepts this text as a signature. */
export function isSignatureFilter(text: string): boolean {
  return text.includes(':') || text === OTHER_ERRORS;
}
