import { Client } from '../../../src/sdk/client/index.js';
import type { RealCluster, RealNode } from '../../support/real-cluster.js';
import { FUNCTION, payload, waiting } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { longestGap } from '../gaps.js';
import { percentile, sorted, spin } from '../gauge.js';
import { Pace } from '../load.js';
import type { Report } from '../report.js';

/** Rate of the submissions of each client process, per second. */
const RATE = 250;
/** Time with submissions before and after the stop of the leader, in milliseconds. */
const AROUND_MS = 400;

/** Kills the leader. Measures the time from kill(2) to the reply of a submission sent afterwards. */
export function killed({ report, options }: Context): Promise<void> {
  return failovers(report, 'W6', 'killed', options.kills, async (leader, cluster) => {
    const exited = leader.end('SIGKILL');
    return async () => {
      await exited;
      leader.start();
      await cluster.ready();
    };
  });
}

/** Freezes the leader (SIGSTOP), like a machine that swaps. Measures the time to the reply of a submission sent afterwards. */
export function frozen({ report, options }: Context): Promise<void> {
  return failovers(report, 'W6s', 'frozen', options.kills, async (leader, cluster) => {
    leader.signal('SIGSTOP');
    return async () => {
      leader.signal('SIGCONT');
      await cluster.ready();
    };
  });
}

/** Makes the leader fail. Returns a function that repairs the cluster. */
type FailLeader = (leader: RealNode, cluster: RealCluster) => Promise<() => Promise<void>>;

async function failovers(
  report: Report,
  workload: string,
  what: string,
  count: number,
  failLeader: FailLeader,
): Promise<void> {
  const times: number[] = [];
  const cluster = await startCluster();
  const spinBefore = spin();
  try {
    for (let i = 0; i < count; i++) {
      const leader = await cluster.leader();
      const one = new Client({ endpoints: endpointsBut(cluster, leader) });
      await one.submit(FUNCTION, payload);
      const repair = failLeader(leader, cluster);
      const began = performance.now();
      await one.submit(FUNCTION, payload);
      times.push(performance.now() - began);
      await one.close();
      await (await repair)();
    }
    await expectWaiting(cluster, 2 * count);
  } finally {
    await cluster.remove();
  }
  const ascending = sorted(times);
  const [p50, max] = [percentile(ascending, 50), ascending.at(-1)!];
  report.add(
    workload,
    `leader ${what} to next acknowledged submission, ${count} times: p50 ${p50.toFixed(0)} ms, max ${max.toFixed(0)} ms (${listed(ascending)})`,
    { p50, max },
    { speed: { spinBefore, spinAfter: spin() } },
  );
}

/**
 * Stops the leader gracefully (SIGTERM) during submissions at a constant rate. Measures the longest time without an
 * acknowledgement.
 */
export async function stopped({ report, options }: Context): Promise<void> {
  const gaps: number[] = [];
  // `gaps` are those of the client at a follower, `ownGaps` those of the client at the stopped leader.
  const ownGaps: number[] = [];
  const exitTimes: number[] = [];
  let accepted = 0;
  const paceOptions = { perSecond: RATE, places: 'spread', connections: 1 } as const;
  const cluster = await startCluster();
  const spinBefore = spin();
  try {
    for (let i = 0; i < options.kills; i++) {
      const leader = await cluster.leader();
      const others = endpointsBut(cluster, leader);
      const otherClients = await Pace.start(cluster, { ...paceOptions, endpoints: others });
      const leaderClients = await Pace.start(cluster, {
        ...paceOptions,
        endpoints: [leader.grpc, ...others],
      });
      try {
        await pause(AROUND_MS);
        const from = now();
        await leader.end('SIGTERM');
        exitTimes.push(now() - from);
        await pause(AROUND_MS);
        const to = now();
        const [othersResult, leaderResult] = await Promise.all([otherClients.stop(), leaderClients.stop()]);
        gaps.push(longestGap(othersResult, from, to));
        ownGaps.push(longestGap(leaderResult, from, to));
        accepted += othersResult.accepted + leaderResult.accepted;
      } finally {
        otherClients.kill();
        leaderClients.kill();
      }
      leader.start();
      await cluster.ready();
    }
    await expectWaiting(cluster, accepted);
  } finally {
    await cluster.remove();
  }
  const [ascending, own] = [sorted(gaps), sorted(ownGaps)];
  const [p50, max] = [percentile(ascending, 50), ascending.at(-1)!];
  const [ownP50, ownMax] = [percentile(own, 50), own.at(-1)!];
  report.add(
    'W6t',
    `leader stopped gracefully, ${options.kills} times: longest gap between acknowledged submissions p50 ${p50.toFixed(0)} ms, ` +
      `max ${max.toFixed(0)} ms (${listed(ascending)}); of clients that were connected to it p50 ${ownP50.toFixed(0)}, max ${ownMax.toFixed(0)} ms; ` +
      `exited after ${percentile(sorted(exitTimes), 50).toFixed(0)} ms; all ${accepted} accepted jobs exist`,
    { p50, max, ownP50, ownMax },
    { speed: { spinBefore, spinAfter: spin() } },
  );
}

function endpointsBut(cluster: RealCluster, leader: RealNode): string[] {
  return cluster.nodes.filter((node) => node !== leader).map((node) => node.grpc);
}

/** Checks that all accepted jobs are waiting and that all nodes have the same state. */
async function expectWaiting(cluster: RealCluster, accepted: number): Promise<void> {
  const found = await waiting(cluster);
  if (found !== accepted) throw new Error(`${accepted} jobs were accepted, but ${found} are waiting`);
  await cluster.agreedHash();
}

/** Returns the time in milliseconds since 1970, computed as in `PaceResult.at`. */
function now(): number {
  return performance.timeOrigin + performance.now();
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function listed(values: readonly number[]): string {
  return values.map((value) => value.toFixed(0)).join(' ');
}
