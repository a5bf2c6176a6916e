import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CliProcess } from '../../support/cli.js';
import { fillQueue } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { quiet } from '../gauge.js';
import { submissionsDuring } from './bulk.js';

const PEAK_MEMORY = new URL('../children/peak-memory.js', import.meta.url).href;

/** Runs `gearmesh backup …` to its end. */
async function measured(
  args: readonly string[],
): Promise<{ seconds: number; peakMiB: number; jobs: number; bytes: number }> {
  const began = performance.now();
  const environment = { NODE_OPTIONS: `--import=${PEAK_MEMORY}` };
  const { code, stdout, stderr } = await new CliProcess(['backup', ...args, '--json'], { environment }).ended;
  if (code !== 0) throw new Error(`gearmesh backup ${args[0]} failed: ${stderr}`);
  const peakMiB = Number(/^peak (\d+) KiB$/m.exec(stderr)![1]) / 1024;
  return { ...JSON.parse(stdout), seconds: (performance.now() - began) / 1_000, peakMiB };
}

/** Writes an encrypted base of `scale` waiting jobs and follows the log, while other submissions are timed. Then restores (W24). */
export async function backupAndRestore({ report, options }: Context): Promise<void> {
  const { scale } = options;
  const cluster = await startCluster({ flags: ['--limits-jobs-max', String(2 * scale + 1_000_000)] });
  const [store, keyFile, dataDir] = ['store', 'key', 'restored'].map((name) => join(cluster.directory, name));
  const source = ['--to', store!, '--key-file', keyFile!, '--endpoint', cluster.endpoints.join(',')];
  const pause = (): Promise<void> => sleep(options.seconds * 1_000);
  let follow: CliProcess | undefined;
  try {
    writeFileSync(keyFile!, randomBytes(32).toString('hex'));
    await fillQueue(cluster, 'deep', scale);
    await quiet(cluster.nodes.map(({ pid }) => pid));
    const before = await submissionsDuring(cluster, pause);
    let created!: Awaited<ReturnType<typeof measured>>;
    const busy = await submissionsDuring(cluster, async () => {
      created = await measured(['create', ...source]);
    });
    follow = new CliProcess(['backup', 'follow', ...source]);
    await follow.printed('following');
    const following = await submissionsDuring(cluster, pause);
    await follow.stop();
    // The snapshots and collections after the preparation can slow down the first measurement, which would flatter the backup.
    const after = await submissionsDuring(cluster, () => sleep(busy.seconds * 1_000));
    const idle = before.p99 < after.p99 ? before : after;
    for (const node of cluster.nodes) await node.end('SIGKILL');
    const restored = await measured([
      'restore',
      store!,
      '--key-file',
      keyFile!,
      '--data-dir',
      dataDir!,
      '--id',
      'n1',
    ]);
    if (restored.jobs < scale) throw new Error(`${restored.jobs} of ${scale} jobs were restored`);
    const cost = ({ seconds, peakMiB }: typeof created): string =>
      `${seconds.toFixed(1)} s with at most ${peakMiB.toFixed(0)} MiB`;
    report.add(
      'W24',
      `${scale} waiting jobs: base of ${(created.bytes / 2 ** 20).toFixed(1)} MiB in ${cost(created)}, restore in ${cost(restored)}; ` +
        `other submissions p99 ${busy.p99.toFixed(1)} ms during create, ${following.p99.toFixed(1)} ms during follow, ` +
        `${idle.p99.toFixed(1)} ms without a backup`,
      {
        createSeconds: created.seconds,
        createMiB: created.peakMiB,
        restoreSeconds: restored.seconds,
        restoreMiB: restored.peakMiB,
        createP99: busy.p99 / idle.p99,
        followP99: following.p99 / idle.p99,
      },
    );
  } finally {
    await follow?.stop();
    await cluster.remove();
  }
}
