import { setTimeout as sleep } from 'node:timers/promises';
import type { BulkResult, Client } from '../../../src/sdk/client/index.js';
import { NonRetryableError, Worker } from '../../../src/sdk/worker/index.js';
import { type RealCluster, until } from '../../support/real-cluster.js';
import { fillQueue, waiting } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { percentile, sorted, spin } from '../gauge.js';
import { Pace } from '../load.js';

const RETRIED = 'retried';
/** Rate of the other submissions, per second. */
const RATE = 500;
const WAIT_MS = 600_000;
/** The log of the preparation would cause snapshots during the measurement. That of the retry has only 8 bytes for each job. */
const NO_SNAPSHOTS = ['--snapshot-log-bytes', '64GiB'];
const DAY_MS = 86_400_000;

/** Retries `scale` failed jobs while other submissions are timed. Then cancels them, and retries them while the leader is killed. */
export async function bulkRetry({ report, options }: Context): Promise<void> {
  const { scale } = options;
  const cluster = await startCluster({ flags: NO_SNAPSHOTS });
  const client = cluster.client();
  const filter = { function: RETRIED };
  try {
    await client.cluster.changeSettings({ retentionMs: DAY_MS, retainedJobsMax: 2 * scale });
    await fillQueue(cluster, RETRIED, scale);
    await failAll(cluster, client, scale);
    // The nodes hash the pages of the preparation when the log stops growing.
    await cluster.agreedHash();
    const spinBefore = spin();
    const idle = await submissionsDuring(cluster, () => sleep(options.seconds * 1_000));
    const busy = await submissionsDuring(cluster, () => client.retryMany(filter));
    const spinAfter = spin();

    await client.cancelMany(filter);
    const leader = await cluster.leader();
    const atLeader = cluster.client({ first: leader.name, order: 'listed' });
    let killed: Promise<unknown> | undefined;
    const onProgress = ({ changed }: BulkResult): void => {
      if (changed >= scale / 2) killed ??= sleep(1).then(() => leader.end('SIGKILL'));
    };
    await atLeader
      .retryMany({ ...filter, states: ['cancelled'] }, { onProgress })
      .finally(() => atLeader.close());
    await killed;
    leader.start();
    await until(WAIT_MS, async () => (await leader.probe('/readyz')) === 200);
    const { retried } = (await client.queues.get(RETRIED)).totals;
    if (retried !== 2 * scale || (await waiting(cluster, [RETRIED])) !== scale)
      throw new Error(`two retries of ${scale} jobs queued ${retried}`);
    await cluster.agreedHash();
    report.add(
      'W19',
      `bulk retry of ${scale} jobs in ${busy.seconds.toFixed(1)} s: other submissions p99 ${busy.p99.toFixed(1)} ms, ` +
        `without it ${idle.p99.toFixed(1)} ms; with the leader killed, each job was retried once`,
      { p99: busy.p99, idleP99: idle.p99, seconds: busy.seconds },
      { speed: { spinBefore, spinAfter } },
    );
  } finally {
    await client.close();
    await cluster.remove();
  }
}

async function failAll(cluster: RealCluster, client: Client, count: number): Promise<void> {
  let port = 0;
  const worker = new Worker({
    endpoints: cluster.endpoints,
    concurrency: 1_000,
    printFailures: false,
  }).handle(RETRIED, () => {
    throw new NonRetryableError(`connect ECONNREFUSED 10.0.0.1:${port++ % 65_536}`);
  });
  await worker.start();
  try {
    await until(WAIT_MS, async () => (await client.queues.get(RETRIED)).kept.failed === count);
  } finally {
    await worker.stop();
  }
}

/** Returns the 99th percentile of the durations of submissions that are sent during `work`, in milliseconds. */
export async function submissionsDuring(
  cluster: RealCluster,
  work: () => Promise<unknown>,
): Promise<{ p99: number; seconds: number }> {
  const pace = await Pace.start(cluster, { perSecond: RATE, connections: 1 });
  try {
    // The first submissions wait for the connection.
    await sleep(500);
    const from = Date.now();
    await work();
    const seconds = (Date.now() - from) / 1_000;
    const { at, waits } = await pace.stop();
    return { p99: percentile(sorted(waits.filter((_, i) => at[i]! >= from)), 99), seconds };
  } finally {
    pace.kill();
  }
}
