/** Numbers by name. A name whose number is 0 takes no memory. */
export class Counts {
  readonly #byName = new Map<string, number>();

  of(name: string): number {
    return this.#byName.get(name) ?? 0;
  }

  names(): string[] {
    return [...this.#byName.keys()];
  }

  add(name: string, change: number): void {
    const count = this.of(name) + change;
    if (count === 0) this.#byName.delete(name);
    else this.#byName.set(name, count);
  }
}
