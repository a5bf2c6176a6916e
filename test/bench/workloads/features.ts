import { randomInt, randomUUID } from 'node:crypto';
import type { Client } from '../../../src/client/index.js';
import { ENGINE_FLAGS } from '../../../src/server/engine-flags.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { FUNCTION, fillQueue, serversCpuUs, succeeded, untilSucceeded } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { quiet, residentBytes } from '../gauge.js';
import { Workers } from '../load.js';
import { digits } from '../report.js';

const KEYS = 100_000;
/** Jobs of one round. Each key is created, takes two turns, and is deleted. */
const JOBS = 2 * KEYS;
/** The workers of W2. */
const WORKERS = { sessions: 8, credits: 64 };

const WINDOWS = 1_000_000;
const MIB = 1024 * 1024;

interface Side {
  readonly cluster: RealCluster;
  readonly workers: Workers;
  /** Submits the jobs of one round. */
  readonly fill: Fill;
}

type Fill = (cluster: RealCluster, client: Client, jobs: number) => Promise<void>;

const plainJobs: Fill = (cluster, _, jobs) => fillQueue(cluster, FUNCTION, jobs);

const keyedJobs: Fill = async (cluster, client, jobs) => {
  const order = shuffled(jobs);
  await fillQueue(cluster, FUNCTION, jobs, () => ({ key: `tenant-${order.pop()! % KEYS}` }));
  const inUse = (await client.queues.get(FUNCTION)).keys;
  if (inUse !== Math.min(KEYS, jobs)) throw new Error(`${inUse} keys are in use after ${jobs} jobs`);
};

const members: Fill = async (cluster, client, jobs) => {
  const { id: groupId } = await client.groups.create();
  await client.submit('callback', '', { after: { groupId } });
  await fillQueue(cluster, FUNCTION, jobs, () => ({ groupId }));
  const { counts } = await client.groups.close(groupId);
  if (counts.live !== jobs) throw new Error(`the group has ${counts.live} of ${jobs} members`);
};

/** The limit counts each job, and holds none back. */
const costedJobs: Fill = async (cluster, client, jobs) => {
  await client.limits.set('api', {
    functions: [FUNCTION, 'other'],
    running: 1_000,
    starts: JOBS,
    cost: 1_000 * JOBS,
    perMs: 1_000,
  });
  await fillQueue(cluster, FUNCTION, jobs, () => ({ cost: randomInt(1_000) }));
};

export const sharedLimitCost = (context: Context): Promise<void> =>
  cpuBesidePlain(context, 'W34', 'under a shared limit', costedJobs);

export const keysCost = (context: Context): Promise<void> =>
  cpuBesidePlain(context, 'W16', 'with 100,000 keys', keyedJobs);

export const membersCost = (context: Context): Promise<void> =>
  cpuBesidePlain(context, 'W21', 'for a member of a group', members);

/** Compares the cost of plain jobs and of those that `fill` submits, in alternating rounds on two clusters. */
function cpuBesidePlain({ report, options }: Context, name: string, what: string, fill: Fill): Promise<void> {
  return withSides(3, [plainJobs, fill], async (sides) => {
    for (const side of sides) await round(side, JOBS / 10);
    // Work that a cluster does between its rounds, such as a snapshot, is included.
    const beforeUs = sides.map(({ cluster }) => serversCpuUs(cluster));
    for (let run = 0; run < options.runs; run++) for (const side of sides) await round(side, JOBS);
    const [plain, other] = sides.map(
      ({ cluster }, i) => (serversCpuUs(cluster) - beforeUs[i]!) / (options.runs * JOBS),
    ) as [number, number];
    report.add(name, `CPU of the servers per job: ${digits(plain)} µs plain, ${digits(other)} µs ${what}`, {
      cycleCpu: other / plain,
    });
    for (const { cluster } of sides) await cluster.agreedHash();
  });
}

/** Compares the memory of two nodes that have run a million jobs with unique keys, one of them with a window for each (W22). */
export function windowsMemory({ report }: Context): Promise<void> {
  const fills = (['uniqueKey', 'idempotencyKey'] as const).map(
    (option): Fill =>
      (cluster, _, jobs) =>
        fillQueue(cluster, FUNCTION, jobs, () => ({ [option]: randomUUID(), resultRetentionMs: 0 })),
  );
  return withSides(1, fills, async (sides) => {
    const sizes: number[] = [];
    for (const side of sides) {
      for (let jobs = 0; jobs < WINDOWS; jobs += WINDOWS / 50) await round(side, WINDOWS / 50);
      const { pid } = side.cluster.node('n1');
      await quiet([pid]);
      sizes.push(residentBytes(pid) / MIB);
    }
    const [without, withWindows] = sizes as [number, number];
    report.add(
      'W22',
      `resident memory: ${digits(without)} MiB, and ${digits(withWindows)} MiB with a million windows`,
      {
        windowsMiB: withWindows - without,
      },
    );
  });
}

async function withSides(
  nodes: number,
  fills: Fill[],
  work: (sides: Side[]) => Promise<void>,
): Promise<void> {
  const sides: Side[] = [];
  try {
    for (const fill of fills) {
      const cluster = await startCluster({ nodes, nodeFlags: ENGINE_FLAGS });
      sides.push({ cluster, workers: Workers.of(cluster), fill });
    }
    await work(sides);
  } finally {
    for (const { workers } of sides) workers.kill();
    for (const { cluster } of sides) await cluster.remove();
  }
}

/** Submits all jobs before the workers start, so that all keys are in use at the same time. */
async function round({ cluster, workers, fill }: Side, jobs: number): Promise<void> {
  const client = cluster.client();
  try {
    const before = await succeeded(client);
    await fill(cluster, client, jobs);
    await workers.open(WORKERS);
    await untilSucceeded(client, [FUNCTION], before + jobs);
    await workers.close();
  } finally {
    await client.close();
  }
}

/** Returns the numbers below `count` in random order. Keys in a fixed order would profit from the processor's cache. */
function shuffled(count: number): number[] {
  const numbers: number[] = [];
  for (let i = 0; i < count; i++) {
    const place = randomInt(i + 1);
    numbers.push(numbers[place] ?? i);
    numbers[place] = i;
  }
  return numbers;
}
