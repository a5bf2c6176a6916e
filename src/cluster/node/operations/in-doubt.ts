import { GearmeshError } from '../../state/errors.js';

/** Gives the error of a step the outcome UNKNOWN, because an earlier step of the same call may have changed the state. */
export function inDoubt(error: unknown): unknown {
  if (!(error instanceof GearmeshError) || error.outcome === 'UNKNOWN') return error;
  return new GearmeshError(error.code, { ...error, message: error.message, outcome: 'UNKNOWN' });
}
