/**
 * Keeps the majority while Kubernetes replaces pods. The controller of a StatefulSet deletes the last outdated pod even if a pod
 * with a lower number is down, and ignores the disruption budget. So a node continues after SIGTERM until it is not needed.
 */

import type { NodeApi } from '../../../cluster/node/index.js';
import type { Log } from '../../../shared/base/log.js';
import { type Clock, sleep } from '../../../shared/base/time/clock.js';
import type { Random } from '../../../shared/common/random.js';
import { LeaderClock } from '../../health/node-health.js';
import type { RestartCheck } from '../../health/restart-check.js';
import { isMajorityLost } from '../../health/verdicts.js';
import { DeletedError, type StatefulSet } from './stateful-set.js';
import { checkStop, type StopTurns, scaledDown, type View } from './stop-turns.js';

/** Longest time between two checks. The time varies, so that two nodes do not claim a turn at the same moment again and again. */
const CHECK_INTERVAL_MS = 1_000;
/**
 * If all pods were deleted and Kubernetes has not created a missing one for this time, the cluster counts as deleted. The scale shows
 * no other sign of the deletion of the namespace, or of a deletion in the foreground: both wait for the end of the pods.
 */
const ABANDONED_MS = 60_000;
const DELETED = { replicas: 0, pods: 0 };
/** A smaller cluster loses its majority with each restart, so waiting does not help. */
const NODES_MIN = 3;

/** Resolves once the node can stop without taking the majority, or once the whole cluster is being stopped. */
export async function safeToStop(
  node: Pick<NodeApi, 'name' | 'phase' | 'cluster'>,
  set: Pick<StatefulSet, 'prefix' | 'scale'>,
  turns: Pick<StopTurns, 'signalled' | 'request' | 'areAllSignalled'>,
  { clock, random, log }: { readonly clock: Clock; readonly random: Random; readonly log: Log },
): Promise<void> {
  let replicas = Infinity;
  const leaderClock = new LeaderClock(clock);
  let wantedAtMs = clock.monotonicMs();
  let logged = '';
  const isLeaving = (name: string): boolean =>
    name.startsWith(`${set.prefix}-`) && Number(name.slice(set.prefix.length + 1)) >= replicas;
  const check = async (view: View): Promise<RestartCheck> => {
    const leaving = view.members.map(({ name }) => name).filter(isLeaving);
    if (view.members.length < NODES_MIN && !isLeaving(node.name)) return { ok: true, reason: '' };
    // A claim could delay the turn of another node, so a node makes none that its own view rules out.
    const own = checkStop(view, node.name, scaledDown(leaving));
    if (!own.ok) return own;
    // A member that is removed while it runs hands over its workers and blobs, and never counts as a failed voter.
    if (isLeaving(node.name) && replicas >= NODES_MIN)
      return { ok: false, reason: 'the leader has not removed it yet' };
    return turns.request(view.leader, leaving);
  };
  turns.signalled();
  while (node.phase === 'ready' || node.phase === 'catching-up') {
    const scale = await set.scale().catch((error) => (error instanceof DeletedError ? DELETED : null));
    replicas = scale?.replicas ?? replicas;
    const view = await node.cluster({ consistency: 'eventual', minRevision: 0 }).catch(() => null);
    if (replicas === 0 || view === null || !view.members.some(({ name }) => name === node.name)) return;
    const nowMs = clock.monotonicMs();
    leaderClock.observe(view.leader);
    const { leaderless } = leaderClock;
    const { ok, reason } = await check(view);
    if (ok || isMajorityLost(leaderless)) return;
    const hasAllPods = scale !== null && scale.pods >= replicas;
    if (hasAllPods || !(await turns.areAllSignalled(view))) wantedAtMs = nowMs;
    if (nowMs - wantedAtMs >= ABANDONED_MS) return;
    if (reason !== logged) log.warn('kubernetes.stop_delayed', {}, reason);
    logged = reason;
    const delayMs = CHECK_INTERVAL_MS - random.below(CHECK_INTERVAL_MS / 4);
    await sleep(clock, delayMs);
  }
}
