import { type Consumer, type Driver, PAYLOAD_BYTES, type Producer } from './driver.js';
import { type LoadReport, STUCK_MS, type Task, type WorkConfig } from './load-messages.js';

/** Interval between reports of the number of completed jobs. */
const REPORT_MS = 5;

/** Runs jobs. If a `probe` is configured, it also submits single jobs and measures the time until each starts. */
export class WorkTask implements Task {
  readonly #config: WorkConfig;
  readonly #driver: Driver;
  readonly #send: (report: LoadReport) => void;
  readonly #consumers: Consumer[] = [];
  #producer: Producer | null = null;
  /** Called when a job starts. */
  #started: (at: number) => void = () => {};
  /** Called when a job is completed. */
  #finished: () => void = () => {};
  #completed = 0;
  #reported = 0;
  /** Time at which the current job of `#probe` was submitted; null if there is none. */
  #probeSubmittedAt: number | null = null;
  #began = 0;
  #cpu = process.cpuUsage();
  #timer: NodeJS.Timeout | undefined;

  constructor(config: WorkConfig, driver: Driver, send: (report: LoadReport) => void) {
    this.#config = config;
    this.#driver = driver;
    this.#send = send;
  }

  async open(): Promise<void> {
    const { addresses, connections, credits, probe, queue } = this.#config;
    const listener = {
      started: (): void => this.#started(performance.now()),
      done: (): void => {
        this.#completed++;
        this.#finished();
      },
    };
    if (probe !== null) this.#producer = await this.#driver.producer(this.#addressOf(1), queue);
    for (let i = 0; i < connections; i++) {
      // The leader has the first address. With three addresses, a single worker and its client use the two other nodes.
      const address = this.#addressOf(connections === 1 ? 2 % addresses.length : i);
      this.#consumers.push(await this.#driver.consumer(address, queue, credits, listener));
    }
  }

  go(): void {
    this.#cpu = process.cpuUsage();
    this.#began = performance.now();
    this.#timer = setInterval(() => this.#reportProgress(), REPORT_MS);
    for (const consumer of this.#consumers) consumer.go?.();
    if (this.#config.probe !== null) void this.#probe(this.#config.probe);
  }

  worked(): void {}

  /** Called once all jobs are completed. */
  stop(): void {
    void this.#report();
  }

  async close(): Promise<void> {
    const all = [...this.#consumers, ...(this.#producer === null ? [] : [this.#producer])];
    await Promise.all(all.map((one) => one.close()));
  }

  #addressOf(i: number): string {
    const { addresses } = this.#config;
    return addresses[i % addresses.length]!;
  }

  #reportProgress(): void {
    if (this.#probeSubmittedAt !== null && performance.now() - this.#probeSubmittedAt > STUCK_MS) {
      throw new Error(`a job did not start and end within ${STUCK_MS} ms`);
    }
    if (this.#completed === this.#reported) return;
    this.#reported = this.#completed;
    this.#send({ type: 'worked', jobs: this.#completed });
  }

  async #probe({ warm, count, paceMs }: { warm: number; count: number; paceMs: number }): Promise<void> {
    const payload = Buffer.alloc(PAYLOAD_BYTES, 'p');
    const times = new Float64Array(count);
    for (let i = 0; i < warm + count; i++) {
      const start = new Promise<number>((resolve) => {
        this.#started = resolve;
      });
      const finished = new Promise<void>((resolve) => {
        this.#finished = resolve;
      });
      const began = performance.now();
      this.#probeSubmittedAt = began;
      const accepted = new Promise<void>((resolve) => this.#producer!.submit(payload, resolve));
      const at = await start;
      await accepted;
      await finished;
      this.#probeSubmittedAt = null;
      if (i < warm) continue;
      times[i - warm] = at - began;
      await new Promise((resolve) => setTimeout(resolve, paceMs));
    }
    this.#send({ type: 'probed', times });
  }

  async #report(): Promise<void> {
    await Promise.all(this.#consumers.map((one) => one.settle()));
    clearInterval(this.#timer);
    const seconds = (performance.now() - this.#began) / 1_000;
    const { user, system } = process.cpuUsage(this.#cpu);
    const result = { jobs: this.#completed, seconds, cpuUs: user + system, waits: new Float64Array() };
    this.#send({ type: 'done', result });
  }
}
