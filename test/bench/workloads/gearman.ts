import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { RawGearman } from '../../support/gearman.js';
import { debianClients } from '../../support/gearman-clients.js';
import { Gearmand, gearmandMissing } from '../../support/gearmand.js';
import { type RealCluster, until } from '../../support/real-cluster.js';
import { appliedIndex, FUNCTION, payload, purge, serversCpuUs } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import { cpuUs, fdatasync, median, percentile, quiet, sorted, spin } from '../gauge.js';
import type { LoadConfig, LoadResult } from '../gearman-load.js';
import { programEnvironment } from '../peers/programs.js';
import { perlRoundTrips } from '../perl-load.js';
import { digits, type Report } from '../report.js';

/** Number of connections that submit, in total: the same for three nodes and for the single gearmand. */
const CLIENTS = 6;
/** Number of pending submissions on each connection. */
const WINDOW = 256;
/** Largest number of submitted jobs that are not completed yet: in total, and for each worker. */
const BACKLOG = { total: 4_096, perWorker: 256 } as const;
const ROUND_TRIPS = { warm: 1_000, counted: 600, paceMs: 2 } as const;
const SETTLED_MS = 30_000;
/** Duration of the warm-up. Servers run for weeks, so the compilation of their code in the first seconds must not count. */
const WARM_SECONDS = 12;
/** The parts of W10. A worker runs one job at a time, so about as many jobs run in parallel in `b` as in W2 (512). */
const LOADS = {
  a: { name: 'submissions/s', kind: 'submit', workers: 0 },
  b: { name: 'whole cycles/s', kind: 'cycle', workers: 510 },
  c: { name: 'foreground round trip, ms', kind: 'round-trip', workers: 1 },
  d: { name: 'whole cycles/s with 8 workers', kind: 'cycle', workers: 8 },
  e: { name: 'whole cycles/s with 1 worker', kind: 'cycle', workers: 1 },
  f: { name: 'submissions/s to new nodes', kind: 'submit', workers: 0 },
  p: { name: 'foreground round trip with Perl, ms', kind: 'round-trip', workers: 1 },
} as const;
type Part = keyof typeof LOADS;
export const PARTS = Object.keys(LOADS) as readonly Part[];

export interface GearmanRun {
  readonly cluster: RealCluster;
  readonly report: Report;
  readonly run: number;
  readonly seconds: number;
  /** True to compare with a gearmand, if installed. */
  readonly compare: boolean;
}

/** One of the compared systems. */
interface Side {
  readonly addresses: readonly string[];
  cpuUs(): number;
  /** Returns the number of log entries so far. Absent for a system without a log. */
  entries?(): Promise<number>;
}

interface Figures {
  /** Jobs per second; for W10c the median round trip in milliseconds. */
  readonly value: number;
  /** CPU time of the servers per job, in microseconds. */
  readonly serversUs: number;
  /** Number of cores that the load generator used. */
  readonly generatorCores: number;
  /** Jobs per log entry; 0 without a log. */
  readonly perEntry: number;
}

/** Values of all runs, for the summary. */
const gathered = new Map<Part, { ours: number[]; theirs: number[] }>();

/**
 * Measures the Gearman protocol with three Gearmesh nodes and, in turn, with a gearmand that keeps its jobs in memory.
 */
export async function gearman(bench: GearmanRun, parts: readonly Part[]): Promise<void> {
  const { cluster, report, run, seconds, compare } = bench;
  const missing = compare ? gearmandMissing(programEnvironment()) : 'not selected';
  if (missing !== '' && run === 1) report.add('W10', `gearmand: skipped: ${missing}`, {});
  const ours = sideOf(cluster);
  await purge(cluster);
  if (run === 1) await load(ours, 'b', WARM_SECONDS);
  for (const part of parts) {
    const noPerl = part === 'p' ? debianClients()[1].missing : '';
    if (noPerl !== '') {
      report.add('W10p', `skipped: ${noPerl}`, {}, { run });
      continue;
    }
    const spinBefore = spin();
    const theirs = missing === '' ? await measureGearmand(part, seconds) : null;
    await quiet(cluster.nodes.map((node) => node.pid));
    const mine = await (part === 'f' ? measureNewCluster(seconds) : measured(ours, part, seconds));
    if (part === 'a') await purge(cluster);
    const spinAfter = spin();
    const before = gathered.get(part) ?? { ours: [], theirs: [] };
    before.ours.push(mine.value);
    if (theirs !== null) before.theirs.push(theirs.value);
    gathered.set(part, before);
    const disk = part === 'c' ? await fdatasync(300, ROUND_TRIPS.paceMs) : null;
    const figures: Record<string, number> = { value: mine.value, serversUs: mine.serversUs };
    if (theirs !== null) {
      figures.gearmand = theirs.value;
      figures.ratio = mine.value / theirs.value;
    }
    if (disk !== null) figures.fdatasyncP50 = disk.p50;
    const times = theirs === null ? '' : `; gearmand ${shown(part, theirs)}; ratio ${digits(figures.ratio!)}`;
    const sync = disk === null ? '' : `; fdatasync p50 ${disk.p50.toFixed(2)} ms`;
    report.add(`W10${part}`, `${LOADS[part].name}: ${shown(part, mine)}${times}${sync}`, figures, {
      run,
      speed: { spinBefore, spinAfter },
    });
  }
}

function sideOf(cluster: RealCluster): Side {
  return {
    addresses: cluster.nodes.map((node) => node.gearman),
    cpuUs: () => serversCpuUs(cluster),
    entries: () => appliedIndex(cluster),
  };
}

/** The load begins before the nodes have compiled their code. */
async function measureNewCluster(seconds: number): Promise<Figures> {
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  try {
    await quiet(cluster.nodes.map((node) => node.pid));
    return await measured(sideOf(cluster), 'f', seconds);
  } finally {
    await cluster.remove();
  }
}

/** Reports the medians and ranges of all runs. */
export function gearmanSummary(report: Report): void {
  for (const [part, { ours, theirs }] of gathered) {
    const line = (values: readonly number[]): string => {
      const all = sorted(values);
      return `median ${digits(percentile(all, 50))} (${digits(all[0]!)} to ${digits(all.at(-1)!)})`;
    };
    const ratio = median(ours) / median(theirs);
    const gearmandText = theirs.length === 0 ? '' : `, gearmand ${line(theirs)}, ratio ${digits(ratio)}`;
    report.add('W10', `${part} ${LOADS[part].name}: ${line(ours)}${gearmandText}`, {});
  }
}

/** Starts a new gearmand for each measurement, so that its memory contains nothing from earlier ones. */
async function measureGearmand(part: Part, seconds: number): Promise<Figures> {
  const gearmand = await Gearmand.start(programEnvironment());
  try {
    return await measured({ addresses: [gearmand.address], cpuUs: () => cpuUs(gearmand.pid) }, part, seconds);
  } finally {
    await gearmand.stop();
  }
}

async function measured(side: Side, part: Part, seconds: number): Promise<Figures> {
  const before = side.cpuUs();
  const entries = await side.entries?.();
  const { result, settledSeconds } = await load(side, part, seconds);
  const jobs = result.accepted;
  return {
    value:
      LOADS[part].kind === 'round-trip'
        ? percentile(result.times, 50)
        : jobs / (result.seconds + settledSeconds),
    serversUs: (side.cpuUs() - before) / jobs,
    generatorCores: result.cpuUs / 1e6 / result.seconds,
    perEntry: entries === undefined ? 0 : jobs / Math.max(1, (await side.entries!()) - entries),
  };
}

/**
 * Runs the load generator and compares its counts with those of the servers. `settledSeconds` is the time from the end of the
 * load until the counts matched.
 */
async function load(
  side: Side,
  part: Part,
  seconds: number,
): Promise<{ result: LoadResult; settledSeconds: number }> {
  const { kind, workers } = LOADS[part];
  const config: LoadConfig = {
    kind,
    addresses: side.addresses,
    fn: FUNCTION,
    payloadBytes: payload.length,
    seconds,
    clients: CLIENTS,
    window: WINDOW,
    workers,
    backlog: Math.min(BACKLOG.total, workers * BACKLOG.perWorker),
    ...ROUND_TRIPS,
  };
  const result = await (part === 'p' ? perlRoundTrips(config) : generate(config));
  const began = performance.now();
  const left = kind === 'submit' ? result.accepted : 0;
  // All jobs that the generator completed must be completed on the server too.
  const raw = await RawGearman.open(side.addresses[0]!);
  let last = '';
  await until(SETTLED_MS, async () => {
    last = await raw.text('status', 'list');
    const total = new RegExp(`^${FUNCTION}\\t(\\d+)\\t`, 'm').exec(last)?.[1] ?? '0';
    return Number(total) === left;
  }).catch(() => {
    throw new Error(
      `${result.accepted} jobs accepted, ${result.worked} completed; expected ${left} remaining jobs, but the server reports:\n${last}`,
    );
  });
  raw.end();
  if (kind !== 'submit' && result.worked !== result.accepted) {
    throw new Error(`${result.accepted} jobs were accepted, but ${result.worked} were completed`);
  }
  return { result, settledSeconds: (performance.now() - began) / 1_000 };
}

async function generate(config: LoadConfig): Promise<LoadResult> {
  const child = fork(fileURLToPath(new URL('../gearman-load.js', import.meta.url)), [JSON.stringify(config)]);
  const failed = once(child, 'exit').then(([code]) => {
    throw new Error(`the load generator exited with ${code} without a result`);
  });
  const [result] = (await Promise.race([once(child, 'message'), failed])) as [LoadResult];
  failed.catch(() => {});
  return result;
}

function shown(part: Part, { value, serversUs, generatorCores, perEntry }: Figures): string {
  const unit = LOADS[part].kind === 'round-trip' ? ' ms (p50)' : '/s';
  const cost = `servers ${serversUs.toFixed(1)} µs of CPU per job`;
  const batch = perEntry === 0 ? '' : `, ${perEntry.toFixed(1)} jobs per log entry`;
  return `${digits(value)}${unit}, ${cost}${batch}, load generator ${(generatorCores * 100).toFixed(0)} % of a core`;
}
