import { GearmeshError } from '../../cluster/state/errors.js';
import type { Log } from '../../shared/base/log.js';
import type { Failure } from './protocol.js';

/** Describes an error for a browser. An unexpected error is logged, and its details stay at the node. */
export function failureOf(error: unknown, log: Log): Failure {
  if (error instanceof GearmeshError)
    return { reason: error.code, message: error.message, outcome: error.outcome };
  log.error('dashboard.failed', { err: error });
  return failureOf(new GearmeshError('INTERNAL', { outcome: 'UNKNOWN' }), log);
}
