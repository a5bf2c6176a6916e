import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { startWaiterGrace } from '../jobs/waiters.js';
import type { NodeState } from '../nodes.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweep.js';

/**
 * Retires an incarnation. The leader logs this command for a node that is unreachable or too far behind. A node that stops
 * proposes the command for itself.
 */
export function nodeDown(state: State, reader: ByteReader): void {
  const node = state.nodes.live(readCount(reader));
  if (node !== null) retire(state, node);
}

/**
 * Ends an incarnation: its batches are no longer applied, and a sweep detaches its sessions. Clients that waited for jobs at this
 * node still count as waiting until their grace period ends.
 */
export function retire(state: State, node: NodeState): void {
  if (!node.up) return;
  state.nodes.retire(node);
  addSweep(state, SWEEP.detach, node.incarnation, 0);
  startWaiterGrace(state, node);
  state.effects.nodeRetired(node.incarnation);
}
