import { afterEach, describe, expect, it } from 'vitest';
import { expectAllDone, startWorker } from '../support/jobs.js';
import { expectExplainedFailures, Load } from '../support/load.js';
import { RealCluster } from '../support/real-cluster.js';
import { byTier } from '../support/tier.js';

/**
 * Goal: a single node also keeps every acknowledged submission on disk (docs/using/guarantees.md, promise 1). It is its own
 * majority, and still has all acknowledged jobs after SIGKILL.
 */
const KILLS = byTier(3, 15);

describe('a cluster of one node', () => {
  let cluster: RealCluster;
  afterEach(async () => {
    await cluster.remove();
  });

  it('keeps every acknowledged job when it is killed under load', async () => {
    // Snapshots are taken often, so that a restart has to read both a snapshot and the log after it.
    cluster = await RealCluster.start({ nodes: 1, flags: ['--snapshot-log-bytes', String(2 ** 20)] });
    const [node] = cluster.nodes;
    const clients = [cluster.client(), cluster.client()];
    const load = new Load(clients, 'reverse', 32);
    for (let time = 0; time < KILLS; time++) {
      await load.more(2_000);
      const term = (await cluster.info()).term;
      expect(await node!.end('SIGKILL')).toBeNull();
      node!.start();
      await node!.ready();
      expect((await cluster.info()).term).toBeGreaterThan(term);
    }
    await load.more(100);
    await load.stop();
    for (const client of clients) await client.close();
    await expectExplainedFailures(cluster, load);
    const worker = await startWorker(cluster, 'reverse');
    await expectAllDone(cluster, load.acknowledged);
    await worker.stop();
    await cluster.agreedHash();
  });
});
