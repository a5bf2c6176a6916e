import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { appliedIndex } from '../bench-cluster.js';
import { profileFlags, startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { percentile, residentBytes, sorted, spin } from '../gauge.js';
import { Gearmesh } from '../gearmesh.js';
import type { Peer, RunningPeer } from '../peers/peer.js';
import { TURN, takeTurn } from '../turn.js';
import { watchUnrest } from '../unrest.js';
import { fill } from '../workloads/fill.js';
import { gearman, gearmanSummary, PARTS } from '../workloads/gearman.js';

const MIB = 1024 * 1024;
/**
 * Once this share of the time limit (`--minutes`) has passed, the other systems get no further turn after their first one. The
 * remaining time is reserved for the workloads that run once.
 */
const OTHERS_SHARE = 0.5;
/**
 * Duration of the first load of the warm-up, as a multiple of `--seconds`. Servers run for weeks, so the compilation of their code in the first
 * seconds must not count.
 */
const WARM_LOADS = 4;
/** Largest number of failovers of another system. It is small, because these systems need seconds to recover from each. */
const FAILOVERS_MAX = 3;

/** Runs the repeated workloads for Gearmesh and each other system in turn. Returns the names of the systems that failed. */
export async function turns(context: Context, peers: readonly Peer[]): Promise<string[]> {
  const { options, report } = context;
  const parts = PARTS.filter((part) => options.only.has(`W10${part}`));
  const failed = new Set<string>();
  const cluster = await startCluster({ nodeFlags: [...ENGINE_FLAGS, ...profileFlags(options.profile)] });
  const system = new Gearmesh(cluster, options.places);
  try {
    const unrest = watchUnrest(cluster);
    if (options.fill > 0) await fill(system, report, options.fill);
    // Warms up Gearmesh. The other systems warm up in `Peer.start`.
    await system.cyclesFor(options.seconds * WARM_LOADS);
    await system.submitFor(options.seconds * 2);
    if (options.only.has('W1b')) await system.submitManyFor(options.seconds * 2);
    await system.purge();
    for (let run = 1; run <= options.runs; run++) {
      const { seconds } = options;
      const entries = (): Promise<number> => appliedIndex(cluster);
      await takeTurn({ report, side: '', running: system, run, seconds, entries }, options.only);
      if (parts.length > 0) {
        await gearman({ cluster, report, run, seconds, compare: options.peers !== 'none' }, parts);
      }
      await system.purge();
      for (const peer of peers) {
        if (!failed.has(peer.name) && !(await peerTurn(context, peer, run))) failed.add(peer.name);
      }
    }
    if (parts.length > 0) gearmanSummary(report);
    const rss = cluster.nodes.map((node) => Math.round(residentBytes(node.pid) / MIB));
    const max = Math.max(...rss);
    report.add('mem', `resident memory of the nodes at the end: ${rss.join(', ')} MiB`, { max });
    const { leaderChanges, sickLines } = unrest();
    const counts = `${leaderChanges} changes of the leader and ${sickLines.length} events node.sick during all loads`;
    report.add('raft', [counts, ...sickLines].join('\n'), { leaderChanges, sickEvents: sickLines.length });
    await cluster.agreedHash();
    report.add('hash', 'all replicas agree', { agree: 1 });
  } catch (error) {
    process.stderr.write(`${cluster.logs()}\n`);
    throw error;
  } finally {
    if (options.profile !== undefined) await Promise.all(cluster.nodes.map((node) => node.end('SIGTERM')));
    await system.stop();
  }
  return [...failed];
}

/** Starts another system, runs the selected workloads on it, and stops it. Returns false if it failed and must not run again. */
async function peerTurn(context: Context, peer: Peer, run: number): Promise<boolean> {
  const { options, report } = context;
  const side = peer.name;
  // True if no workload of `TURN` is selected. That leaves at most W6, which is measured only in the first run.
  const hasNoTurn = !TURN.some((one) => options.only.has(one));
  if (run > 1 && (hasNoTurn || performance.now() > options.minutes * 60_000 * OTHERS_SHARE)) {
    if (!hasNoTurn) report.add('peers', 'no time for another turn', {}, { run, side });
    return true;
  }
  if (hasNoTurn && !options.only.has('W6')) return true;
  try {
    const running = await peer.start(options.places);
    try {
      if (run === 1) report.add('peers', `version ${running.version}; ${peer.durability}`, {}, { side });
      await takeTurn({ report, side, running, run, seconds: options.seconds }, options.only);
      if (run === 1) await failover(context, side, running);
    } finally {
      await running.stop();
    }
    return true;
  } catch (error) {
    report.add('peers', `failed, left out from here on: ${String(error)}`, {}, { run, side });
    return false;
  }
}

async function failover({ options, report }: Context, side: string, running: RunningPeer): Promise<void> {
  if (!options.only.has('W6') || running.failover === undefined) return;
  const spinBefore = spin();
  const times = sorted(await running.failover(Math.min(FAILOVERS_MAX, options.kills)));
  const [p50, max] = [percentile(times, 50), times.at(-1)!];
  report.add(
    'W6',
    `leader killed to next acknowledged submission, ${times.length} times: p50 ${p50.toFixed(0)} ms, max ${max.toFixed(0)} ms`,
    { p50, max },
    { side, speed: { spinBefore, spinAfter: spin() } },
  );
}
