import type { LogEntry } from '../../consensus/types.js';
import type { BlobRef } from '../../state/types.js';
import type { CallOptions } from './call-options.js';

/** Description of a snapshot: see `StateHead` in backup.proto. */
export interface StateHead {
  readonly index: number;
  readonly term: number;
  readonly level: number;
  readonly hash: string;
  readonly completeWall: number;
  readonly pages: number;
  readonly pageBytes: number;
  readonly jobs: number;
}

export interface StatePart {
  /** Only in the first part. */
  readonly head?: StateHead;
  readonly pages: readonly { readonly key: string; readonly bytes: Uint8Array }[];
  readonly blobs: readonly BlobRef[];
}

export interface ArchivedEntry extends LogEntry {
  /** Blobs that jobs refer to from this entry on. */
  readonly blobs: readonly BlobRef[];
  /** Hash of the state after this entry; '': not computed. */
  readonly hash: string;
}

export interface LogPart {
  /** The reader may take them out. A suspended generator would keep them in memory until its next part. */
  readonly entries: ArchivedEntry[];
  /** The entries so far contain all changes that were acknowledged before this wall ms; 0: no such statement. */
  readonly completeWall: number;
}

export interface LogCall extends CallOptions {
  /** See `ReadLogRequest` in backup.proto. */
  readonly storedIndex?: number;
}

/** The reads of a backup: see backup.proto. Each part is read from disk when the caller asks for it. */
export interface BackupApi {
  readState(call: CallOptions): AsyncIterable<StatePart>;
  /** Never ends without an error. */
  readLog(from: number, call: LogCall): AsyncIterable<LogPart>;
  readBlob(ref: BlobRef, call: CallOptions): AsyncIterable<Uint8Array>;
}
