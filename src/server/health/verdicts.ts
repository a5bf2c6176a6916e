/**
 * The verdicts that load balancers and Kubernetes act on. They tolerate an election, because all nodes lack a leader during it, and a
 * load balancer would then have no node left. docs/internals/code.md lists them beside the quicker verdicts for clients.
 */
import type { LeaderlessTime, NodeHealth } from './node-health.js';

/** A node that has known no leader for this time is not waiting for an election: it is cut off, or the majority is lost. */
const ELECTION_MS_MAX = 10_000;

export const NOT_READY: Readonly<Record<Exclude<NodeHealth['phase'], 'ready'>, string>> = {
  starting: 'the node is starting: it is reading its disk',
  forming: 'the node waits for the other nodes to form the cluster or to add it',
  'catching-up': 'the node is catching up with the log',
  draining: 'the node is stopping, or was removed from its cluster: it accepts no new work',
  stopped: 'the node has stopped',
};

/** The verdict of `/readyz`. */
export function readinessOf({
  phase,
  diskSpace,
  leader,
  leaderless,
  problem,
}: NodeHealth): [ok: boolean, reason: string] {
  if (phase !== 'ready') return [false, NOT_READY[phase]];
  if (leaderless.minMs >= ELECTION_MS_MAX) {
    const cause = 'a majority of the nodes is not running or cannot reach each other';
    return [false, `no leader for ${Math.floor(leaderless.minMs / 1_000)} s: ${cause}`];
  }
  if (problem !== undefined) return [false, `${problem.text}; other nodes accept new jobs`];
  if (leader === '') return [true, 'a leader is being elected; calls wait for it'];
  if (diskSpace !== 'nowhere') return [true, 'the node accepts work'];
  return [true, 'the node serves workers and refuses new jobs: the disks of too many nodes are nearly full'];
}

/** What a node serves. Each level includes those before it. */
export const SERVES = { nothing: 0, diagnosis: 1, workers: 2, newJobs: 3 } as const;

/** The verdict of gRPC health: a level of `SERVES`. `leaderlessMs` is the time without a leader from which only diagnosis is left. */
export function serviceLevelOf({ phase, leaderless, problem }: NodeHealth, leaderlessMs: number): number {
  if (phase === 'draining' || phase === 'stopped') return SERVES.nothing;
  if (phase !== 'ready' || leaderless.maxMs >= leaderlessMs || problem?.diverts === 'all')
    return SERVES.diagnosis;
  return problem === undefined ? SERVES.newJobs : SERVES.workers;
}

/** The verdict for a node that delays its stop: true if the majority counts as lost, so that the stop does no further harm. */
export function isMajorityLost({ maxMs }: LeaderlessTime): boolean {
  return maxMs >= ELECTION_MS_MAX;
}
