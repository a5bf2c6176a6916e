import type { DiskSpace } from '../contract/cluster.js';
import type { KnownCluster } from './known-cluster.js';
import type { StatusBoard } from './status.js';

/**
 * Returns where disk space for new jobs is left. Every node writes every log entry, whichever node received the job. A node whose
 * disk is nearly full may therefore still accept jobs: its disk has to store them in any case. However, a majority of the voters
 * must have space, so that the cluster continues even if all nearly full disks fill up. For an unreachable node, its last status
 * counts.
 */
export function findDiskSpace(cluster: KnownCluster, board: Pick<StatusBoard, 'of'>): DiskSpace {
  const { ownName, isDiskLow: isLow, members, membership } = cluster;
  let low = 0;
  for (const { name, raftId } of members) {
    const isNearlyFull = name === ownName ? isLow : board.of(name)?.status.diskLow === true;
    if (isNearlyFull && membership.voters.includes(raftId)) low++;
  }
  if (low > 0 && low * 2 >= membership.voters.length) return 'nowhere';
  return isLow ? 'elsewhere' : 'here';
}
