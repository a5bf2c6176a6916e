import type { RealCluster } from '../../support/real-cluster.js';
import { until } from '../../support/real-cluster.js';
import { fillQueue, payload, waiting } from '../bench-cluster.js';
import type { Context } from '../context.js';
import { peakBytes, percentile, residentBytes, sorted, spin } from '../gauge.js';
import { Gearmesh } from '../gearmesh.js';
import type { Figures } from '../limits.js';
import { Pace } from '../load.js';
import { shareOf } from '../options.js';
import { probe, probedCluster } from '../probe.js';

/** Function of the waiting jobs. */
const DEEP = 'deep';
const MIB = 1024 * 1024;
/**
 * `--snapshot-log-bytes` is this value times the number of waiting jobs, but at least 1 MiB. So larger snapshots are taken less
 * often.
 */
const SNAPSHOT_BYTES_PER_JOB = 64;
/**
 * Memory counts as settled once no node's memory has changed by more than this share for `STILL_MS`. The wait ends after
 * `SETTLE_TIMEOUT_MS` at the latest.
 */
const CHANGE_MAX = 0.01;
const STILL_MS = 4_000;
const SETTLE_TIMEOUT_MS = 40_000;
/** Number of garbage collections before memory is measured, and the time after each. */
const COLLECTIONS = 3;
const AFTER_COLLECTION_MS = 4_000;
const READY_MS = 300_000;
/** Number of jobs of W7d as a multiple of `--scale`. */
const DEEPEST_FACTOR = 10;
/** Longest wait until each node has taken a snapshot. The measurement then ends with the snapshots taken so far. */
const SNAPSHOT_MS = 90_000;
/** Time at the start of the submissions that is not measured. */
const WARM_MS = 1_000;
/** A 99th percentile is computed only from at least this many submissions. */
const LATENCIES_MIN = 100;

/** Measures memory and restarts with many waiting jobs (W7), and submissions during their snapshots (W8). */
export async function deep(context: Context): Promise<void> {
  const { options, report } = context;
  const snapshotBytes = Math.max(MIB, options.scale * SNAPSHOT_BYTES_PER_JOB);
  const cluster = await probedCluster(
    options.only.has('W8') ? ['--snapshot-log-bytes', String(snapshotBytes)] : [],
  );
  try {
    const isMeasured = options.only.has('W7');
    const unused = isMeasured ? await settled(cluster, options.scale) : [];
    // The baseline is measured after a short load. The first load makes a node allocate memory, mostly the young generation of
    // the heap, and that memory must not be attributed to the waiting jobs.
    if (isMeasured) await warmUp(cluster, Math.min(2, options.seconds));
    const idle = isMeasured ? await collected(cluster, options.scale) : [];
    await fillQueue(cluster, DEEP, options.scale);
    if (isMeasured) {
      await memory(context, cluster, unused, idle);
      const { text, figures } = await restart(cluster, options.scale);
      report.add('W7', text, figures);
    }
    if (options.only.has('W8')) {
      const spinBefore = spin();
      const during = await snapshots(context, cluster);
      report.add('W8', `${options.scale} waiting jobs: ${during.text}`, during.figures, {
        speed: { spinBefore, spinAfter: spin() },
      });
    }
    const found = await waiting(cluster, [DEEP]);
    if (found !== options.scale)
      throw new Error(`${options.scale} jobs were accepted, but ${found} are waiting`);
    await cluster.agreedHash();
  } finally {
    await cluster.remove();
  }
}

/** Measures the peak memory with more jobs than fit in memory (W7d). Most of them are on disk. */
export async function deepest({ options, report }: Context): Promise<void> {
  const jobs = options.scale * DEEPEST_FACTOR;
  const cluster = await probedCluster();
  try {
    const peaks = (): number[] => cluster.nodes.map((node) => peakBytes(node.pid) / MIB);
    const idle = peaks();
    const began = performance.now();
    await fillQueue(cluster, DEEP, jobs);
    const seconds = (performance.now() - began) / 1_000;
    const filled = peaks();
    const restarts = await restart(cluster, jobs);
    const restarted = peaks();
    const mib = (values: readonly number[]): string => values.map((value) => value.toFixed(0)).join(', ');
    report.add(
      'W7d',
      `${jobs} waiting jobs of ${payload.length} bytes, accepted in ${seconds.toFixed(0)} s: at most ${mib(filled)} MiB resident (${mib(idle)} idle), ${mib(restarted)} MiB since a restart; ${restarts.text}`,
      { peakMiB: Math.max(...filled, ...restarted), ...restarts.figures },
    );
    await cluster.agreedHash();
  } finally {
    await cluster.remove();
  }
}

/** Reports W7. `unused` and `idle` are the resident bytes of each node before and after the warm-up load. */
async function memory(
  { report, options }: Context,
  cluster: RealCluster,
  unused: number[],
  idle: number[],
): Promise<void> {
  const raw = await settled(cluster, options.scale);
  const full = await collected(cluster, options.scale);
  const jobs = options.scale;
  const perJob = full.map((bytes, i) => (bytes - idle[i]!) / jobs);
  const parts: string[] = [];
  for (const node of cluster.nodes) {
    const { heapUsed, heapTotal, external, arrayBuffers } = (await probe(cluster, node)).memory;
    const [used, total, outside, buffers] = [heapUsed, heapTotal, external, arrayBuffers].map((bytes) =>
      (bytes / MIB).toFixed(0),
    );
    parts.push(
      `${node.name} heap ${used} of ${total}, external ${outside}, of these array buffers ${buffers} MiB`,
    );
  }
  const bytesPerJob = Math.max(...perJob);
  const each = perJob.map((bytes) => bytes.toFixed(0)).join(', ');
  const mib = (values: readonly number[]): string =>
    values.map((bytes) => (bytes / MIB).toFixed(0)).join(', ');
  report.add(
    'W7',
    `${jobs} waiting jobs of ${payload.length} bytes: ${each} bytes of resident memory each (unused ${mib(unused)}, idle after work ${mib(idle)}, now ${mib(full)} MiB, ${mib(raw)} with garbage); ${parts.join('; ')}`,
    { bytesPerJob },
  );
}

/**
 * Returns the resident memory of each node in bytes, after forced garbage collections. Without them, garbage and the free memory
 * of V8's young generation would make the result vary by more than a quarter of the jobs' memory. A pause follows each
 * collection, because V8 returns free memory to the system only after some idle time.
 */
async function collected(cluster: RealCluster, scale: number): Promise<number[]> {
  // A shorter wait is enough for runs with few jobs, whose memory figures do not matter.
  const pauseMs = AFTER_COLLECTION_MS * shareOf(scale);
  for (let i = 0; i < COLLECTIONS; i++) {
    for (const node of cluster.nodes) node.signal('SIGURG');
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
  return await settled(cluster, scale);
}

/** Returns the resident memory of the nodes once it no longer changes. Runs with few jobs wait for a shorter time. */
async function settled(cluster: RealCluster, scale: number): Promise<number[]> {
  const read = (): number[] => cluster.nodes.map((node) => residentBytes(node.pid));
  const end = performance.now() + SETTLE_TIMEOUT_MS * shareOf(scale);
  let last = read();
  let since = performance.now();
  while (performance.now() < end && performance.now() - since < STILL_MS) {
    await new Promise((resolve) => setTimeout(resolve, 200));
    const now = read();
    if (now.some((bytes, i) => Math.abs(bytes / last[i]! - 1) > CHANGE_MAX)) {
      last = now;
      since = performance.now();
    }
  }
  return read();
}

async function warmUp(cluster: RealCluster, seconds: number): Promise<void> {
  const system = new Gearmesh(cluster);
  await system.cyclesFor(seconds);
  system.endWorkers();
}

interface Part {
  readonly text: string;
  readonly figures: Figures;
}

async function restart(cluster: RealCluster, jobs: number): Promise<Part> {
  const [follower] = await cluster.followers();
  await follower!.end('SIGTERM');
  const oneSeconds = await untilReady(cluster, () => follower!.start());
  await Promise.all(cluster.nodes.map((node) => node.end('SIGKILL')));
  const allSeconds = await untilReady(cluster, () => {
    for (const node of cluster.nodes) node.start();
  });
  const found = await waiting(cluster, [DEEP]);
  if (found !== jobs)
    throw new Error(`${jobs} jobs were waiting before the restart, but ${found} afterwards`);
  return {
    text: `one node ready ${oneSeconds.toFixed(1)} s after its start, all three after a kill in ${allSeconds.toFixed(1)} s`,
    figures: { oneSeconds, allSeconds },
  };
}

async function untilReady(cluster: RealCluster, start: () => void): Promise<number> {
  const began = performance.now();
  start();
  for (const node of cluster.nodes) {
    await until(READY_MS, async () => (await node.probe('/readyz')) === 200);
  }
  return (performance.now() - began) / 1_000;
}

/**
 * Submits at half the highest rate until each node has taken a snapshot. Compares the latency of submissions during snapshots
 * with the latency between snapshots.
 */
async function snapshots({ options }: Context, cluster: RealCluster): Promise<Part> {
  const system = new Gearmesh(cluster);
  const { jobs, seconds } = await system.submitFor(Math.min(2, options.seconds));
  const perSecond = Math.max(1, Math.floor(jobs / seconds / 2));
  const from = Date.now();
  const pace = await Pace.start(cluster, { perSecond });
  try {
    const deadline = Date.now() + SNAPSHOT_MS;
    const least = from + Math.max(2 * WARM_MS, options.seconds * 1_000);
    const all = (): boolean => cluster.nodes.every((node) => taken(node.log(), from + WARM_MS).length > 0);
    while (Date.now() < deadline && !(Date.now() > least && all())) {
      await new Promise((resolve) => setTimeout(resolve, 250));
    }
    const { at, waits, accepted } = await pace.stop();
    const found = await waiting(cluster);
    if (found !== jobs + accepted)
      throw new Error(`${jobs + accepted} jobs were accepted, but ${found} are waiting`);
    await system.purge();
    const spans = cluster.nodes.flatMap((node) => taken(node.log(), from + WARM_MS));
    const [during, without] = [[] as number[], [] as number[]];
    for (const [i, sent] of at.entries()) {
      if (sent < from + WARM_MS) continue;
      const overlaps = spans.some((span) => sent <= span.to && sent + waits[i]! >= span.from);
      (overlaps ? during : without).push(waits[i]!);
    }
    return compared(during, without, spans, perSecond);
  } finally {
    pace.kill();
  }
}

function compared(
  during: readonly number[],
  without: readonly number[],
  spans: readonly Span[],
  perSecond: number,
): Part {
  const longest = Math.max(0, ...spans.map((span) => span.to - span.from));
  const what = `${spans.length} snapshots of up to ${longest} ms at ${perSecond} submissions/s`;
  if (Math.min(during.length, without.length) < LATENCIES_MIN) {
    return {
      text: `${what}: too few submissions during them (${during.length}) or without (${without.length}) to compare`,
      figures: {},
    };
  }
  const [with99, without99] = [percentile(sorted(during), 99), percentile(sorted(without), 99)];
  const snapshotRatio = with99 / without99;
  return {
    text: `${what}: p99 of ${during.length} submissions during snapshots ${with99.toFixed(1)} ms, of the other ${without.length} submissions ${without99.toFixed(1)} ms`,
    figures: { snapshotRatio, p99During: with99, p99Without: without99 },
  };
}

/** A period by the wall clock, in milliseconds since 1970. */
interface Span {
  readonly from: number;
  readonly to: number;
}

/** Returns the snapshots that a node finished after `since`, according to its log. */
function taken(log: string, since: number): Span[] {
  const spans: Span[] = [];
  for (const line of log.split('\n')) {
    if (!line.includes('"snapshot.taken"')) continue;
    const { time, ms } = JSON.parse(line) as { time: string; ms: number };
    const to = Date.parse(time);
    if (to >= since) spans.push({ from: to - ms, to });
  }
  return spans;
}
