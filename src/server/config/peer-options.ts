import { bytes } from './option.js';

const MiB = 2 ** 20;
const GiB = 2 ** 30;

/** The settings of the links between nodes. */
export const PEER_OPTIONS = {
  'peer-control-queue-bytes': bytes(4 * MiB, {
    section: 'Peers',
    min: 4 * MiB,
    max: GiB,
    help: 'Size of the queue of votes and heartbeats for each peer. When the queue is full, further messages are dropped and sent again later.',
  }),
  'peer-data-queue-bytes': bytes(64 * MiB, {
    section: 'Peers',
    min: 32 * MiB,
    max: 4 * GiB,
    help: 'Size of the queue of log entries and job events for each peer. When the queue is full, further messages are dropped. Log entries are sent again later; watchers can miss data chunks and progress reports.',
  }),
  'peer-bulk-queue-bytes': bytes(8 * MiB, {
    section: 'Peers',
    min: 8 * MiB,
    max: 4 * GiB,
    help: 'Size of the queue of snapshots and blobs for each peer. When the queue is full, sending waits.',
  }),
};
