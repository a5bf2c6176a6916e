import type { Channel } from './types.js';

/** All limits of the transport. Every queue and buffer in this folder is bounded by one of them. */
export interface PeerLimits {
  /** Maximum size of a frame in bytes. A longer frame is not sent. A longer received frame closes the connection. */
  readonly frameBytesMax: Readonly<Record<Channel, number>>;
  /** Maximum number of bytes queued for one peer. Above it `send` returns false. Must be at least `frameBytesMax`. */
  readonly queueBytesMax: Readonly<Record<Channel, number>>;
  /** Maximum number of values (numbers, strings, arrays, …) in one frame, and maximum nesting depth of arrays. */
  readonly frameValuesMax: number;
  readonly frameDepthMax: number;
  /** Maximum number of connections without a completed handshake. Above it the oldest one is closed. */
  readonly unauthenticatedMax: number;
  /** Maximum number of bytes that a connection may send before all three channels of its peer are connected. */
  readonly helloBytesMax: number;
  /** Maximum time from the TCP connection until all three channels are connected, in milliseconds. */
  readonly handshakeTimeoutMs: number;
  /** Maximum number of connected peers. */
  readonly linksMax: number;
  readonly pingIntervalMs: number;
  /** Time without a frame on the control channel after which the peer counts as lost, in milliseconds. */
  readonly silenceMaxMs: number;
  /** Backoff before the next dial, in milliseconds. It doubles with each failure from the minimum to the maximum. */
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

export const DEFAULT_PEER_LIMITS: PeerLimits = {
  frameBytesMax: { control: 4 * MIB, data: 32 * MIB, bulk: 8 * MIB },
  queueBytesMax: { control: 4 * MIB, data: 64 * MIB, bulk: 8 * MIB },
  frameValuesMax: 1_000_000,
  frameDepthMax: 32,
  unauthenticatedMax: 128,
  helloBytesMax: 64 * KIB,
  handshakeTimeoutMs: 5_000,
  linksMax: 64,
  pingIntervalMs: 1_000,
  silenceMaxMs: 3_000,
  backoffMinMs: 10,
  backoffMaxMs: 1_000,
};
