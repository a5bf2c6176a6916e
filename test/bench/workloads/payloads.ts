import { randomFillSync } from 'node:crypto';
import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '../../../src/client/index.js';
import { Worker } from '../../../src/worker/index.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { FUNCTION, serversCpuUs, waiting } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { spin } from '../gauge.js';
import { shareOf } from '../options.js';

const MIB = 1024 * 1024;
const NODES = 3;
const IN_FLIGHT = 4;
/** Size of one write to the file that measures the disk. */
const CHUNK = MIB;
const TIMEOUT_MS = 120_000;
const ECHO = 'echo';

/** Sizes of payloads, each with the number of jobs. */
const SIZES = [
  { mib: 1, count: 64 },
  { mib: 64, count: 4 },
] as const;

/**
 * Measures large payloads relative to the speed of the disk. The figure `in` covers the submission up to its acknowledgement, for
 * which three nodes write the payload. For `through`, a worker also returns the payload as the result and the client reads it, so
 * the bytes are written six times. 100 % is the speed at which one process writes and syncs the same number of bytes sequentially
 * on the same disk, measured right before and after the load.
 */
export async function payloads({ report, options }: Context): Promise<void> {
  const cluster = await startCluster();
  const figures: Record<string, number> = {};
  const texts: string[] = [];
  const spinBefore = spin();
  try {
    // Warm-up: the first payloads would include the compilation of code.
    await through(cluster, MIB, IN_FLIGHT);
    for (const { mib, count: most } of SIZES) {
      const count = Math.max(1, Math.round(most * shareOf(options.scale)));
      const bytes = mib * MIB;
      let cpuMs = 0;
      const [inSeconds, inPercent] = await comparedWithDisk(NODES * bytes * count, async () => {
        const before = serversCpuUs(cluster);
        await into(cluster, bytes, count);
        cpuMs = (serversCpuUs(cluster) - before) / 1_000 / (mib * count);
      });
      const [throughSeconds, throughPercent] = await comparedWithDisk(2 * NODES * bytes * count, () =>
        through(cluster, bytes, count),
      );
      figures[`in${mib}`] = inPercent;
      figures[`through${mib}`] = throughPercent;
      texts.push(
        `${count} × ${mib} MiB: in ${((mib * count) / inSeconds).toFixed(0)} MiB/s (${inPercent.toFixed(0)} % of the disk's speed for 3 copies, ${cpuMs.toFixed(1)} ms of the nodes' CPU per MiB), ` +
          `through ${((mib * count) / throughSeconds).toFixed(0)} MiB/s (${throughPercent.toFixed(0)} % of the disk's speed for 6 copies)`,
      );
    }
    await cluster.agreedHash();
  } finally {
    await cluster.remove();
  }
  report.add('W4', texts.join('; '), figures, { speed: { spinBefore, spinAfter: spin() } });
}

/**
 * Returns the duration of `work` in seconds, and its speed in percent. At 100 %, `work` takes as long as the disk alone needs to
 * write `bytes` bytes.
 */
async function comparedWithDisk(bytes: number, work: () => Promise<void>): Promise<[number, number]> {
  const before = sequential(bytes / 2);
  const began = performance.now();
  await work();
  const seconds = (performance.now() - began) / 1_000;
  return [seconds, ((before + sequential(bytes / 2)) / seconds) * 100];
}

/** Returns the seconds for writing `bytes` bytes to a new file and syncing it once, like `dd bs=1M conv=fdatasync`. */
function sequential(bytes: number): number {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-gauge-'));
  const file = openSync(join(directory, 'file'), 'w');
  try {
    const chunk = randomFillSync(Buffer.alloc(CHUNK));
    const began = performance.now();
    for (let at = 0; at < bytes; at += CHUNK) writeSync(file, chunk, 0, CHUNK, at);
    fdatasyncSync(file);
    return (performance.now() - began) / 1_000;
  } finally {
    closeSync(file);
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Calls `task` `count` times, with up to `IN_FLIGHT` calls at a time. */
async function inParallel(count: number, task: (i: number) => Promise<void>): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < count) await task(next++);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, loop));
}

async function into(cluster: RealCluster, bytes: number, count: number): Promise<void> {
  const payload = randomFillSync(Buffer.alloc(bytes));
  const client = new Client({ endpoints: cluster.endpoints, timeoutMs: TIMEOUT_MS });
  try {
    const before = await waiting(cluster);
    await inParallel(count, async () => {
      await client.submit(FUNCTION, payload);
    });
    const found = (await waiting(cluster)) - before;
    if (found !== count) throw new Error(`${count} jobs were accepted, but ${found} are waiting`);
    await client.queues.purge(FUNCTION);
  } finally {
    await client.close();
  }
}

async function through(cluster: RealCluster, bytes: number, count: number): Promise<void> {
  const payload = randomFillSync(Buffer.alloc(bytes));
  const client = new Client({ endpoints: cluster.endpoints, timeoutMs: TIMEOUT_MS });
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: IN_FLIGHT });
  worker.handle(ECHO, (job) => job.payload);
  await worker.start();
  try {
    await inParallel(count, async () => {
      const run = client.run(ECHO, payload, { resultRetentionMs: TIMEOUT_MS });
      const back = await (await run.result).bytes();
      if (!payload.equals(back))
        throw new Error(
          `the result differs from the payload: ${bytes} bytes sent, ${back.length} bytes returned`,
        );
      await client.delete(run.jobId);
    });
  } finally {
    await worker.stop();
    await client.close();
  }
}
