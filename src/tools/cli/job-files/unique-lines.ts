import { hash } from 'node:crypto';

/** Finds the lines that have the same text in a field. Needs about 30 bytes for each line. */
export class UniqueLines {
  #digests = new BigUint64Array(1_024);
  readonly #lines: number[] = [];

  add(text: string, line: number): void {
    const at = this.#lines.push(line) - 1;
    if (at === this.#digests.length) {
      const larger = new BigUint64Array(2 * at);
      larger.set(this.#digests);
      this.#digests = larger;
    }
    this.#digests[at] = hash('sha256', text, 'buffer').readBigUInt64LE();
  }

  /** Yields each line whose text a later line has too, with that line. */
  *repeated(): Generator<[line: number, later: number]> {
    const digests = this.#digests.subarray(0, this.#lines.length);
    const repeated = new Set(digests.toSorted().filter((one, at, all) => one === all[at + 1]));
    const earlier = new Map<bigint, number>();
    for (const [at, line] of this.#lines.entries()) {
      const digest = digests[at]!;
      if (earlier.has(digest)) yield [earlier.get(digest)!, line];
      if (repeated.has(digest)) earlier.set(digest, line);
    }
  }
}
