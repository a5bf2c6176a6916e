import { Counts } from '../../../base/counts.js';
import { GearmeshError } from '../../../state/errors.js';

/** Limits of the plain HTTP API of one node. */
export interface PlainLimits {
  /** Maximum number of calls with a `wait`. It is below the limit of connections, so that outcomes and probes still get through. */
  readonly waitingCallsMax: number;
  /** A connection with more unanswered (pipelined) calls is closed. */
  readonly callsPerConnectionMax: number;
  /** Maximum size of the request bodies in memory, all together. Bodies that are stored as blobs do not count. */
  readonly bodiesBytesMax: number;
  /** Time for the cluster to answer one step of a call. */
  readonly clusterMs: number;
  /** Time for a client to send or read more. Each byte of a request body gives 1 ms of this time back. */
  readonly clientMs: number;
  /** Time for which the rest of a refused body is discarded. An immediate close could destroy the answer before it is read. */
  readonly lingerMs: number;
}

export const DEFAULT_PLAIN_LIMITS: PlainLimits = {
  waitingCallsMax: 1_024,
  callsPerConnectionMax: 32,
  bodiesBytesMax: 32 << 20,
  clusterMs: 10_000,
  clientMs: 30_000,
  lingerMs: 2_000,
};

/** Divisors of a budget: the part up to which a user may exceed it, and the reserve for all such users together. */
const LITTLE = 16;
const RESERVE = 2;

/** An amount that all calls share. Above it lies a reserve for users that have little, so that no user can lock out the others. */
export class Budget {
  readonly #max: number;
  readonly #unit: string;
  readonly #taken = new Map<object, { readonly user: string; readonly amount: number }>();
  readonly #byUser = new Counts();
  #used = 0;

  constructor(max: number, unit: string) {
    this.#max = max;
    this.#unit = unit;
  }

  /** Throws LIMIT_REACHED if less than `amount` is left. */
  take(holder: object, user: string, amount: number): void {
    const reserve = this.#byUser.of(user) + amount <= this.#max / LITTLE ? this.#max / RESERVE : 0;
    if (this.#used + amount > this.#max + reserve) {
      const message = `this node has reached its limit of ${this.#max} ${this.#unit}: retry, or use another node`;
      throw new GearmeshError('LIMIT_REACHED', { message });
    }
    this.#used += amount;
    this.#byUser.add(user, amount);
    this.#taken.set(holder, { user, amount: (this.#taken.get(holder)?.amount ?? 0) + amount });
  }

  /** Returns everything that the holder has taken. */
  release(holder: object): void {
    const taken = this.#taken.get(holder);
    if (taken === undefined) return;
    this.#used -= taken.amount;
    this.#byUser.add(taken.user, -taken.amount);
    this.#taken.delete(holder);
  }
}
