import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/sdk/client/index.js';
import { FUNCTION } from '../bench-cluster.js';
import type { Context } from '../context.js';
import { kernelCounters, perJob } from '../counts.js';
import { peakBytes, percentile, sorted } from '../gauge.js';
import { Workers } from '../load.js';
import { shareOf } from '../options.js';
import { randomPayloads } from '../peers/shape.js';
import { type Checkout, checkouts, countedCluster } from './checkouts.js';

const MIB = 1024 * 1024;
const PAYLOAD_BYTES = 2_048;
/** Number of jobs as a share of `--scale`. By default they take more than three times `MEMORY_MIB`. */
const JOBS_SHARE = 0.15;
const MEMORY_MIB = 96;
const DUE_PER_MS = 2.5;
const BATCH = 250;
/** Further jobs that never become due, as a share of the jobs. They come first, and show how long the others will take to submit. */
const TRIAL_SHARE = 0.25;
const DAY_MS = 86_400_000;
/** Time between two of the other submissions. */
const OTHER_MS = 10;

/** Measures other submissions to one node while jobs on disk become due, in the order of submission and in random order (W33). */
export async function dueFromDisk(context: Context): Promise<void> {
  const { options, report } = context;
  for (let run = 1; run <= options.runs; run++) {
    for (const checkout of checkouts(options)) {
      const ordered = await measure(context, checkout, run, false);
      const ratio = (await measure(context, checkout, run, true)) / ordered;
      const text = `p99 of other submissions in random order: ${ratio.toFixed(2)} × that in order`;
      report.add('W33', text, { ratio }, { run, side: checkout.side });
    }
  }
}

/** Returns the 99th percentile of the other submissions, in milliseconds. */
async function measure(
  { options, report }: Context,
  checkout: Checkout,
  run: number,
  isRandom: boolean,
): Promise<number> {
  const jobs = Math.ceil(options.scale * JOBS_SHARE);
  const flags = ['--jobs-memory-bytes', `${Math.ceil(MEMORY_MIB * shareOf(options.scale))}MiB`];
  const { cluster, counters } = await countedCluster(checkout, { nodes: 1, flags });
  const { pid } = cluster.nodes[0]!;
  const client = cluster.client();
  const workers = Workers.of(cluster);
  try {
    await workers.open({ sessions: 1, credits: 64 });
    const began = Date.now();
    await submit(client, jobs * TRIAL_SHARE, () => began + DAY_MS);
    const first = Date.now() + (Date.now() - began) / TRIAL_SHARE + 1_000;
    await submit(client, jobs, (i) => first + (isRandom ? Math.random() * jobs : i) / DUE_PER_MS);
    await sleep(Math.max(0, first - Date.now()));
    const before = { ...(await counters()), ...kernelCounters([pid]) };
    const [workedBefore, workersUs] = [await workers.worked(), workers.cpuUs];
    const waits = await otherWaits(client, Math.min(jobs / DUE_PER_MS, options.seconds * 2_000));
    const worked = await workers.worked();
    const due = Math.min(jobs, Math.round((Date.now() - first) * DUE_PER_MS));
    const after = { ...kernelCounters([pid]), ...(await counters()) };
    const { figures, text } = perJob(before, after, worked - workedBefore, PAYLOAD_BYTES);
    const clientUs = (workers.cpuUs - workersUs) / (worked - workedBefore);
    const [p50, p99, peakMiB] = [percentile(waits, 50), percentile(waits, 99), peakBytes(pid) / MIB];
    report.add(
      isRandom ? 'W33r' : 'W33o',
      `${jobs} jobs in ${isRandom ? 'random order' : 'order'}, about ${due} due, ${worked} started; ` +
        `other submissions p50 ${p50.toFixed(1)}, p99 ${p99.toFixed(1)} ms; peak memory ${peakMiB.toFixed(0)} MiB; ` +
        `CPU per job: server ${figures.serversUs!.toFixed(0)} µs, worker ${clientUs.toFixed(0)} µs; ${text}`,
      { ...figures, clientUs, p50, p99, peakMiB, due, worked },
      { run, side: checkout.side },
    );
    return p99;
  } finally {
    workers.kill();
    await client.close();
    await cluster.remove();
  }
}

async function submit(client: Client, jobs: number, dueWall: (i: number) => number): Promise<void> {
  const payloads = randomPayloads(PAYLOAD_BYTES);
  for (let from = 0; from < jobs; from += BATCH) {
    const batch = Array.from({ length: Math.min(BATCH, Math.ceil(jobs - from)) }, (_, i) => ({
      function: FUNCTION,
      payload: payloads[(from + i) % payloads.length]!,
      runAt: new Date(dueWall(from + i)),
    }));
    await client.submitMany(batch);
  }
}

/** Submits at a constant rate, however long the replies take. Returns their times in ascending order. */
export async function otherWaits(client: Client, ms: number): Promise<number[]> {
  const waits: Promise<number>[] = [];
  for (const end = performance.now() + ms; performance.now() < end; await sleep(OTHER_MS)) {
    const began = performance.now();
    waits.push(client.submit('other', 'x').then(() => performance.now() - began));
  }
  return sorted(await Promise.all(waits));
}
