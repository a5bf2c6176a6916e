import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { Budget } from '../../../../shared/base/budget.js';

/** Limits of the plain HTTP API of one node. */
export interface PlainLimits {
  /** Maximum number of calls with a `wait`. */
  readonly waitingCallsMax: number;
  /** A connection with more unanswered (pipelined) calls is closed. */
  readonly callsPerConnectionMax: number;
  /** Time for the cluster to answer one step of a call, and for a body to get its room at a node that is not fit. */
  readonly clusterMs: number;
  /** Time for a client to send or read more. Each byte of a request body gives 1 ms of this time back. */
  readonly clientMs: number;
  /** Time for which the rest of a refused body is discarded. An immediate close could destroy the answer before it is read. */
  readonly lingerMs: number;
}

export const DEFAULT_PLAIN_LIMITS: PlainLimits = {
  waitingCallsMax: 1_024,
  callsPerConnectionMax: 32,
  clusterMs: 10_000,
  clientMs: 30_000,
  lingerMs: 2_000,
};

/** Returns the limit for a port with this many connections. With its reserve, it leaves a quarter of them for outcomes and other calls. */
export function waitingCallsMax(connectionsMax: number): number {
  return Math.max(DEFAULT_PLAIN_LIMITS.waitingCallsMax, Math.floor(connectionsMax / 2));
}

export function usedUp({ max }: Budget, unit: string): GearmeshError {
  const message = `this node has reached its limit of ${max} ${unit}: retry, or use another node`;
  return new GearmeshError('LIMIT_REACHED', { message });
}
