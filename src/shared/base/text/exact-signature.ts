/** In a filter, this prefix selects only the errors with exactly the signature after it. */
const EXACT = '=';

/** Returns the filter that selects only the group of failures with this signature. Without a `*`, that is the signature itself. */
export function exactSignature(signature: string): string {
  return signature.includes('*') ? EXACT + signature : signature;
}

/** Returns the signature in a filter. */
export function plainSignature(filter: string): string {
  return filter.startsWith(EXACT) ? filter.slice(EXACT.length) : filter;
}
