import { setTimeout as sleep } from 'node:timers/promises';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { cpuOf, median, residentBytes } from '../gauge.js';
import type { Report } from '../report.js';
import { MISSING, pidsOf, type Side, Sides } from '../sdks/sides.js';

const ROUNDS = 10;
const POLL_MS = 10;
/** Number of processes that run the handlers below a parent. */
const CHILDREN = 2;

interface Plan {
  readonly name: string;
  /** Jobs of a round, as a share of `--scale`. Slow workers get fewer. */
  readonly share: number;
  readonly missing: string | null;
  readonly isPeer?: boolean;
  start(sides: Sides, name: string): Promise<Side>;
}

interface Round {
  readonly perSecond: number;
  /** CPU time of the worker for each job, microseconds. */
  readonly cpuUs: number;
  /** Resident memory of all its processes at the end of the round. */
  readonly mib: number;
}

/** The figure of a ratio, the worker, and its base. */
const RATIOS = [
  ['pythonRatio', 'python', 'celery'],
  ['pythonProcessesRatio', 'python-processes', 'celery-prefork'],
  ['goRatio', 'go', 'typescript'],
  ['javaRatio', 'java', 'go'],
  ['javaManyRatio', 'java-512', 'go'],
] as const;

function plans(withCelery: boolean): Plan[] {
  const java = { share: 1 / 25, missing: MISSING.java() };
  const python = { share: 1 / 50, missing: MISSING.python() };
  const celery = {
    share: 1 / 250,
    missing: withCelery ? MISSING.celery() : '--peers is "none"',
    isPeer: true,
  };
  return [
    { name: 'typescript', share: 1 / 10, missing: null, start: (sides, name) => sides.typescript(name) },
    { name: 'go', share: 1 / 10, missing: MISSING.go(), start: (sides, name) => sides.go(name) },
    { name: 'java', ...java, start: (sides, name) => sides.java(name, 128) },
    { name: 'java-512', ...java, start: (sides, name) => sides.java(name, 512) },
    { name: 'python', ...python, start: (sides, name) => sides.python(name, 0) },
    { name: 'celery', ...celery, start: (sides, name) => sides.celery(name, 0) },
    { name: 'python-processes', ...python, start: (sides, name) => sides.python(name, CHILDREN) },
    { name: 'celery-prefork', ...celery, start: (sides, name) => sides.celery(name, CHILDREN) },
  ];
}

/** Lets the workers of the SDKs and of Celery drain full queues of empty jobs, in turn (W26). */
export async function sdkWorkers({ report, options }: Context): Promise<void> {
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const client = cluster.client({ order: 'leader' });
  const running: { plan: Plan; side: Side; rounds: Round[] }[] = [];
  try {
    for (const plan of plans(options.peers !== 'none')) {
      if (plan.missing !== null) {
        process.stderr.write(`W26 skips ${plan.name}: ${plan.missing}\n`);
        continue;
      }
      const side = await plan.start(new Sides(cluster, client), plan.name);
      running.push({ plan, side, rounds: [] });
      // The first jobs wait for the start of the worker, whose children may still change.
      await side.stage(100);
      await untilDone(side);
    }
    for (let round = 0; round < ROUNDS; round++) {
      for (const { plan, side, rounds } of running)
        if (!plan.isPeer || round < options.runs)
          rounds.push(await drain(side, Math.ceil(options.scale * plan.share)));
    }
  } finally {
    for (const { side } of running) await side.stop();
    await client.close();
    await cluster.remove();
  }
  const rates = new Map(running.map(({ plan, rounds }) => [plan.name, reportSide(report, plan, rounds)]));
  for (const [figure, name, base] of RATIOS) {
    const ratio = rates.get(name)! / rates.get(base)!;
    if (!Number.isNaN(ratio))
      report.add('W26', `${name}: ${ratio.toFixed(2)} × ${base}`, { [figure]: ratio });
  }
}

async function untilDone(side: Side): Promise<void> {
  await side.release();
  while (!(await side.isDone())) {
    if (!side.worker.running) await side.worker.untilReady(() => false);
    await sleep(POLL_MS);
  }
}

async function drain(side: Side, jobs: number): Promise<Round> {
  await side.stage(jobs);
  const cpuBefore = cpuOf(pidsOf(side));
  const began = performance.now();
  await untilDone(side);
  const perSecond = (jobs * 1_000) / (performance.now() - began);
  const pids = pidsOf(side);
  const bytes = pids.reduce((sum, pid) => sum + residentBytes(pid), 0);
  return { perSecond, cpuUs: (cpuOf(pids) - cpuBefore) / jobs, mib: bytes / 2 ** 20 };
}

/** Returns the rate of the side. */
function reportSide(report: Report, { name, isPeer }: Plan, rounds: readonly Round[]): number {
  const perSecond = median(rounds.map((round) => round.perSecond));
  const cpuUs = median(rounds.map((round) => round.cpuUs));
  const [first, last] = [rounds[0]!.mib, rounds.at(-1)!.mib];
  const memory = isPeer
    ? ''
    : `; ${first.toFixed(0)} MiB, and ${last.toFixed(0)} MiB after ${ROUNDS} times the jobs`;
  const text = `${name}: ${perSecond.toFixed(0)} jobs/s, ${cpuUs.toFixed(1)} µs of its CPU for each${memory}`;
  report.add('W26', text, {
    [`${name} perSecond`]: perSecond,
    [`${name} cpuUs`]: cpuUs,
    ...(isPeer ? {} : { memoryRatio: last / first }),
  });
  return perSecond;
}
