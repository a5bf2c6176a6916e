import type { RaftMessage } from '../consensus/types.js';

export interface PeerAddress {
  /** Node name, e.g. `n1`. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/** Version of the frames and the handshake. Two nodes connect only if their versions are equal. */
export const PROTOCOL = 1;

/**
 * First frame from each side. Nodes of another cluster or with an unexpected disk are rejected. The hello does not contain the
 * node's incarnation, because that number is assigned through the log, after the nodes have connected. Each batch contains the
 * incarnation instead.
 */
export interface Hello {
  readonly protocol: number;
  /**
   * Feature level of the sender's state. A receiver that does not support this level could not apply the commands and snapshots
   * of the sender, and rejects the connection.
   */
  readonly featureLevel: number;
  readonly name: string;
  readonly diskId: string;
  /** Null while the node does not belong to a cluster. */
  readonly clusterId: string | null;
  readonly clusterName: string;
  /**
   * Log index of the newest list of members that the node knows; 0 if it knows none, or if this list does not contain the
   * node's disk.
   */
  readonly configuration: number;
  /** Addresses at which others reach this node, as `host:port`. */
  readonly grpc: string;
  readonly http: string;
  readonly peer: string;
  readonly version: string;
}

/** What a node sends to a node with which it may have no link, in order to join, or to learn the current members. */
export interface Announcement extends Pick<Hello, 'name' | 'diskId' | 'clusterId' | 'clusterName' | 'peer'> {
  /** Highest feature level that the sender supports. */
  readonly supports: number;
}

/** Channels to one peer. Each has its own connection, so that control frames never queue behind bulk data. */
export const CHANNELS = ['control', 'data', 'bulk'] as const;
export type Channel = (typeof CHANNELS)[number];

/**
 * Frames between nodes. Entries and batches are opaque bytes, encoded once by their origin.
 * - `raft` carries consensus messages.
 * - `batch` carries a batch to the leader. `batch-refused` asks the origin to send its batches again from the number
 *   `resendFrom` on, because one is missing, the leader was busy, or a new leader is ready.
 * - `events` carries data and progress of running jobs, subscriptions to them, and wake-ups for workers.
 * - `ask` is a request; `answer` or `refuse` is the response with the same `id`.
 * - `told` is an intermediate report on a request.
 * - `unask` cancels a request: the sender no longer waits for the response.
 */
export type PeerFrame =
  | { readonly type: 'raft'; readonly messages: readonly RaftMessage[] }
  | {
      readonly type: 'batch';
      readonly incarnation: number;
      readonly number: number;
      readonly bytes: Uint8Array;
    }
  | {
      readonly type: 'batch-refused';
      readonly incarnation: number;
      readonly resendFrom: number;
      readonly reason: string;
    }
  | { readonly type: 'events'; readonly bytes: Uint8Array }
  | { readonly type: 'ask'; readonly id: number; readonly topic: string; readonly body: unknown }
  | { readonly type: 'answer'; readonly id: number; readonly body: unknown }
  | { readonly type: 'refuse'; readonly id: number; readonly reason: string; readonly body: unknown }
  | { readonly type: 'told'; readonly id: number; readonly body: unknown }
  | { readonly type: 'unask'; readonly id: number }
  /**
   * Confirms that the receiver of a snapshot has written all pieces up to `piece`. If `refusal` is not empty, the frame reports
   * instead that the transfer was aborted.
   */
  | {
      readonly type: 'piece-taken';
      readonly transfer: number;
      readonly piece: number;
      readonly refusal: string;
    }
  /**
   * Transfer of a blob. The node that starts the transfer chooses the number in `transfer`. `blob-put` sends the blob, `blob-get`
   * requests it from chunk `from` on. In the further frames, `fetch` is true if the transfer began with `blob-get`. `blob-piece`
   * and `blob-end` are sent on the bulk channel, and never before the `blob-put` of their transfer.
   */
  | {
      readonly type: 'blob-put';
      readonly transfer: number;
      readonly id: string;
      /** Size in bytes and SHA-256 digest if they are already known; otherwise 0 and an empty array. */
      readonly size: number;
      readonly digest: Uint8Array;
    }
  | {
      readonly type: 'blob-get';
      readonly transfer: number;
      readonly id: string;
      readonly size: number;
      readonly digest: Uint8Array;
      readonly from: number;
    }
  | {
      readonly type: 'blob-piece';
      readonly transfer: number;
      readonly fetch: boolean;
      readonly number: number;
      readonly bytes: Uint8Array;
    }
  | {
      readonly type: 'blob-end';
      readonly transfer: number;
      readonly fetch: boolean;
      readonly size: number;
      readonly digest: Uint8Array;
    }
  /**
   * Confirms that the receiver has processed `count` chunks. It has written them to disk (`blob-put`) or passed them to their
   * reader (`blob-get`). If `sealed` is true, the transfer is complete, and after a `blob-put` the blob is durable.
   */
  | {
      readonly type: 'blob-taken';
      readonly transfer: number;
      readonly fetch: boolean;
      readonly count: number;
      readonly sealed: boolean;
    }
  /** One side aborted the transfer. */
  | {
      readonly type: 'blob-stop';
      readonly transfer: number;
      readonly fetch: boolean;
      readonly reason: string;
    }
  /** No job refers to the blob or ever will, so the receiver can delete it. */
  | { readonly type: 'blob-drop'; readonly id: string }
  /** Part of a snapshot, on the bulk channel. */
  | {
      readonly type: 'piece';
      readonly transfer: number;
      readonly piece: number;
      readonly last: boolean;
      readonly body: unknown;
    };

export type LostReason = 'closed' | 'refused' | 'timeout' | 'rejected';

export interface PeerHandler {
  /** Returns null to accept the peer, or a reason to reject it, which both nodes log. */
  hello(theirs: Hello): string | null;
  /** Returns the answer, a JSON value. The sender has a certificate for the host in `peer`, which proves nothing about its name. */
  announced(theirs: Announcement): unknown;
  /** Called when all channels to the peer are connected. */
  connected(name: string, hello: Hello): void;
  /** Called when a connection was lost or a connection attempt failed (`refused`: no process listens at the address). */
  lost(name: string, reason: LostReason): void;
  /** Throws `MalformedBytesError` if the content of the frame is invalid. The connection is then closed. */
  frame(from: string, frame: PeerFrame): void;
}

/**
 * Node-to-node transport. Frames on one channel arrive in order or not at all. A lost connection loses the frames in
 * transit.
 */
export interface Transport {
  listen(handler: PeerHandler): Promise<void>;
  /**
   * Replaces the set of peers that this node connects to, and ends the connections to peers that are no longer in it. This
   * node's own name is ignored. With TLS, a node can connect only if it is in the set and its certificate is valid for its host
   * in the set. In plain text, only `PeerHandler.hello` decides which nodes may connect. A name can have several addresses, which
   * are tried in turn.
   */
  setPeers(peers: readonly PeerAddress[]): void;
  /**
   * Sets the hello for new connections. A changed disk id closes all connections, because peers identify this node by its
   * disk id.
   */
  setHello(hello: Hello): void;
  /**
   * Returns false if the frame was not accepted: the peer is not connected, its queue for this channel is full, or the frame is
   * too long.
   */
  send(to: string, channel: Channel, frame: PeerFrame): boolean;
  /**
   * Sends the collected frames now instead of at the end of the turn. Call it before doing more work in the same turn, if other
   * nodes are waiting for these frames.
   */
  flush(): void;
  /** Returns the number of bytes queued for this peer on this channel. */
  queued(to: string, channel: Channel): number;
  isConnected(name: string): boolean;
  hello(name: string): Hello | null;
  /**
   * Checks at once, without waiting for a backoff, if the peer responds. Resolves to true if it does within `timeoutMs`. An answer
   * to a TLS handshake counts as a response, even if the handshake fails.
   */
  probe(name: string, timeoutMs: number): Promise<boolean>;
  /** Sends the announcement over a connection of its own. Resolves to the answer; to null if there is none. */
  announce(to: PeerAddress, own: Announcement): Promise<unknown>;
  close(): Promise<void>;
}
