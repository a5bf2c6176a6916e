/** Work for the rules by which failed jobs are kept, evicted and retried in bulk. Each step ends with a recorded hash. */
import { statfsSync } from 'node:fs';
import { LeaseJobsRequest, WorkerServiceService } from '../../../proto/gen/gearmesh/v1/worker.js';
import { FETCH_MS } from '../../../src/cluster/state/jobs/first-ended.js';
import type { JobOptions } from '../../../src/sdk/client/index.js';
import { RawGearman } from '../../support/gearman.js';
import { rawCall } from '../../support/raw.js';
import { type RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { type Administrator, DAY_MS } from '../../support/releases/features.js';
import { administrator } from '../../support/releases/recorded.js';
import { attemptAt } from '../../support/releases/repairs.js';
import { sleep } from './hash-log.js';

type Hashed = () => Promise<void>;

const MiB = 2 ** 20;
/** Less than the threshold for snapshots of the recorded nodes, so that a disk with this much room counts as tight. */
const TIGHT_BYTES = 32 * 2 ** 30;

async function failed(admin: Administrator, fn: string, payload = '', options?: JobOptions): Promise<string> {
  const { jobId } = await admin.client.submit(fn, payload, options);
  await (await attemptAt(admin, fn)).fail();
  return jobId;
}

/** Fails jobs with a retention for results, and drops a queue with an unacknowledged failure. */
export async function useRetentions(admin: Administrator, hashed: Hashed): Promise<void> {
  for (const resultRetentionMs of [0, 300, DAY_MS]) await failed(admin, 'brief', '', { resultRetentionMs });
  await admin.client.queues.setDefaults('brief', { retentionMs: 0, failedRetentionMs: 0 });
  await failed(admin, 'brief');
  await hashed();
  await failed(admin, 'dropped-failure');
  await admin.client.queues.drop('dropped-failure');
  await hashed();
}

/** Fails a job of the Gearman port, and lets the leases of another job end until it gets a backoff. */
export async function useBackoffs(cluster: RealCluster, hashed: Hashed): Promise<void> {
  const admin = administrator(cluster, 'default');
  const { client, endpoint } = admin;
  const before = await client.cluster.getSettings();
  await client.cluster.changeSettings({ initialBackoffMs: 3_600_000, maxBackoffMs: 3_600_000 });
  const gearman = await RawGearman.open(cluster.nodes[0]!.gearman);
  await gearman.send('SUBMIT_JOB_BG', 'tight', '', '').expect('JOB_CREATED');
  gearman.end();
  await (await attemptAt(admin, 'tight')).fail({ retryable: true });
  await hashed();

  const { jobId } = await client.submit('lost', '', { retry: { maxAttempts: 20 } });
  const brief = { seconds: 1 };
  const poll = LeaseJobsRequest.fromPartial({
    workerName: 'vanishing',
    functions: ['lost'],
    maxJobs: 1,
    wait: brief,
    leaseDuration: brief,
  });
  await until(WAIT_MS, async () => {
    await rawCall(endpoint, WorkerServiceService.leaseJobs, poll, WAIT_MS);
    return (await client.get(jobId)).state === 'scheduled';
  });
  await hashed();
  await client.cluster.changeSettings(before);
  await client.close();
}

/** Retries in bulk jobs that were overtaken, cancelled, expired, or at most once. */
export async function useBulkRetries(admin: Administrator, hashed: Hashed): Promise<void> {
  const { client } = admin;
  const fn = 'retried-in-bulk';
  await client.queues.limit(fn, { ordered: true });
  for (const payload of ['overtaken', 'newer']) await failed(admin, fn, payload, { key: 'k' });
  for (const payload of ['overtaken', 'newer'])
    await failed(admin, fn, payload, { debounce: { key: 'd', ms: 1 } });
  await failed(admin, fn, 'once', { retry: { atMostOnce: true } });
  await client.cancel((await client.submit(fn, 'cancelled')).jobId);
  const { jobId } = await client.submit(fn, 'expired', { startDeadline: new Date(Date.now() + 500) });
  await until(WAIT_MS, async () => (await client.get(jobId)).state === 'expired');
  await client.retryMany({ function: fn });
  await hashed();
}

/** Exceeds the limit on the number of ended jobs, first with acknowledged failures and results, then with unacknowledged failures. */
export async function evictByCount(admin: Administrator, hashed: Hashed): Promise<void> {
  const { client } = admin;
  const before = await client.cluster.getSettings();
  await client.cluster.changeSettings({ retainedJobsMax: 0 });
  await hashed();
  await client.cluster.changeSettings({ retainedJobsMax: 10, jobsPerFunctionMax: 12 });
  for (let i = 0; i < 8; i++) await failed(admin, 'outage');
  for (let i = 0; i < 4; i++) {
    await client.acknowledge(await failed(admin, 'seen'));
    await client.submit('results');
    await (await attemptAt(admin, 'results')).complete();
  }
  await hashed();
  for (let i = 0; i < 8; i++) await failed(admin, 'outage');
  await hashed();
  await client.cluster.changeSettings(before);
}

/** Exceeds the limit on the bytes of ended jobs. The files of unacknowledged failures give way to a new file, and then to a tight disk. */
export async function evictBySize(cluster: RealCluster, admin: Administrator, hashed: Hashed): Promise<void> {
  const { client } = admin;
  const before = await client.cluster.getSettings();
  const kept = { retentionMs: DAY_MS, failedRetentionMs: DAY_MS };
  await client.cluster.changeSettings({ ...kept, retainedBytesMax: 8_000 });
  const count = async (fn: string) => (await client.queues.get(fn)).kept.failed;
  for (let i = 0; i < 6; i++) {
    await failed(admin, 'files', `${i}`.repeat(MiB / 4));
    await failed(admin, 'bodies', 'b'.repeat(1_900));
    await client.acknowledge(await failed(admin, 'seen', 's'.repeat(1_900)));
  }
  await hashed();
  await sleep(FETCH_MS);
  await until(WAIT_MS, async () => (await count('bodies')) < 6);
  await hashed();

  await client.cluster.changeSettings({ blobsTotalBytesMax: 1_700_000 });
  await client.submit('new-file', 'n'.repeat(MiB / 4));
  await until(WAIT_MS, async () => (await count('files')) < 6);
  await hashed();

  await client.cluster.changeSettings({ blobsTotalBytesMax: before.blobsTotalBytesMax });
  await failed(admin, 'files', 'd'.repeat(MiB / 4));
  await hashed();
  const node = cluster.node('n2');
  const { bavail, bsize } = statfsSync(node.directory);
  await node.end('SIGTERM');
  node.flags = [...node.flags, `--disk-reserve-bytes=${Math.max(0, bavail * bsize - TIGHT_BYTES)}`];
  node.start();
  await node.ready();
  await client.cluster.transferLeadership(node.name);
  await until(WAIT_MS, async () => (await count('files')) === 0);
  await hashed();
  await client.cluster.changeSettings(before);
}
