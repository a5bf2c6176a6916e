/**
 * `SubmitStream`, `Work` and the *transfers* `UploadPayload` and `DownloadPayload` on a WebSocket at the gRPC port. The path of a
 * WebSocket is that of its method. Each binary message is one message of the method. Text messages are a `Request` or a `Notice`.
 * A WebSocket closes with its call, except after a successful transfer: the next one may then follow.
 */

/**
 * A node offers WebSockets by this value of SETTINGS_MAX_HEADER_LIST_SIZE. SETTINGS need no round trip, and no proxy of gRPC passes
 * them on. A client of grpc-js can read only the standard ones. The value is just below the limit that Node.js has in any case.
 */
export const OFFER = 16_773_000;

/** Required header of the handshake, which no web page can set. With the value `IF_FIT`, a node that is not fit declines. */
export const STREAM_HEADER = 'gearmesh-stream';
export const IF_FIT = 'if-fit';
/** Header of the answer to a rejected call: its `Ending` as JSON, in base64. Any other refusal means that the call should use gRPC. */
export const STATUS_HEADER = 'gearmesh-status';

/** With the value `DOWNLOADS` in this header of a call of gRPC, a large payload or result arrives as a reference to its blob. */
export const BLOBS_HEADER = 'gearmesh-blobs';
export const DOWNLOADS = 'download';

/** Number of unwritten messages at which a stream is full, as in grpc-js. */
export const UNWRITTEN_MAX = 16;

/**
 * From the client. `end` is the half close. `watch` and `unwatch` begin and cancel a call of `WatchFitness` on this WebSocket. `next`
 * begins a further transfer.
 */
export type Request = 'end' | 'watch' | 'unwatch' | 'next';

/** The status of a call. */
export interface Ending {
  readonly code: number;
  readonly details: string;
  /** `grpc-status-details-bin`, in base64. */
  readonly trailer?: string | undefined;
}

/** From the node, as JSON. */
export interface Notice {
  /** The last message of a call. */
  readonly status?: Ending;
  /** The node has taken further messages of a transfer. The buffers of TCP hide that from a client on a slow line. */
  readonly progress?: true;
  /** A message of `WatchFitness`, in base64. */
  readonly report?: string;
  /** The status code with which `WatchFitness` has ended. */
  readonly reportsEnded?: number;
}
