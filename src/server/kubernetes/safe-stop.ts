/**
 * Keeps the majority while Kubernetes replaces pods. The controller of a StatefulSet deletes the last outdated pod even if a pod
 * with a lower number is down, and ignores the disruption budget. So a node continues after SIGTERM until it is not needed.
 */

import type { Log } from '../../base/log.js';
import type { Clock } from '../../base/time/clock.js';
import { checkRestart, type RestartCheck } from '../../health/restart-check.js';
import type { ClusterView, NodeApi } from '../../node/index.js';
import { DeletedError, type StatefulSet } from './stateful-set.js';

const CHECK_INTERVAL_MS = 1_000;
/** After this time without a leader, the majority counts as lost, and a stop does no further harm. An election is shorter. */
const LEADERLESS_MAX_MS = 10_000;
/** A smaller cluster loses its majority with each restart, so waiting does not help. */
const NODES_MIN = 3;
/** Versions whose nodes stop without this check. */
const STOPS_AT_ONCE = /^0\.[12]\./;

type View = Pick<ClusterView, 'leader' | 'members'>;

/** Checks whether a majority remains without the node `name`, and without the nodes that `isLeaving` selects. */
function checkStop(
  { leader, members }: View,
  name: string,
  isLeaving: (name: string) => boolean,
): RestartCheck {
  if (members.length < NODES_MIN && !isLeaving(name)) return { ok: true, reason: '' };
  const nodes = members.map((one) => (isLeaving(one.name) ? { ...one, condition: 'scaled down' } : one));
  // Replicas that differ are no reason to wait, because their repair needs a restart.
  return checkRestart({ leader, hashDisagreement: '', nodes }, name);
}

/** Resolves once the node can stop without taking the majority, or once the whole cluster is being stopped. */
export async function safeToStop(
  node: Pick<NodeApi, 'name' | 'phase' | 'cluster'>,
  set: Pick<StatefulSet, 'prefix' | 'replicas'>,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): Promise<void> {
  let replicas = Infinity;
  let ledAtMs = clock.monotonicMs();
  let logged = '';
  const isLeaving = (name: string): boolean =>
    name.startsWith(`${set.prefix}-`) && Number(name.slice(set.prefix.length + 1)) >= replicas;
  while (node.phase === 'ready' || node.phase === 'catching-up') {
    replicas = await set.replicas().catch((error) => (error instanceof DeletedError ? 0 : replicas));
    const view = await node.cluster({ consistency: 'eventual', minRevision: 0 }).catch(() => null);
    if (replicas === 0 || view === null || !view.members.some(({ name }) => name === node.name)) return;
    const nowMs = clock.monotonicMs();
    if (view.leader !== '') ledAtMs = nowMs;
    let { ok, reason } = checkStop(view, node.name, isLeaving);
    // A member that is removed while it runs hands over its workers and blobs, and never counts as a failed voter.
    if (ok && isLeaving(node.name) && replicas >= NODES_MIN) {
      ok = false;
      reason = 'the leader has not removed it yet, which needs feature level 5';
    }
    if (ok || nowMs - ledAtMs >= LEADERLESS_MAX_MS) return;
    if (reason !== logged) log.warn('kubernetes.stop_delayed', {}, reason);
    logged = reason;
    await new Promise<void>((resolve) => clock.setTimer(CHECK_INTERVAL_MS, resolve));
  }
}

/**
 * Returns why this node must not report ready, or null. The controller replaces the next pod only while all updated pods are
 * ready, so this protects a node of an older release that the majority needs. That node keeps serving the clients.
 */
export function rolloutObstacle(view: View): string | null {
  for (const { name, version, condition } of view.members) {
    if (condition !== 'serving' || !STOPS_AT_ONCE.test(version)) continue;
    const { ok, reason } = checkStop(view, name, () => false);
    if (!ok) return `the node delays the update of ${name}, which runs version ${version}: ${reason}`;
  }
  return null;
}
