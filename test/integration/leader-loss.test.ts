import { expect, it, onTestFinished } from 'vitest';
import { expectAllDone, startWorker } from '../support/jobs.js';
import { expectExplainedFailures, Load } from '../support/load.js';
import { RealCluster } from '../support/real-cluster.js';

/** Goal: a cluster of three real nodes survives the loss of its leader. test/fault/kill-leader.test.ts repeats that for each node. */
it('a cluster that loses its leader accepts further jobs, completes all, and takes the node back', async () => {
  const cluster = await RealCluster.start();
  onTestFinished(() => cluster.remove());
  const client = cluster.client();
  const worker = await startWorker(cluster, 'reverse');
  const load = new Load([client], 'reverse', 4);
  await load.reached(200);

  const leader = await cluster.leader();
  await leader.end('SIGKILL');
  await load.more(200);
  await load.stop();
  await client.close();
  expect((await cluster.leader()).name).not.toBe(leader.name);

  leader.start();
  await cluster.ready();
  await expectExplainedFailures(cluster, load);
  await expectAllDone(cluster, load.acknowledged);
  await worker.stop();
  await cluster.agreedHash();
});
