import type { PeerFrame } from '../../peer/types.js';
import type { Blobs } from '../blobs/blobs.js';
import type { BatchRouter } from '../proposals/batch-router.js';
import type { PeerChecks } from '../replication/peer-checks.js';
import type { LiveData } from '../serving/live-data.js';
import type { Snapshots } from '../snapshots/snapshots.js';

/** The parts of the engine that process frames of other members. */
export interface Receivers {
  readonly checks: PeerChecks;
  readonly router: BatchRouter;
  readonly liveData: LiveData;
  readonly snapshots: Snapshots;
  readonly blobs: Blobs;
}

/** Passes a frame of a member to the part that processes its type. Throws MalformedBytesError. */
export function receive(to: Receivers, from: string, frame: PeerFrame): void {
  switch (frame.type) {
    case 'raft':
      to.checks.receiveRaft(from, frame.messages);
      return;
    case 'batch':
      to.router.receiveBatch(from, frame);
      return;
    case 'batch-refused':
      to.router.batchRefused(from, frame);
      return;
    case 'events':
      to.liveData.frame(from, frame.bytes);
      return;
    case 'piece':
      to.snapshots.piece(from, frame);
      return;
    case 'piece-taken':
      to.snapshots.pieceTaken(from, frame);
      return;
    default:
      to.blobs.frame(from, frame);
  }
}
