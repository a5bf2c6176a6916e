import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import type { AnswerRoom, ReadOptions } from '../contract/call-options.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';

/** What a read waits for before it loads its answer. */

type AnswerSize = (core: Core) => number;

/** Size of an answer that is not known before it is loaded. The edges end a page at about this size. */
export const pageBytes: AnswerSize = () => 1 << 20;
/** Size of an answer that need not wait. */
export const small: AnswerSize = () => 0;

/** Waits until the state of this node is as new as the caller requires. */
export async function waitForState(reads: LinearizableReads, options: ReadOptions): Promise<void> {
  if (options.minRevision > 0) await reads.atLeast(options.minRevision, options.signal);
  if (options.consistency === 'linearizable') await reads.linearizable(options.signal);
}

/** Returns no promise if the answer has room at once. */
export function waitForRoom(room: AnswerRoom, bytes: number): Promise<void> | undefined {
  return room.reserve(bytes)?.then((hasRoom) => {
    if (!hasRoom) throw new GearmeshError('CANCELLED');
  });
}
