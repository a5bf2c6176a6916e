import { median } from '../gauge.js';
import type { Driver, Producer } from './driver.js';
import { type LoadReport, STUCK_MS, type SubmitConfig, type Task } from './load-messages.js';
import { randomPayloads } from './shape.js';

/** Interval at which jobs of a load with a constant rate are sent. */
const TICK_MS = 1;

/** Holds one pending call of a connection. Slots are reused, so that a call needs no new callback. */
interface Slot {
  readonly producer: Producer;
  /** Time at which the current call was sent. */
  began: number;
  readonly accepted: () => void;
}

/** Submits jobs: either as many as possible with the configured number of pending calls, or at a constant rate. */
export class SubmitTask implements Task {
  readonly #config: SubmitConfig;
  readonly #driver: Driver;
  readonly #send: (report: LoadReport) => void;
  readonly #payloads: readonly Buffer[];
  readonly #producers: Producer[] = [];
  /** Slots without a pending call. */
  readonly #idle: Slot[] = [];
  readonly #waits: number[] = [];
  #sent = 0;
  #accepted = 0;
  #worked = 0;
  #began = 0;
  #cpu = process.cpuUsage();
  #isStopping = false;
  #isReported = false;
  #firstMs: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(config: SubmitConfig, driver: Driver, send: (report: LoadReport) => void) {
    this.#config = config;
    this.#driver = driver;
    this.#send = send;
    this.#payloads = randomPayloads(config.payloadBytes);
  }

  async open(): Promise<void> {
    const { addresses, connections, inFlight, queue } = this.#config;
    for (let i = 0; i < connections; i++) {
      this.#producers.push(await this.#driver.producer(addresses[i % addresses.length]!, queue));
    }
    if (this.#config.sendsFirst) await this.#sendFirst();
    // Slots of different connections alternate, so that calls are spread over the connections even if only few are pending.
    for (let i = 0; i < inFlight; i++) {
      for (const producer of this.#producers) this.#idle.unshift(this.#slot(producer));
    }
  }

  go(): void {
    this.#cpu = process.cpuUsage();
    this.#began = performance.now();
    const { seconds, perSecond } = this.#config;
    if (perSecond !== null) this.#timer = setInterval(() => this.#sendJobs(), TICK_MS);
    if (seconds !== null) setTimeout(() => this.stop(), seconds * 1_000);
    this.#sendJobs();
  }

  worked(jobs: number): void {
    this.#worked = jobs;
    this.#sendJobs();
  }

  stop(): void {
    this.#isStopping = true;
    clearInterval(this.#timer);
    let before = this.#accepted;
    this.#timer = setInterval(() => {
      if (this.#accepted === before)
        throw new Error(`${this.#sent - before} jobs got no reply for ${STUCK_MS / 1_000} s`);
      before = this.#accepted;
    }, STUCK_MS);
    this.#reportWhenDone();
  }

  async close(): Promise<void> {
    await Promise.all(this.#producers.map((one) => one.close()));
  }

  async #sendFirst(): Promise<void> {
    const time = async (producer: Producer): Promise<number> => {
      const began = performance.now();
      await new Promise<void>((resolve) => producer.submit(this.#payloads[0]!, resolve));
      return performance.now() - began;
    };
    const extra: number[] = [];
    for (const producer of this.#producers) extra.push((await time(producer)) - (await time(producer)));
    this.#firstMs = median(extra);
  }

  #slot(producer: Producer): Slot {
    const slot: Slot = {
      producer,
      began: 0,
      accepted: () => {
        this.#waits.push(performance.now() - slot.began);
        this.#accepted += this.#config.batch;
        this.#idle.push(slot);
        if (this.#isStopping) this.#reportWhenDone();
        else if (this.#config.perSecond === null) this.#sendJobs();
      },
    };
    return slot;
  }

  /** Returns the number of jobs that may be sent now. */
  #allowedJobs(): number {
    const { backlog, perSecond } = this.#config;
    if (this.#isStopping) return 0;
    if (perSecond !== null) {
      return Math.floor(((performance.now() - this.#began) / 1_000) * perSecond) - this.#sent;
    }
    return backlog === null ? Number.POSITIVE_INFINITY : backlog - (this.#sent - this.#worked);
  }

  #sendJobs(): void {
    const { batch } = this.#config;
    for (let room = this.#allowedJobs(); room >= batch; room -= batch) {
      const slot = this.#idle.pop();
      if (slot === undefined) return;
      slot.began = performance.now();
      this.#sent += batch;
      const payload = this.#payloads[this.#sent % this.#payloads.length]!;
      if (batch === 1) slot.producer.submit(payload, slot.accepted);
      else slot.producer.submitMany(payload, batch, slot.accepted);
    }
  }

  #reportWhenDone(): void {
    if (this.#isReported || this.#accepted < this.#sent) return;
    this.#isReported = true;
    clearInterval(this.#timer);
    const seconds = (performance.now() - this.#began) / 1_000;
    const { user, system } = process.cpuUsage(this.#cpu);
    const waits = Float64Array.from(this.#waits);
    const result = { jobs: this.#accepted, seconds, cpuUs: user + system, waits, firstMs: this.#firstMs };
    this.#send({ type: 'done', result });
  }
}
