/** Leases that were assigned at the same time. */
interface Unacknowledged {
  readonly tokens: readonly number[];
  /** Monotonic ms at which the leases were assigned. */
  readonly sinceMs: number;
}

/** The leases of one session whose acknowledgement is not in the log yet. */
export class Acknowledgements {
  /** Highest lease token that the worker has confirmed. It has received all assignments up to this one. */
  #confirmedUpTo = 0;
  /** Oldest first. */
  readonly #pending: Unacknowledged[] = [];

  add(tokens: readonly number[], sinceMs: number): void {
    if (tokens.length > 0) this.#pending.push({ tokens, sinceMs });
  }

  /** Returns the highest token that the worker has confirmed so far. */
  confirm(tokens: readonly number[]): number {
    for (const token of tokens) if (token > this.#confirmedUpTo) this.#confirmedUpTo = token;
    return this.#confirmedUpTo;
  }

  /** Removes and returns the live leases that were assigned up to this time (monotonic ms) and confirmed by the worker. */
  takeUntil(untilMs: number, isLive: (token: number) => boolean): number[] {
    const confirmed: number[] = [];
    const remaining: number[] = [];
    while (this.#pending.length > 0 && this.#pending[0]!.sinceMs <= untilMs) {
      for (const token of this.#pending.shift()!.tokens) {
        if (isLive(token)) (token <= this.#confirmedUpTo ? confirmed : remaining).push(token);
      }
    }
    if (remaining.length > 0) this.#pending.unshift({ tokens: remaining, sinceMs: untilMs });
    return confirmed;
  }
}
