/* Storage that a node provides to the state machine. */

/** Stores bytes outside the JavaScript heap. Handles are node-local and never part of the replicated state; `put` returns positive ones. */
export interface BodyStore {
  put(bytes: Uint8Array): number;
  /** Returns a view that is valid until `release` of this handle. */
  get(handle: number): Uint8Array;
  /** Number of bytes that `get` returns, without creating a view. */
  length(handle: number): number;
  release(handle: number): void;
  readonly bytes: number;
}

/** `page`: a large body in the form of its snapshot page. `body`: a smaller one. `image`: a page of jobs. */
export type SpillKind = 'page' | 'body' | 'image';

/**
 * Stores pages and bodies of jobs that do not fit into memory. Handles are node-local and never part of the replicated state; 0 is no
 * handle. The content does not survive the process.
 */
export interface SpillStore {
  /** False while the disk is full or too slow: no further page may be stored. */
  readonly accepts: boolean;
  /** Copies the bytes. The content of the handle begins with `head`. */
  put(bytes: Uint8Array, kind: SpillKind, head?: Uint8Array): number;
  /** Returns a view on the `length` bytes of this handle, valid until the next `get`. Throws if the disk fails. */
  get(handle: number, length: number): Uint8Array;
  release(handle: number, length: number): void;
  /** True if some content should be stored again now to free disk space, even while `accepts` is false: see `isScattered`. */
  readonly isWasteful: boolean;
  /** True if the file with this content is mostly unused. Put the content again and release this handle to free the file. */
  isScattered(handle: number): boolean;
}

/** A body above this size has a snapshot page of its own, which a snapshot can share with the spill store. */
export const OWN_PAGE_BYTES = 8_192;
/** Start of the key of such a page. */
export const OWN_PAGE_PREFIX = 'blob/';

/** Content of a `SpillStore`. */
export interface SpillRecord {
  readonly handle: number;
  readonly length: number;
}

export interface SpillOptions {
  readonly store: SpillStore;
  /** Approximate memory limit for records and payloads of jobs. Above it, pages move to `store`. */
  readonly memoryBytes: number;
  /** Share of the memory beside the records that bodies may use now. Default: 1. */
  readonly bodyShare?: (() => number) | undefined;
}
