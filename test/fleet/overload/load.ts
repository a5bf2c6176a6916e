import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { go } from '../../support/go.js';
import { CpuQuota } from '../../support/quota.js';
import { until, WAIT_MS } from '../../support/real-cluster.js';
import { ROOT } from '../../support/root.js';
import type { Addresses } from '../processes.js';
import type { Shape } from './plan.js';
import { Speedometer } from './speed.js';

export const NO_COUNTS = {
  /** Submissions that have begun, those that were confirmed, and the attempts that failed. */
  offered: 0,
  accepted: 0,
  failed: 0,
  /** Jobs that have completed, and starts of jobs that had started before. */
  done: 0,
  repeated: 0,
  /** Starts and aborts of the jobs that never end. */
  long: 0,
  aborted: 0,
  /** Errors after which a client would drop a valid request. */
  tooLarge: 0,
  bystanderServed: 0,
  bystanderFailed: 0,
};
export type Counts = typeof NO_COUNTS;

/** The counts of a period. `waiting`: submissions without an answer at its end. */
export interface Span extends Counts {
  readonly seconds: number;
  readonly waiting: number;
  /** The speed of the cores, as a multiple of that during the measurement of the capacity. */
  readonly speed: number;
}

export function spanOf(before: Counts, after: Counts, seconds: number, speed = 1): Span {
  const changes = Object.entries(after).map(([name, count]) => [name, count - before[name as keyof Counts]]);
  return { ...Object.fromEntries(changes), seconds, speed, waiting: after.offered - after.accepted };
}

export interface Target {
  readonly nodes: readonly Partial<Addresses>[];
  readonly ca?: string;
  readonly token?: string;
  readonly bystanderToken?: string;
  readonly longJobs?: number;
  /** The command of the workers in Java. */
  readonly java?: readonly string[];
}

/** The rate with which the program keeps its workers busy, and no more. */
export const CLOSED = -1;
/**
 * The clients keep at most the work of this time waiting, as guarantee 14 requires, and skip further jobs. With 35 % of its capacity to
 * spare, even a perfect server needs nearly three times as long to catch up.
 */
export const WAITING_SECONDS = 5;

export async function buildProgram(output: string): Promise<void> {
  const folder = join(ROOT, 'test/fleet/overload/program');
  await go(folder, ['build', '-o', output, '.'], { GOFLAGS: '-trimpath -buildvcs=false' });
}

/** The process of all clients and workers. */
export class Load {
  counts: Counts = NO_COUNTS;
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  readonly #weight = new CpuQuota();
  readonly #onSecond: (span: Span) => void;
  readonly #waitingMax: number;
  readonly #speedometer = new Speedometer();
  /** Jobs per second, and the reading of the speedometer at which they completed. Null until they are measured. */
  #capacity: { readonly rate: number; readonly reading: number } | null = null;
  /** `Span.speed` of the latest second. */
  #speed = 1;

  constructor(program: string, shape: Shape, target: Target, onSecond: (span: Span) => void = () => {}) {
    const isStream = shape.edge === 'sdk' || shape.edge === 'rabbitmq';
    // With fewer slots, the delay of a commit would limit the capacity, and not the CPU time.
    const config = JSON.stringify({ ...shape, ...target, slots: isStream ? 1_536 : 256 });
    this.#waitingMax = shape.waitingMax;
    const [first, ...rest] = [...this.#weight.prefix, program, config];
    this.#child = spawn(first!, rest, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#closed = once(this.#child, 'close');
    this.#onSecond = onSecond;
    createInterface(this.#child.stdout!).on('line', (line) => {
      this.counts = { ...NO_COUNTS, ...JSON.parse(line) };
    });
  }

  /**
   * Offers jobs at this rate from now on, and resolves after `seconds`. The rate follows the speed of the cores, so that it stays the same
   * share of the capacity.
   */
  offer(rate: number, seconds: number): Promise<Span> {
    return this.#measure(async () => {
      for (let i = 0; i < seconds; i++) {
        const capacity = (this.#capacity?.rate ?? Infinity) * this.#speed;
        const waitingMax = Math.min(this.#waitingMax, Math.round(WAITING_SECONDS * capacity));
        this.#child.stdin!.write(`${Math.round(rate * this.#speed)} ${waitingMax}\n`);
        const second = await this.#measure(() => sleep(1_000));
        this.#speed = second.speed;
        this.#onSecond(second);
      }
    });
  }

  /** Returns the jobs per second that complete with `cores` for each server. The first load warms the servers up. */
  async capacity(quotas: readonly CpuQuota[], cores: number): Promise<number> {
    for (const quota of quotas) quota.limit(0.5);
    await until(WAIT_MS, async () => (await this.offer(CLOSED, 1)).done > 0);
    await this.offer(CLOSED, 7);
    for (const quota of quotas) quota.limit(cores);
    await this.offer(CLOSED, 2);
    const read = this.#speedometer.start();
    // Shorter periods differ by a quarter, with the number of collections and compilations in them.
    const { done, seconds } = await this.offer(CLOSED, 12);
    this.#capacity = { rate: done / seconds, reading: read() };
    return this.#capacity.rate;
  }

  async kill(): Promise<void> {
    this.#speedometer.stop();
    this.#child.kill('SIGKILL');
    await this.#closed;
    // The workers in Java end a moment later.
    await until(WAIT_MS, () => this.#weight.isEmpty);
    this.#weight.remove();
  }

  async #measure(wait: () => Promise<unknown>): Promise<Span> {
    const [before, fromMs, read] = [this.counts, performance.now(), this.#speedometer.start()];
    await wait();
    if (this.#child.exitCode !== null) throw new Error(`the load has ended with ${this.#child.exitCode}`);
    const speed = this.#capacity === null ? 1 : read() / this.#capacity.reading;
    return spanOf(before, this.counts, (performance.now() - fromMs) / 1_000, speed);
  }
}
