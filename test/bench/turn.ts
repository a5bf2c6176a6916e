import { cpuOf, fdatasync, percentile, quiet, sorted, spin } from './gauge.js';
import type { Figures } from './limits.js';
import type { Load, RunningPeer } from './peers/peer.js';
import type { MachineSpeed, Report } from './report.js';

/** Number of warm-up jobs of W3, after which most of the code of client, nodes and worker is compiled. */
const WARM_STARTS = 3_000;
/** Number of measured jobs of W3. */
const COUNTED_STARTS = 600;
/** Time between two jobs of W3, in milliseconds. */
const PACE_MS = 2;
/** Number of measured fdatasync calls. */
const GAUGE_SYNCS = 300;

/** In each run of the benchmark, the systems take turns. In its turn, one system executes the selected workloads of `TURN`. */
export interface Turn {
  readonly report: Report;
  /** Name of the other system; '' for Gearmesh. */
  readonly side: string;
  readonly running: RunningPeer;
  readonly run: number;
  readonly seconds: number;
  /** Returns the number of log entries so far, for systems that report it. */
  readonly entries?: () => Promise<number>;
}

/** The workloads of each turn, in order. */
export const TURN = ['W3', 'W2', 'W3h', 'W1', 'W1b'] as const;
export type TurnWorkload = (typeof TURN)[number];

export async function takeTurn(turn: Turn, only: ReadonlySet<string>): Promise<void> {
  for (const workload of TURN) if (only.has(workload)) await WORKLOADS[workload](turn);
  await turn.running.purge();
}

const WORKLOADS: Readonly<Record<TurnWorkload, (turn: Turn) => Promise<void>>> = {
  /** Time from submission to start, one job at a time. */
  W3: async (turn) => {
    await turn.running.purge();
    await turn.running.starts({ count: WARM_STARTS, paceMs: 0 });
    await starts(turn, 'W3', 0);
  },
  /** Whole cycles: jobs are submitted, run by 8 workers with 64 credits each, and completed until none is left. */
  W2: async (turn) => {
    await turn.running.purge();
    await load(turn, 'W2', 'whole cycles/s', (seconds) => turn.running.cyclesFor(seconds));
  },
  /** Time from submission to start, with whole cycles at half the rate of W2 in the background. */
  W3h: async (turn) => {
    const { report, running, side, seconds } = turn;
    await running.purge();
    let most = report.values('W2', 'perSecond', side).at(-1);
    if (most === undefined) {
      const { jobs, seconds: took } = await running.cyclesFor(seconds);
      most = jobs / took;
    }
    await starts(turn, 'W3h', Math.max(1, Math.floor(most / 2)));
  },
  /** Acknowledged submissions, one job per call. */
  W1: async (turn) => {
    await load(turn, 'W1', 'acknowledged submissions/s', (seconds) => turn.running.submitFor(seconds));
  },
  /** Acknowledged submissions in batches of 100. */
  W1b: async (turn) => {
    await load(turn, 'W1b', `submissions/s (${turn.running.batches})`, (seconds) =>
      turn.running.submitManyFor(seconds),
    );
  },
};

async function starts(turn: Turn, workload: TurnWorkload, background: number): Promise<void> {
  const { report, run, side, running } = turn;
  await quiet(running.pids);
  const spinBefore = spin();
  const cpu = cpuOf(running.pids);
  const times = sorted(await running.starts({ count: COUNTED_STARTS, paceMs: PACE_MS, background }));
  const serversUs = (cpuOf(running.pids) - cpu) / COUNTED_STARTS;
  const speed: MachineSpeed = { spinBefore, spinAfter: spin() };
  const disk = await fdatasync(GAUGE_SYNCS, PACE_MS);
  const [p50, p99] = [percentile(times, 50), percentile(times, 99)];
  const during = background === 0 ? '' : ` with ${background} whole cycles/s in the background`;
  const each = background === 0 ? `, CPU per job: servers ${Math.round(serversUs)} µs` : '';
  report.add(
    workload,
    `submit to start${during}: p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms${each}; fdatasync p50 ${disk.p50.toFixed(2)} ms`,
    { p50, p99, background, fdatasyncP50: disk.p50 },
    { run, side, speed },
  );
}

async function load(...[turn, ...rest]: Parameters<typeof measureLoad>): Promise<void> {
  await quiet(turn.running.pids);
  await measureLoad(turn, ...rest);
}

/** Runs a load on idle servers, and reports it. */
export async function measureLoad(
  turn: Turn,
  workload: string,
  unit: string,
  work: (seconds: number) => Promise<Load>,
): Promise<void> {
  const { report, run, side, running, seconds } = turn;
  const spinBefore = spin();
  const entries = await turn.entries?.();
  const cpu = cpuOf(running.pids);
  const done = await work(seconds);
  const serversUs = done.counts?.figures.serversUs ?? (cpuOf(running.pids) - cpu) / done.jobs;
  const speed: MachineSpeed = { spinBefore, spinAfter: spin() };
  const perSecond = done.jobs / done.seconds;
  const { clientUs, busiestClient, firstMs } = done;
  // The busiest client is reported because it, and not the servers, is the bottleneck if it needs nearly a whole core.
  let text =
    `${Math.round(perSecond)} ${unit}, CPU per job: servers ${serversUs.toFixed(1)} µs, ` +
    `clients ${clientUs.toFixed(1)} µs (the busiest ${(busiestClient * 100).toFixed(0)} % of a core)`;
  if (entries !== undefined) {
    text += `, ${(done.jobs / Math.max(1, (await turn.entries!()) - entries)).toFixed(0)} jobs per log entry`;
  }
  const figures: Figures = {
    ...done.counts?.figures,
    perSecond,
    serversUs,
    clientUs,
    busiestClient,
    ...(firstMs !== undefined && { firstMs }),
  };
  if (firstMs !== undefined) text += `; a first job takes ${firstMs.toFixed(1)} ms more`;
  if (done.waits === undefined) {
    if (done.counts !== undefined) text += `; ${done.counts.text}`;
    report.add(workload, text, figures, { run, side, speed });
    return;
  }
  const waits = sorted(done.waits);
  const [p50, p99, max] = [percentile(waits, 50), percentile(waits, 99), waits.at(-1) ?? Number.NaN];
  text += `; wait p50 ${p50.toFixed(1)}, p99 ${p99.toFixed(1)}, max ${max.toFixed(0)} ms`;
  if (done.counts !== undefined) text += `; ${done.counts.text}`;
  report.add(workload, text, { ...figures, p50, p99, max }, { run, side, speed });
}
