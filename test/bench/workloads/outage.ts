import { Worker } from '../../../src/sdk/worker/index.js';
import { until } from '../../support/real-cluster.js';
import { fillQueue } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { peakBytes } from '../gauge.js';

const MAIL = 'mail';
const MIB = 1024 * 1024;
const ATTEMPTS = 2;
const WAIT_MS = 3_600_000;
const FRAMES = Array.from(
  { length: 20 },
  (_, i) => `    at step${i} (/srv/shop/node_modules/mailer/lib/transport.js:${i}:1)`,
);

/** Lets `scale` jobs fail for good with the same stack on a node of 512 MiB. Then kills the node, and retries them (W20). */
export async function outage({ report, options }: Context): Promise<void> {
  const { scale } = options;
  const cluster = await startCluster({ nodes: 1, flags: ['--memory-limit-bytes', '512MiB'] });
  const node = cluster.node('n1');
  const client = cluster.client();
  const error = new Error('connect ECONNREFUSED 10.0.0.1:25');
  error.stack = [String(error), ...FRAMES].join('\n');
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 1_000 }).handle(MAIL, () => {
    throw error;
  });
  worker.on('job', () => {});
  const failed = async (): Promise<number> => (await client.failures()).groups[0]?.unacknowledged ?? 0;
  try {
    await client.cluster.changeSettings({ retainedJobsMax: 2 * scale });
    await client.queues.setDefaults(MAIL, { maxAttempts: ATTEMPTS });
    await fillQueue(cluster, MAIL, scale);
    const began = performance.now();
    await worker.start();
    await until(WAIT_MS, async () => (await failed()) === scale).finally(() => worker.stop());
    const seconds = (performance.now() - began) / 1_000;
    const failedMiB = peakBytes(node.pid) / MIB;

    await node.end('SIGKILL');
    const killed = performance.now();
    node.start();
    await until(WAIT_MS, async () => (await node.probe('/readyz')) === 200);
    const restartSeconds = (performance.now() - killed) / 1_000;
    const [group] = (await client.failures()).groups;
    const example = await client.get(group!.exampleJobId, { view: 'full' });
    const { changed } = await client.retryMany({ function: MAIL, errorSignature: group!.errorSignature });
    if (changed !== scale || !example.error?.stack.includes(FRAMES.at(-1)!))
      throw new Error(
        `${changed} of ${scale} jobs were retried, and one had the stack ${example.error?.stack}`,
      );
    const retriedMiB = peakBytes(node.pid) / MIB;
    report.add(
      'W20',
      `${scale} jobs failed ${ATTEMPTS} times with a stack of ${example.error.stack.length} bytes in ${seconds.toFixed(0)} s: ` +
        `at most ${failedMiB.toFixed(0)} MiB resident; ready ${restartSeconds.toFixed(0)} s after a kill, ` +
        `and at most ${retriedMiB.toFixed(0)} MiB until all were retried`,
      { peakMiB: Math.max(failedMiB, retriedMiB), seconds, restartSeconds },
    );
  } finally {
    await client.close();
    await cluster.remove();
  }
}
