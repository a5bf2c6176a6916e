interface TermRun {
  readonly first: number;
  readonly term: number;
}

/**
 * Summary of a part of the log, without the data of its entries: the term of each entry, and the indexes of the entries
 * that change the membership.
 */
export class LogOutline {
  #first: number;
  #last: number;
  /** Runs of entries with the same term. Each run ends before the first entry of the next one. */
  #terms: TermRun[] = [];
  #changes: number[] = [];

  /** Creates an empty outline whose first entry will have the index `first`. */
  constructor(first: number) {
    this.#first = first;
    this.#last = first - 1;
  }

  get first(): number {
    return this.#first;
  }

  /** Index of the last entry; `first` - 1 if there is none. */
  get last(): number {
    return this.#last;
  }

  /** Adds the next entry, or replaces the entry with this index and removes all after it. */
  add(index: number, term: number, changesMembership: boolean): void {
    if (index <= this.#last) this.#cut(index);
    if (this.#terms.at(-1)?.term !== term) this.#terms.push({ first: index, term });
    if (changesMembership) this.#changes.push(index);
    this.#last = index;
  }

  dropBefore(first: number): void {
    if (first <= this.#first) return;
    this.#first = first;
    this.#last = Math.max(this.#last, first - 1);
    const count = first > this.#last ? this.#terms.length : this.#runOf(first);
    this.#terms.splice(0, count);
    this.#changes = this.#changes.filter((index) => index >= first);
  }

  termAt(index: number): number | null {
    return index < this.#first || index > this.#last ? null : this.#terms[this.#runOf(index)]!.term;
  }

  /** True if an entry from `from` to `to` (both included) changes the membership. */
  changesMembership(from: number, to: number): boolean {
    const newest = this.#changes.findLast((index) => index <= to);
    return newest !== undefined && newest >= from;
  }

  /** Returns an independent copy of the range from `first` to `last`. Entries that this outline does not have are left out. */
  part(first: number, last: number): LogOutline {
    const part = new LogOutline(this.#first);
    part.#terms = this.#terms.slice();
    part.#changes = this.#changes.slice();
    part.#last = this.#last;
    if (last < this.#last) part.#cut(last + 1);
    part.dropBefore(first);
    return part;
  }

  /** Removes the entries from `index` on. */
  #cut(index: number): void {
    this.#first = Math.min(this.#first, index);
    this.#last = index - 1;
    while (this.#terms.length > 0 && this.#terms.at(-1)!.first >= index) this.#terms.pop();
    while (this.#changes.length > 0 && this.#changes.at(-1)! >= index) this.#changes.pop();
  }

  /**
   * Returns the position in `#terms` of the run that contains this entry. Searches from the end, because there are few terms and
   * the newest are requested most.
   */
  #runOf(index: number): number {
    return this.#terms.findLastIndex(({ first }) => first <= index);
  }
}
