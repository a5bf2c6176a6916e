import type { Log } from '../../shared/base/log.js';
import type { Clock } from '../../shared/base/time/clock.js';
import type { Random } from '../../shared/common/random.js';
import type { PeerTerminator } from '../../shared/tls/types.js';
import type { PeerLimits } from './limits.js';
import type { Channel, Transport } from './types.js';

export interface TransportOptions {
  readonly clock: Clock;
  /**
   * Source for the jitter of the backoff and for the tokens that link the three channels of a peer. Default: the system's random
   * source.
   */
  readonly random?: Random;
  /** Port 0 selects a free port, see `NetworkTransport.port`. */
  readonly listen: { readonly host: string; readonly port: number };
  /** TLS for the connections that this node accepts and opens. */
  readonly terminator: PeerTerminator;
  /** Name of this node. Of two nodes, the one whose name sorts first dials the other. */
  readonly name: string;
  readonly log: Log;
  readonly limits?: Partial<PeerLimits>;
}

/** Totals since this peer connected for the first time, for metrics. */
export interface PeerTraffic {
  readonly peer: string;
  readonly channel: Channel;
  readonly sentBytes: number;
  readonly receivedBytes: number;
  readonly sentFrames: number;
  readonly receivedFrames: number;
}

/** State of the connection to a peer. Problems are texts for people. */
export interface PeerCheck {
  readonly name: string;
  readonly address: string;
  readonly isConnected: boolean;
  /** Why a new connection from this node does not reach the process of the peer; null if it does. */
  readonly portProblem: string | null;
  /** Why the last dial has failed; null if it has not, or if the peer dials this node. */
  readonly dialProblem: string | null;
}

/** Transport over network sockets, with counters for operators. */
export interface NetworkTransport extends Transport {
  /** Port of the listener; 0 before `listen` has resolved. */
  readonly port: number;
  readonly connectedNames: readonly string[];
  /** Tries the port of each named peer, whichever of the two nodes dials. Leaves out unknown names, and changes no connection. */
  checkPeers(names: readonly string[], timeoutMs: number): Promise<PeerCheck[]>;
  /** True if each address of the peer refuses a new connection, so that its process does not run. */
  refuses(name: string, timeoutMs: number): Promise<boolean>;
  traffic(): readonly PeerTraffic[];
  /** Number of connections closed because they sent malformed data, or exceeded a limit on size, time or pending handshakes. */
  readonly droppedConnections: number;
  /** Number of frames that `send` rejected because the queue was full or the frame was too long. */
  readonly refusedFrames: number;
}
