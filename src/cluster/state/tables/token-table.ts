const TOKENS_PER_PAGE = 256;
/** Number of recently used pages that are found without a look-up in the map. */
const CACHED_PAGES = 256;

interface TokenPage {
  readonly number: number;
  /** Seq of the job for each token of the page; 0 if the token has no live lease. */
  readonly seqs: Float64Array;
  count: number;
}

/**
 * Maps lease tokens to the seqs of running and reserved jobs. The table consists of pages of consecutive tokens, and a page is
 * removed when its last lease ends. Tokens ascend, and leases that start together usually end together. So few pages exist at a
 * time, and a look-up usually finds its page in a small cache.
 */
export class TokenTable {
  readonly #pages = new Map<number, TokenPage>();
  readonly #cache: (TokenPage | null)[] = new Array<TokenPage | null>(CACHED_PAGES).fill(null);

  /** Seq of the job; 0: no live lease has this token. */
  get(token: number): number {
    const page = this.#page(Math.floor(token / TOKENS_PER_PAGE));
    return page === null ? 0 : page.seqs[token % TOKENS_PER_PAGE]!;
  }

  add(token: number, seq: number): void {
    const number = Math.floor(token / TOKENS_PER_PAGE);
    let page = this.#page(number);
    if (page === null) {
      page = { number, seqs: new Float64Array(TOKENS_PER_PAGE), count: 0 };
      this.#pages.set(number, page);
      this.#cache[number & (CACHED_PAGES - 1)] = page;
    }
    page.seqs[token % TOKENS_PER_PAGE] = seq;
    page.count++;
  }

  /** Removes a token, which must exist. */
  remove(token: number): void {
    const page = this.#page(Math.floor(token / TOKENS_PER_PAGE))!;
    page.seqs[token % TOKENS_PER_PAGE] = 0;
    if (--page.count > 0) return;
    this.#pages.delete(page.number);
    this.#cache[page.number & (CACHED_PAGES - 1)] = null;
  }

  #page(number: number): TokenPage | null {
    const cached = this.#cache[number & (CACHED_PAGES - 1)]!;
    if (cached !== null && cached.number === number) return cached;
    const page = this.#pages.get(number);
    if (page === undefined) return null;
    this.#cache[number & (CACHED_PAGES - 1)] = page;
    return page;
  }
}
