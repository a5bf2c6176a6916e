import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { fillQueue, functionNames, purge, succeeded, untilSucceeded, withClients } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { quiet, spin } from '../gauge.js';
import { Gearmesh, type OwnLoad } from '../gearmesh.js';
import type { Figures } from '../limits.js';
import { Workers } from '../load.js';
import { digits, type Report } from '../report.js';

const SECONDS_MAX = 2;
/** Numbers of waiting jobs (W5j), functions (W5f) and workers (W5w) for which the loads are repeated. */
const JOBS = [0, 100_000, 1_000_000, 5_000_000];
const FUNCTIONS = [1, 1_000, 10_000];
const WORKERS = [10, 1_000, 10_000];
/** `--scale` divided by this number is the largest number of functions, and the largest number of workers. */
const SCALE_DIVISOR = 100;
const SESSIONS = 8;
const CREDITS = 64;
/** Credits of all workers together, the same as in W2. If there are more workers than credits, each worker has one. */
const CREDITS_TOTAL = SESSIONS * CREDITS;
/** Function of the jobs that wait during the measurement. */
const DEEP = 'deep';
/** Function of the workers of W5w. The submission load uses another function, so these workers stay idle during it. */
const WORKER_FUNCTIONS = ['elsewhere'];

/** The cost of each load at one size. */
interface Step {
  readonly size: number;
  readonly submitted: Cost;
  readonly cycled: Cost;
}

interface Cost {
  readonly jobs: number;
  readonly perSecond: number;
  readonly serversUs: number;
}

/** Repeats the loads of W1 and W2 with growing numbers of jobs, functions and workers. Compares the worst and the best step. */
export async function growth({ report, options }: Context): Promise<void> {
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const system = new Gearmesh(cluster);
  try {
    const seconds = Math.min(SECONDS_MAX, options.seconds);
    // Warm-up: otherwise uncompiled code would make the first step the slowest.
    await system.cyclesFor(seconds);
    await system.submitFor(seconds);
    await system.purge();
    const kinds = [
      { name: 'W5j', what: 'waiting jobs', run: waitingJobs, sizes: upTo(JOBS, options.scale) },
      {
        name: 'W5f',
        what: 'functions',
        run: functions,
        sizes: upTo(FUNCTIONS, options.scale / SCALE_DIVISOR),
      },
      { name: 'W5w', what: 'workers', run: workers, sizes: upTo(WORKERS, options.scale / SCALE_DIVISOR) },
    ];
    for (const { name, what, run, sizes } of kinds) {
      if (!options.only.has(name)) continue;
      const spinBefore = spin();
      const steps = await run(system, seconds, sizes);
      reportSteps(report, name, what, steps, { spinBefore, spinAfter: spin() });
    }
    await cluster.agreedHash();
  } finally {
    await system.stop();
  }
}

/** Returns the sizes that do not exceed `most`. If only the first size is left, `most` is added as a second one. */
function upTo(sizes: readonly number[], most: number): number[] {
  const fitting = sizes.filter((size, i) => i === 0 || size <= most);
  return fitting.length > 1 ? fitting : [sizes[0]!, Math.max(Math.floor(most), sizes[0]! + 1)];
}

/**
 * Repeats the loads while more and more jobs wait in a separate queue. The first and the last step have no waiting jobs. If their
 * results differ, the speed of the machine has changed meanwhile.
 */
async function waitingJobs(system: Gearmesh, seconds: number, sizes: readonly number[]): Promise<Step[]> {
  const steps: Step[] = [];
  let waiting = 0;
  for (const size of [...sizes, 0]) {
    if (size < waiting) await purge(system.cluster, [DEEP]);
    else if (size > waiting) await fillQueue(system.cluster, DEEP, size - waiting);
    waiting = size;
    await quiet(system.pids);
    const cycled = costOf(await system.cyclesFor(seconds));
    await quiet(system.pids);
    const submitted = costOf(await system.submitFor(seconds));
    await system.purge();
    steps.push({ size, submitted, cycled });
  }
  return steps;
}

async function functions(system: Gearmesh, seconds: number, sizes: readonly number[]): Promise<Step[]> {
  const steps: Step[] = [];
  for (const size of [...sizes, sizes[0]!]) {
    const names = functionNames(size);
    const before = await withClients(system.cluster, ([one]) => succeeded(one!, names));
    await quiet(system.pids);
    const submitted = costOf(await system.submitFor(seconds, names));
    const options = { sessions: SESSIONS, credits: CREDITS, functions: names };
    const all = await Workers.start(system.cluster, options);
    try {
      // The workers first complete the jobs that the submission load has left in the queues.
      await withClients(system.cluster, ([one]) => untilSucceeded(one!, names, before + submitted.jobs));
      await quiet(system.pids);
      const cycled = costOf(await system.cyclesFor(seconds, all, names));
      steps.push({ size, submitted, cycled });
    } finally {
      all.kill();
    }
  }
  return steps;
}

async function workers(system: Gearmesh, seconds: number, sizes: readonly number[]): Promise<Step[]> {
  const steps: Step[] = [];
  for (const size of [...sizes, sizes[0]!]) {
    const credits = Math.max(1, Math.floor(CREDITS_TOTAL / size));
    const options = { sessions: size, credits, functions: WORKER_FUNCTIONS };
    const all = await Workers.startBare(system.cluster, options);
    try {
      await quiet(system.pids);
      const submitted = costOf(await system.submitFor(seconds));
      await system.purge();
      await quiet(system.pids);
      const cycled = costOf(await system.cyclesFor(seconds, all, WORKER_FUNCTIONS));
      steps.push({ size, submitted, cycled });
    } finally {
      all.kill();
    }
  }
  return steps;
}

function costOf({ jobs, seconds, serversUs }: OwnLoad): Cost {
  return { jobs, perSecond: jobs / seconds, serversUs };
}

function reportSteps(
  report: Report,
  name: string,
  what: string,
  steps: readonly Step[],
  speed: { readonly spinBefore: number; readonly spinAfter: number },
): void {
  const figures: Figures = {
    submitCpu: spread(steps, ({ submitted }) => submitted.serversUs),
    submitRate: spread(steps, ({ submitted }) => submitted.perSecond),
    cycleCpu: spread(steps, ({ cycled }) => cycled.serversUs),
    cycleRate: spread(steps, ({ cycled }) => cycled.perSecond),
  };
  const of = ({ perSecond, serversUs }: Cost): string =>
    `${Math.round(perSecond)}/s, ${digits(serversUs)} µs`;
  const lines = steps.map(
    ({ size, submitted, cycled }) => `${size}: submitted ${of(submitted)}, cycles ${of(cycled)}`,
  );
  const ratios = Object.entries(figures).map(([figure, value]) => `${figure} ${digits(value)}`);
  report.add(name, `${what}: ${lines.join('; ')}; ratio of worst to best: ${ratios.join(', ')}`, figures, {
    speed,
  });
}

/**
 * Returns the ratio of the largest to the smallest value over all sizes. Sizes that were measured twice count with their
 * mean.
 */
function spread(steps: readonly Step[], value: (step: Step) => number): number {
  const sizes = [...new Set(steps.map(({ size }) => size))];
  const each = sizes.map((size) => mean(steps.filter((step) => step.size === size).map(value)));
  return Math.max(...each) / Math.min(...each);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
