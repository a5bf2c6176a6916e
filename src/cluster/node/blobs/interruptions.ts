/** Ends calls without waiting for their disk operations, which cannot be cancelled. */
export class Interruptions {
  readonly #listeners = new Set<(error: Error) => void>();

  /** Rejects the running calls. Later calls are not affected. */
  interrupt(error: Error): void {
    for (const listener of this.#listeners) listener(error);
    this.#listeners.clear();
  }

  /** Settles like `work`, or rejects at an interruption. `discard` gets a result that arrives after the interruption. */
  call<T>(work: Promise<T>, discard: (result: T) => void = () => {}): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#listeners.add(reject);
      work.then(
        (result) => (this.#listeners.delete(reject) ? resolve(result) : discard(result)),
        (error: unknown) => {
          this.#listeners.delete(reject);
          reject(error);
        },
      );
    });
  }

  /** Yields the items of `source`. After an interruption, the pending or the next step rejects. */
  async *stream<T>(source: AsyncGenerator<T, void, void>): AsyncGenerator<T, void, void> {
    let interruption: Error | null = null;
    const listener = (error: Error): void => {
      interruption = error;
    };
    this.#listeners.add(listener);
    try {
      while (interruption === null) {
        const next = await this.call(source.next());
        if (next.done === true) return;
        yield next.value;
      }
      throw interruption;
    } finally {
      this.#listeners.delete(listener);
      source.return().catch(() => {});
    }
  }
}
