/** Each sample takes `SAMPLE_MS` of `INTERVAL_MS`. */
const INTERVAL_MS = 50;
const SAMPLE_MS = 2;
/** Like a node, the sample allocates small objects and strings. */
const DOCUMENT = JSON.stringify(
  Array.from({ length: 50 }, (_, id) => ({ id, name: `job ${id}`, tags: [id] })),
);

/**
 * Measures how much work the cores do in a unit of CPU time. A quota fixes only that time, and a core of a shared host loses a third of
 * its speed or more while another machine uses its second thread.
 */
export class Speedometer {
  #rounds = 0;
  #cpuUs = 0;
  readonly #timer = setInterval(() => this.#sample(), INTERVAL_MS);

  /** Returns a function that returns the speed since this call, in rounds per microsecond. */
  start(): () => number {
    const [rounds, cpuUs] = [this.#rounds, this.#cpuUs];
    return () => (this.#rounds - rounds) / (this.#cpuUs - cpuUs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    const [before, untilMs] = [process.cpuUsage(), performance.now() + SAMPLE_MS];
    do {
      JSON.stringify(JSON.parse(DOCUMENT));
      this.#rounds++;
    } while (performance.now() < untilMs);
    const { user, system } = process.cpuUsage(before);
    this.#cpuUs += user + system;
  }
}
