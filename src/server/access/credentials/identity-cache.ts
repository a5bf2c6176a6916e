import type { Identity } from '../types.js';

/** Identities of verified tokens, by digest. When the cache is full, the oldest entries leave it. */
export class IdentityCache {
  readonly #principalsMax: number;
  readonly #entries = new Map<string, Identity>();
  /** Subjects and groups of all entries. The memory depends on their number more than on the number of entries. */
  #principals = 0;

  constructor(principalsMax: number) {
    this.#principalsMax = principalsMax;
  }

  /** Returns undefined if the token is unknown or has expired at the time `wall`. */
  get(digest: string, wall: number): Identity | undefined {
    const identity = this.#entries.get(digest);
    if (identity === undefined || wall < identity.expiresWall) return identity;
    this.#remove(digest, identity);
    return undefined;
  }

  /** The digest must not be in the cache. */
  add(digest: string, identity: Identity): void {
    this.#entries.set(digest, identity);
    this.#principals += 1 + identity.groups.length;
    for (const oldest of this.#entries) {
      if (this.#principals <= this.#principalsMax) break;
      this.#remove(...oldest);
    }
  }

  clear(): void {
    this.#entries.clear();
    this.#principals = 0;
  }

  #remove(digest: string, identity: Identity): void {
    this.#entries.delete(digest);
    this.#principals -= 1 + identity.groups.length;
  }
}
