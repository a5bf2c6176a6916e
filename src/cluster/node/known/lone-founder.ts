/**
 * A node that lists no other peer forms a cluster whenever its disk is empty, because it cannot know whether the disk is new or lost.
 * Rule: such a node is never one of several members. Otherwise the loss of its disk would create a second cluster.
 */
import { GearmeshError } from '../../state/errors.js';
import type { NodeOptions } from '../contract/options.js';
import type { Member } from './members.js';

type Options = Pick<NodeOptions, 'name' | 'foundsAlone' | 'scale'>;

/** Returns the reason why this node must not serve with these members; null if it may. */
export function loneFounderError(
  { name, foundsAlone }: Options,
  members: readonly Pick<Member, 'name' | 'peer'>[],
): GearmeshError | null {
  if (!foundsAlone || members.length < 2) return null;
  const peers = members.map((member) => `${member.name}=${member.peer}`).join(',');
  const message =
    `${name} lists no other node in its peers, so it would found a second cluster after the loss of its disk: ` +
    `restart it with --peers ${peers}`;
  return new GearmeshError('WRONG_STATE', { message });
}

/** A StatefulSet can grow without a change of the peers, so its node checks before it forms a cluster. Rejects if it must not. */
export async function checkOnlyReplica({ foundsAlone, scale }: Options): Promise<void> {
  const replicas = foundsAlone && scale ? await scale.replicas() : 1;
  if (replicas < 2) return;
  throw new Error(
    `the StatefulSet has ${replicas} replicas, which may have the data of a cluster: set --replicas to ${Math.min(replicas, 3)}`,
  );
}
