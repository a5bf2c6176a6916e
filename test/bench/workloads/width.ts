import type { Client } from '../../../src/sdk/client/index.js';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { type RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { fillQueue, purge, queuesOf, serversCpuUs } from '../bench-cluster.js';
import { profileFlags, startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { treeCpuUs } from '../gauge.js';
import { type Cost, HEADING, lineOf, type Measured, ranked } from '../width/costs.js';
import { type Driver, obstacleOf, startDriver } from '../width/drivers.js';
import { FEATURES, type Feature, LARGE, SHARES, type Via } from '../width/features.js';

/** A scene is repeated until it has used this much CPU time, because Linux counts that time in ticks of 10 ms. */
const MEASURE_US = 300_000;
/** CPU time for which plain jobs run before a driver is measured. The job to which all rows are related is measured for as long. */
const WARM_US = 3_000_000;

/** One driver at a cluster. */
class Stage {
  readonly #cluster: RealCluster;
  readonly #client: Client;
  readonly #via: Via;
  readonly #driver: Driver;

  constructor(cluster: RealCluster, client: Client, via: Via, driver: Driver) {
    this.#cluster = cluster;
    this.#client = client;
    this.#via = via;
    this.#driver = driver;
  }

  /** Warms the feature up with a tenth of its large input, and then measures both sizes. */
  async row(feature: string): Promise<Measured> {
    const { unit, size } = FEATURES[feature]!;
    const units = Math.ceil(size * SHARES[this.#via]);
    await this.cost(feature, 10 * units);
    const small = await this.cost(feature, units);
    const large = await this.cost(feature, LARGE * units);
    return { via: this.#via, feature, unit, units: LARGE * units, small, large };
  }

  /** Repeats a scene until it has used `leastUs` of CPU time. Rejects unless the cluster shows its work. */
  async cost(feature: string, units: number, leastUs = MEASURE_US): Promise<Cost> {
    const { raises, isOneJob, needsJobs, shows } = FEATURES[feature]!;
    const fn = `${this.#via}-${feature}`;
    const before = await this.#counts(fn);
    let [scenes, nodesUs, clientUs] = [0, 0, 0];
    while (nodesUs + clientUs < leastUs) {
      if (needsJobs && (scenes === 0 || raises)) await fillQueue(this.#cluster, fn, units);
      const [nodes, client] = [serversCpuUs(this.#cluster), treeCpuUs(this.#driver.pid)];
      await this.#driver.play(feature, units);
      nodesUs += serversCpuUs(this.#cluster) - nodes;
      clientUs += treeCpuUs(this.#driver.pid) - client;
      scenes++;
    }
    if (raises) {
      const expected = scenes * (isOneJob ? 1 : units);
      let found = 0;
      // The last outcomes may still be on their way.
      await until(WAIT_MS, async () => {
        found = (await this.#counts(fn))[raises] - before[raises];
        return found >= expected;
      }).catch(() => {});
      if (found !== expected) throw new Error(`expected ${expected} ${raises} jobs, but found ${found}`);
    }
    if (shows) await this.#checkNewest(fn, shows);
    await purge(this.#cluster, [fn]);
    return { nodesUs: nodesUs / scenes / units, clientUs: clientUs / scenes / units };
  }

  async #counts(fn: string): Promise<Record<'succeeded' | 'cancelled' | 'waiting', number>> {
    const [queue] = await queuesOf(this.#client, [fn]);
    if (queue === undefined) return { succeeded: 0, cancelled: 0, waiting: 0 };
    return { ...queue.totals, waiting: queue.waiting.normal };
  }

  async #checkNewest(fn: string, shows: NonNullable<Feature['shows']>): Promise<void> {
    for await (const job of this.#client.list({
      function: fn,
      order: 'newest-first',
      view: 'full',
      pageSize: 1,
    })) {
      if (shows(job)) return;
      throw new Error(`the newest job does not show the feature: ${JSON.stringify(job)}`);
    }
    throw new Error('the cluster has kept no job');
  }
}

/** Measures the CPU time of each feature through each interface, relative to a plain job in TypeScript (W48). */
export async function width({ report, options }: Context): Promise<void> {
  const nodeFlags = [...ENGINE_FLAGS, ...profileFlags(options.profile)];
  const cluster = await startCluster({ nodes: options.width.nodes, nodeFlags });
  const client = cluster.client({ order: 'leader' });
  const rows: Measured[] = [];
  const failed: string[] = [];
  const withStage = async <T>(
    via: Via,
    use: (stage: Stage, offered: readonly string[]) => Promise<T>,
  ): Promise<T> => {
    const driver = await startDriver(via, await cluster.leader(), cluster.directory);
    return use(new Stage(cluster, client, via, driver), driver.features).finally(driver.stop);
  };
  try {
    const plain = await withStage('typescript', async (stage) => {
      const units = LARGE * FEATURES.plain!.size;
      await stage.cost('plain', units, WARM_US);
      return stage.cost('plain', units, WARM_US);
    });
    for (const via of options.width.interfaces) {
      const obstacle = obstacleOf(via);
      if (obstacle !== null) {
        report.add('W48', `${via}: skipped: ${obstacle}`, {});
        continue;
      }
      let current = 'start';
      await withStage(via, async (stage, offered) => {
        const features = options.width.features.filter((name) => offered.includes(name));
        if (features.length > 0 && offered.includes('plain'))
          await stage.cost('plain', 10 * FEATURES.plain!.size, WARM_US);
        for (current of features) {
          process.stderr.write(`W48 measures ${via} ${current}\n`);
          rows.push(await stage.row(current));
        }
      }).catch((error: Error) => failed.push(`${via} ${current}: ${error.message}`));
    }
    const base = `${plain.nodesUs.toFixed(0)} + ${plain.clientUs.toFixed(0)} µs`;
    report.add('W48', `multiples of a plain job in TypeScript, ${base}; nodes: ${options.width.nodes}`, {
      ...plain,
    });
    report.add('W48', HEADING, {});
    for (const row of ranked(rows, plain)) {
      const { multiple, smallMultiple, large, via, feature } = row;
      report.add('W48', lineOf(row), { multiple, smallMultiple, ...large }, { label: `${via} ${feature}` });
    }
  } finally {
    await client.close();
    if (options.profile !== undefined) await Promise.all(cluster.nodes.map((node) => node.end('SIGTERM')));
    await cluster.remove();
  }
  if (failed.length > 0) throw new Error(failed.join('\n'));
}
