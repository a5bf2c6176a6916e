import type { SimCluster } from './cluster.js';
import type { InvariantChecker } from './invariant-checker.js';
import { checkTables } from './tables.js';

/**
 * Time within which all jobs and sessions must have ended after the load, in virtual milliseconds. Sessions without a
 * worker end within their grace period.
 */
const REST_MS = 60_000;
const CHECK_MS = 250;

/**
 * Returns the reason why the cluster is not at rest yet. Null if all expected nodes are ready and have applied the same entries.
 */
export function whyNotAtRest(cluster: SimCluster): string | null {
  const indexes = new Set<number>();
  for (const { name, node } of cluster.expected) {
    if (node?.phase !== 'ready') return `${name} is ${node?.phase ?? 'down'}`;
    indexes.add(node.booted?.core.appliedIndex ?? -1);
  }
  return indexes.size > 1 ? `replicas are at the indexes ${[...indexes].join(', ')}` : null;
}

/** Checks the cluster after the load: no running jobs or sessions, no missing blobs, no log above its size limit, and equal replicas. */
export async function checkAtRest(cluster: SimCluster, invariants: InvariantChecker): Promise<void> {
  const { world } = cluster;
  const deadline = world.now + REST_MS;
  let reason: string | null;
  do {
    await world.run(world.now + CHECK_MS, () => false);
    reason = whyNotAtRest(cluster) ?? whyNotReleased(cluster);
  } while (reason !== null && world.now < deadline);
  if (reason !== null)
    invariants.report('baseline', `not at rest ${REST_MS} ms after the load ended: ${reason}`);
  const hashes = new Set<string>();
  for (const { name, node } of cluster.nodes) {
    const parts = node?.booted;
    if (parts === undefined || parts === null) continue;
    checkTables(name, parts.core, (rule, text) => invariants.report(rule, text));
    hashes.add(`${parts.core.appliedIndex}:${parts.core.stateHash()}`);
    const maxBytes = cluster.logBytesMax;
    if (parts.wal.bytes > maxBytes)
      invariants.report(
        'baseline',
        `the log of ${name} has ${parts.wal.bytes} bytes; the limit at rest is ${maxBytes}`,
      );
  }
  invariants.checkAttachments();
  if (hashes.size > 1)
    invariants.report('replicas-differ', `replicas differ at rest (index:hash): ${[...hashes].join(' ')}`);
}

function whyNotReleased(cluster: SimCluster): string | null {
  for (const { name, node } of cluster.expected) {
    const counts = node?.booted?.core.counts();
    if (counts === undefined) return `${name} is down`;
    if (counts.running > 0) return `${name} has ${counts.running} running jobs`;
    const { missing } = node!.engine!.blobs.statistics;
    // Damage shows only when a blob is read, so faults can destroy all copies one after the other.
    if (missing > cluster.damagedBlobs.size) return `${name} lacks ${missing} blobs`;
    if (counts.sessions > 0) return `${name} has ${counts.sessions} sessions`;
  }
  return null;
}
