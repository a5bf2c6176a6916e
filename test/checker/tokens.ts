import type { Lease } from './history.js';

interface GrantTime {
  readonly token: number;
  /** Earliest possible time of the grant. Each job that got this token or a smaller one had to be submitted first. */
  after: number;
  /** Latest possible time of the grant: the first observation of a lease with this token or a larger one. */
  before: number;
}

/**
 * Derives times from lease tokens. All tokens come from one counter of the cluster, so a larger token was granted later,
 * regardless of when and where the leases were observed.
 */
export class TokenOrder {
  readonly #known: GrantTime[] = [];
  /** For each time at which a lease was observed, in ascending order: the lease with the largest token observed until then. */
  readonly #seen: { readonly at: number; readonly lease: Lease }[] = [];

  /** `createdAfter`: the job did not exist before this time; Infinity if there was no submission that can have created it. */
  constructor(histories: Iterable<{ readonly leases: readonly Lease[]; readonly createdAfter: number }>) {
    const leases: Lease[] = [];
    for (const history of histories) {
      for (const lease of history.leases) {
        if (lease.token === 0) continue;
        leases.push(lease);
        const after =
          history.createdAfter === Number.POSITIVE_INFINITY ? Number.NEGATIVE_INFINITY : history.createdAfter;
        this.#known.push({ token: lease.token, after, before: lease.at });
      }
    }
    this.#known.sort((a, b) => a.token - b.token);
    for (let i = 1; i < this.#known.length; i++) {
      this.#known[i]!.after = Math.max(this.#known[i]!.after, this.#known[i - 1]!.after);
    }
    for (let i = this.#known.length - 2; i >= 0; i--) {
      this.#known[i]!.before = Math.min(this.#known[i]!.before, this.#known[i + 1]!.before);
    }
    leases.sort((a, b) => a.at - b.at);
    let largest: Lease | null = null;
    for (const lease of leases) {
      if (largest === null || lease.token > largest.token) largest = lease;
      this.#seen.push({ at: lease.at, lease: largest });
    }
  }

  /** Time after which the token was granted; -Infinity if nothing is known. */
  grantedAfter(token: number): number {
    const at = lastIndex(this.#known, (one) => one.token <= token);
    return at < 0 ? Number.NEGATIVE_INFINITY : this.#known[at]!.after;
  }

  /** Time before which the token was granted, as shown by leases with the same or a larger token; Infinity if there is none. */
  grantedBefore(token: number): number {
    const at = lastIndex(this.#known, (one) => one.token < token) + 1;
    return at === this.#known.length ? Number.POSITIVE_INFINITY : this.#known[at]!.before;
  }

  /** True if the history has a lease for each token above `after`, up to and including `last`. */
  areAllSeen(after: number, last: number): boolean {
    const position = (token: number): number => lastIndex(this.#known, (one) => one.token <= token);
    return position(last) - position(after) >= last - after;
  }

  /** Returns the lease with the largest token that was observed before `time`. Null if there is none. */
  largestBefore(time: number): Lease | null {
    const at = lastIndex(this.#seen, (one) => one.at < time);
    return at < 0 ? null : this.#seen[at]!.lease;
  }
}

/** Returns the index of the last item that satisfies `holds`, or -1. All items that satisfy it must come first. */
function lastIndex<T>(list: readonly T[], holds: (one: T) => boolean): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(list[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
