import type { LogEntry } from '../../../proto/gen/gearmesh/v1/backup.js';
import { encodeEntry, entryWall } from '../../cluster/state/index.js';
import { ByteReader } from '../../shared/base/bytes.js';

/**
 * The two clocks of a log entry. A state has the stamp of its last entry with clocks. A cluster that continues from old copies of its
 * disks repeats indexes and terms, but no stamp, so a stamp identifies the history up to its entry.
 */
export interface Stamp {
  readonly elapsedUs: number;
  readonly wall: number;
}

/** A point in one history of a cluster. */
export interface Position {
  readonly index: number;
  readonly stamp: Stamp;
  /** Wall ms. The log up to `index` contains all changes that were acknowledged before this time. */
  readonly until: number;
}

/** Less than any restart of a cluster takes. */
const OUTAGE_MS_MIN = 100;

/** Null for an entry without clocks: a change of the membership, or the first entry of a leader. */
export function stampOfEntry({ membership, data }: Pick<LogEntry, 'membership' | 'data'>): Stamp | null {
  const wall = membership ? null : entryWall(data);
  return wall === null ? null : { elapsedUs: new ByteReader(data, 1).f64(), wall };
}

/** Reads the page `meta` of a snapshot, whose beginning is the same at all feature levels: see `MetaPage`. */
export function stampOfState(meta: Uint8Array): Stamp {
  const reader = new ByteReader(meta, 8 + 4 + 4); // after the version of the page, format and level
  reader.string(); // name of the cluster
  reader.raw(3 * 8); // index, partition and restore epoch
  return { elapsedUs: reader.f64(), wall: reader.f64() };
}

/** Returns the stamp of the last entry up to `index` that has one. */
export function stampAt(entries: readonly LogEntry[], index: number): Stamp | null {
  const entry = entries.findLast((one) => one.index <= index && stampOfEntry(one) !== null);
  return entry === undefined ? null : stampOfEntry(entry);
}

/** The wall clock of a state never goes back, so it can be ahead of that of its last entry. */
export const matches = (state: Stamp, entry: Stamp): boolean =>
  state.elapsedUs === entry.elapsedUs && entry.wall <= state.wall;

/** True if both clocks advanced equally. The cluster then had a leader all the time, and was not started from other disks. */
export const ranThrough = (from: Stamp, to: Stamp): boolean =>
  to.elapsedUs >= from.elapsedUs &&
  Math.abs(to.wall - from.wall - (to.elapsedUs - from.elapsedUs) / 1000) < OUTAGE_MS_MIN;

/** Returns the *link*, with which a log file names the position that it continues. No reader applies it, because of its index. */
export function linkTo({ index, stamp }: Position): LogEntry {
  const data = encodeEntry(stamp.elapsedUs, stamp.wall, []);
  return { index, term: 0, membership: false, data, blobs: [], stateHash: '' };
}
