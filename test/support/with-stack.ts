/** Throws the error again with the stack of the functions that await it. On Node.js 26, the errors of `fetch` have no stack. */
export function withStack(error: Error): never {
  Error.captureStackTrace(error);
  throw error;
}
