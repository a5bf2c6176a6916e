/** Seqs in the order in which they were added. */
export class SeqSet {
  readonly #seqs = new Set<number>();
  /** A new iterator would pass all deleted entries again. This one also sees later additions. */
  readonly #iterator = this.#seqs.values();
  #first = 0;

  get size(): number {
    return this.#seqs.size;
  }

  /** The set must not be empty. */
  get first(): number {
    this.#first ||= this.#iterator.next().value!;
    return this.#first;
  }

  add(seq: number): void {
    this.#seqs.add(seq);
  }

  delete(seq: number): void {
    this.#seqs.delete(seq);
    if (seq === this.#first) this.#first = 0;
  }
}
