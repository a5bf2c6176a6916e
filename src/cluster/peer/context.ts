import type { Log } from '../../shared/base/log.js';
import type { Clock } from '../../shared/base/time/clock.js';
import type { Random } from '../../shared/common/random.js';
import type { PeerTerminator } from '../../shared/tls/types.js';
import type { PeerLimits } from './limits.js';
import type { Names } from './names.js';
import type { Hello, PeerHandler } from './types.js';

/** Context shared by the parts of one transport. */
export interface PeerContext {
  readonly name: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: PeerLimits;
  readonly log: Log;
  readonly terminator: PeerTerminator;
  readonly names: Names;
  readonly handler: PeerHandler;
  /** Returns the hosts of a node in this node's own list of peers. */
  hostsOf(name: string): readonly string[];
  /** Returns this node's current hello. */
  ownHello(): Hello;
  /** Reports a connection that was closed because of invalid or missing data. */
  reportDropped(remote: string, reason: string): void;
}

/** Start of the URL path of a channel's WebSocket. The name of the channel is appended. */
export const CHANNEL_PATH = '/gearmesh/peer/v1/';
/** Path that returns status 200 for a GET request while the process works. Used by `probe`. */
export const ALIVE_PATH = '/gearmesh/peer/v1/alive';
/** Path of the POST request that carries an `Announcement` as JSON. */
export const ANNOUNCE_PATH = '/gearmesh/peer/v1/announce';
