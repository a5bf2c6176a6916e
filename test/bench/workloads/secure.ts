import type { Client } from '../../../src/client/index.js';
import { ENGINE_FLAGS } from '../../../src/server/engine-flags.js';
import type { RealCluster } from '../../support/real-cluster.js';
import {
  FUNCTION,
  serversCpuUs,
  submitFor,
  succeeded,
  untilSucceeded,
  withClients,
} from '../bench-cluster.js';
import { startCluster, startSecureCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { Workers } from '../load.js';
import { digits } from '../report.js';

/** Duration of one load. Short loads in turn give both clusters the same conditions, even if the speed of the machine varies. */
const SLICE_SECONDS = 0.5;
/** The workers of W2. */
const WORKERS = { sessions: 8, credits: 64 };

interface Side {
  readonly cluster: RealCluster;
  readonly clients: readonly Client[];
}

/** Runs one slice of a load, and returns the number of its jobs. */
type Slice = (clients: readonly Client[]) => Promise<number>;

const submissions: Slice = async (clients) => (await submitFor(clients, SLICE_SECONDS)).length;

const cycles: Slice = async (clients) => {
  const before = await succeeded(clients[0]!);
  const jobs = await submissions(clients);
  await untilSucceeded(clients[0]!, [FUNCTION], before + jobs);
  return jobs;
};

/**
 * Runs the loads of W2 and W1 in turn on a plain-text cluster and on one with TLS and access control. Connections are opened
 * during the warm-up, so the figures contain no handshakes.
 */
export async function secureCost(context: Context): Promise<void> {
  const plain = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const secure = await startSecureCluster({ nodeFlags: ENGINE_FLAGS });
  const workers = [Workers.of(plain), Workers.of(secure)];
  try {
    await withClients(plain, (plainClients) =>
      withClients(secure, async (secureClients) => {
        const sides = [
          { cluster: plain, clients: plainClients },
          { cluster: secure, clients: secureClients },
        ];
        for (const one of workers) await one.open(WORKERS);
        await compare(context, 'W2', 'cycleCpu', sides, cycles);
        for (const one of workers) await one.close();
        await compare(context, 'W1', 'submitCpu', sides, submissions);
      }),
    );
    for (const cluster of [plain, secure]) await cluster.agreedHash();
  } finally {
    for (const one of workers) one.kill();
    for (const cluster of [plain, secure]) await cluster.remove();
  }
}

async function compare(
  { report, options }: Context,
  name: string,
  figure: string,
  sides: readonly Side[],
  slice: Slice,
): Promise<void> {
  await cpuPerJob(sides, slice, options.seconds);
  const [plain, secure] = (await cpuPerJob(sides, slice, options.runs * options.seconds)) as [number, number];
  report.add(
    'W14',
    `${name}, CPU of the servers per job: ${digits(plain)} µs in plain text, ${digits(secure)} µs with TLS and access control`,
    { [figure]: secure / plain },
  );
}

/** Returns microseconds for each side. Work that a cluster does between its slices, such as a snapshot, is included. */
async function cpuPerJob(sides: readonly Side[], slice: Slice, seconds: number): Promise<number[]> {
  const totals = sides.map((side) => ({ ...side, beforeUs: serversCpuUs(side.cluster), jobs: 0 }));
  for (let done = 0; done < seconds; done += SLICE_SECONDS) {
    for (const total of totals) total.jobs += await slice(total.clients);
  }
  return totals.map(({ cluster, beforeUs, jobs }) => (serversCpuUs(cluster) - beforeUs) / jobs);
}
