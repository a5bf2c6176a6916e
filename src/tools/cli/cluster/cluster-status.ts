import { ADMIN } from '../../../cluster/state/access/types.js';
import type { Client } from '../../../sdk/client/index.js';
import { counted } from '../output/plural.js';

/**
 * Returns how many nodes are reachable, e.g. "1 of 3 nodes reachable", if the cluster has no leader. Returns null if it has a
 * leader, or if the caller may not read its status.
 */
export async function leaderlessStatus(client: Client, signal?: AbortSignal): Promise<string | null> {
  if (!(await mayReadCluster(client, signal))) return null;
  const { leader, nodes, answeredBy } = await client.cluster.get({ consistency: 'eventual', signal });
  if (leader !== '') return null;
  const reachable = nodes.filter((node) => node.reachable || node.name === answeredBy);
  return `${reachable.length} of ${counted(nodes.length, 'node')} reachable`;
}

/** True if the caller may read the status and the settings. Checks the grants, because nodes log and count every denied call. */
export async function mayReadCluster(client: Client, signal?: AbortSignal): Promise<boolean> {
  const { principal, mode, grants } = await client.access.whoAmI({ signal });
  if (mode === 'off' || principal === ADMIN) return true;
  // The node executes the call, and counts all other calls of this caller too.
  if (mode === 'count' && grants.length === 0) return true;
  return grants.some(
    ({ role, namespace, function: fn }) =>
      ['viewer', 'operator', 'admin', 'monitor'].includes(role) && namespace === '*' && fn === '*',
  );
}
