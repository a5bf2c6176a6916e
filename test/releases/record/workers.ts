import {
  type JobContext,
  NonRetryableError,
  RetryAfter,
  Snooze,
  Worker,
} from '../../../src/sdk/worker/index.js';
import { ResettableProxy } from '../../chaos/load/resettable-proxy.js';
import type { SeededRandom } from '../../simulator/random.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { sleep } from './hash-log.js';
import { FUNCTIONS } from './random-work.js';

/**
 * Time without connections. It is between the shortest and the longest grace period of sessions, so that some sessions end and
 * others are resumed.
 */
const DISCONNECTED_MS = 1_000;

/** A worker that reports random outcomes. It connects through proxies, so that its connections can be cut. */
export class RandomWorker {
  readonly #random: SeededRandom;
  readonly #proxies: readonly ResettableProxy[];
  readonly #worker: Worker;

  private constructor(name: string, proxies: readonly ResettableProxy[], random: SeededRandom) {
    this.#random = random;
    this.#proxies = proxies;
    this.#worker = new Worker({
      endpoints: proxies.map((proxy) => proxy.address),
      concurrency: 4,
      name,
      printFailures: false,
    });
    for (const fn of FUNCTIONS) this.#worker.handle(fn, (_job, ctx) => this.#work(ctx));
  }

  static async start(name: string, cluster: RealCluster, random: SeededRandom): Promise<RandomWorker> {
    const proxies = await Promise.all(cluster.nodes.map((node) => ResettableProxy.open(node.grpc)));
    const worker = new RandomWorker(name, proxies, random);
    await worker.#worker.start();
    return worker;
  }

  async #work(ctx: JobContext): Promise<string> {
    // Of 100 attempts, 30 report progress, and 5 of those are slow. Another 30 fail: 10 with the normal backoff, 10 with their
    // own retry delay, and 10 without a retry. Of the others, 5 snooze. Some store a log or a checkpoint.
    const dice = this.#random.below(100);
    await sleep(this.#random.below(dice < 5 ? 3_000 : 30));
    if (dice < 30) ctx.progress(dice, 100);
    if (dice % 7 === 0) ctx.log('dice', dice);
    if (dice % 11 === 0) await ctx.checkpoint(dice).catch(() => {});
    if (dice >= 90) throw new NonRetryableError('for good');
    if (dice >= 80) throw new RetryAfter(this.#random.below(300), 'later', { pauseKey: dice >= 85 });
    if (dice >= 70) throw new Error('by chance');
    if (dice >= 65) throw new Snooze(1 + this.#random.below(300), { pauseKey: dice >= 68 });
    return `result ${dice}`;
  }

  /** Cuts all connections and lets the worker return after a second. */
  async cut(): Promise<void> {
    for (const proxy of this.#proxies) proxy.setLocked(true);
    for (const proxy of this.#proxies) proxy.resetConnections();
    await sleep(DISCONNECTED_MS);
    for (const proxy of this.#proxies) proxy.setLocked(false);
  }

  /** Stops the worker. `abruptly`: closes all connections first, so that the worker cannot end its session. */
  async stop(abruptly: boolean): Promise<void> {
    if (abruptly) for (const proxy of this.#proxies) proxy.close();
    await this.#worker.stop({ timeoutMs: abruptly ? 0 : 2_000 });
    for (const proxy of this.#proxies) proxy.close();
  }
}
