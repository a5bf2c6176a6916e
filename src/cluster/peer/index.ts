import type { NetworkTransport, TransportOptions } from './options.js';
import { PeerTransport } from './transport.js';

export { DEFAULT_PEER_LIMITS, type PeerLimits } from './limits.js';
export type { NetworkTransport, PeerCheck, TransportOptions } from './options.js';

/** Creates the node-to-node transport: three WebSocket connections between each pair of nodes. */
export function createTransport(options: TransportOptions): NetworkTransport {
  return new PeerTransport(options);
}
