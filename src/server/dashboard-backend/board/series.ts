/** The last `size` steps of several series. Each step holds the means of the values that were added in its time. NaN is a gap. */
export class Series {
  readonly #means: Float32Array;
  /** For each column of the newest step: number of its values. */
  readonly #counts: number[];
  /** Number of the newest step, counted from 1970. */
  #newest = 0;

  constructor(
    readonly stepMs: number,
    readonly size: number,
    readonly columns: number,
  ) {
    this.#means = new Float32Array(size * columns).fill(Number.NaN);
    this.#counts = new Array<number>(columns).fill(0);
  }

  stepAt(wall: number): number {
    return Math.floor(wall / this.stepMs);
  }

  /** Adds one value for each column, for the time after `fromWall` up to `toWall`. */
  add(fromWall: number, toWall: number, values: readonly number[]): void {
    const last = this.stepAt(toWall);
    for (let step = Math.min(this.stepAt(fromWall) + 1, last); step <= last; step++) {
      this.#moveTo(step);
      for (let column = 0, at = this.#index(step); column < this.columns; column++, at++) {
        const value = values[column]!;
        if (Number.isNaN(value)) continue;
        const count = ++this.#counts[column]!;
        this.#means[at] = count === 1 ? value : this.#means[at]! + (value - this.#means[at]!) / count;
      }
    }
  }

  value(step: number, column: number): number {
    const isKept = step <= this.#newest && step > this.#newest - this.size;
    return isKept ? this.#means[this.#index(step) + column]! : Number.NaN;
  }

  encode(): Uint8Array {
    const bytes = Buffer.alloc(8 + this.#means.byteLength);
    bytes.writeDoubleLE(this.#newest);
    for (let i = 0; i < this.#means.length; i++) bytes.writeFloatLE(this.#means[i]!, 8 + 4 * i);
    return bytes;
  }

  /** Fills the gaps up to `wall` from the result of `encode` at another node. Ignores anything else. */
  fillGaps(encoded: unknown, wall: number): void {
    if (!(encoded instanceof Uint8Array) || encoded.length !== 8 + this.#means.byteLength) return;
    const bytes = Buffer.from(encoded);
    const newest = bytes.readDoubleLE();
    if (!Number.isSafeInteger(newest)) return;
    if (this.#newest === 0) this.#moveTo(this.stepAt(wall));
    const first = Math.max(newest, this.#newest, this.size) - this.size + 1;
    for (let step = first; step <= Math.min(newest, this.#newest); step++) {
      for (let column = 0, at = this.#index(step); column < this.columns; column++, at++) {
        if (Number.isNaN(this.#means[at])) this.#means[at] = bytes.readFloatLE(8 + 4 * at);
      }
    }
  }

  /** Clears the steps on the way, which leads backwards after a correction of the clock. */
  #moveTo(step: number): void {
    if (step === this.#newest) return;
    const [low, high] = [Math.min(step, this.#newest), Math.max(step, this.#newest)];
    for (let old = Math.max(low, high - this.size) + 1; old <= high; old++) {
      this.#means.fill(Number.NaN, this.#index(old), this.#index(old) + this.columns);
    }
    this.#counts.fill(0);
    this.#newest = step;
  }

  #index(step: number): number {
    return (step % this.size) * this.columns;
  }
}
