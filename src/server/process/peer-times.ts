import { slownessOf } from '../../cluster/node/index.js';
import { DEFAULT_PEER_LIMITS } from '../../cluster/peer/index.js';
import type { ServerConfig } from '../config/index.js';

/** The time limits of connections between nodes. They grow with the timeouts of the cluster. */
export function peerTimes({ values }: ServerConfig): { handshakeTimeoutMs: number; silenceMaxMs: number } {
  const slowness = slownessOf({
    electionTimeoutMs: values['election-timeout-ms'],
    nodeDownMs: values['node-down-ms'],
  });
  return {
    handshakeTimeoutMs: Math.round(DEFAULT_PEER_LIMITS.handshakeTimeoutMs * slowness),
    silenceMaxMs: Math.round(DEFAULT_PEER_LIMITS.silenceMaxMs * slowness),
  };
}
