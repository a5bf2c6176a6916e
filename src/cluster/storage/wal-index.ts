import { InvariantError, invariant } from '../../shared/base/invariant.js';
import type { LogEntry } from '../consensus/types.js';
import { diskError, StorageError } from './errors.js';
import { BATCH_HEADER, batchBytes, decodeBatchHeader, decodeBody, ENTRY_HEADER } from './wal-format.js';
import type { Segment } from './wal-segments.js';

/**
 * Spacing of the index in bytes: a write batch gets a new `Place` if it starts at least this far after the newest place. The
 * first write batch of a segment, and an entry that replaces others, get a place at any distance. A read may have to skip about
 * this many bytes before the first requested entry.
 */
const SPARSE_BYTES = 64 * 1024;
/**
 * Minimum and maximum number of bytes read from the disk at once, depending on the requested size. A larger write batch is read
 * as a whole.
 */
const WINDOW_BYTES_MIN = 128 * 1024;
const WINDOW_BYTES_MAX = 1024 * 1024;

/** Point in the log at which a read can start. It covers the entries from index `first` until the next place begins. */
interface Place {
  readonly first: number;
  readonly segment: Segment;
  /** Offset in the segment of the write batch that contains entry `first`. */
  readonly position: number;
  /**
   * Bytes of disk space before this place: `position`, plus the sizes of all earlier segments that were added to the index. Includes segments that
   * were released later. Never decreases from place to place.
   */
  readonly before: number;
  /** Number of entries that precede entry `first` in the write batch at `position`. */
  readonly skip: number;
}

/**
 * Finds log entries on disk, through a list of `Place`s. If an entry was replaced, only its newest version is found. Places are
 * in ascending order of both entry index and position. An entry that replaces others gets a new place, and the places that begin
 * with a replaced entry are removed.
 */
export class WalIndex {
  readonly #places: Place[] = [];
  #last = 0;
  /** Segment of the newest write batch, and the disk space of all segments added before it, in bytes. */
  #segment: Segment | null = null;
  #beforeSegment = 0;

  /** Adds `entries[from]` to `entries[to - 1]`, which are the content of the write batch at `position` of the segment. */
  add(segment: Segment, position: number, entries: readonly LogEntry[], from = 0, to = entries.length): void {
    if (this.#segment !== segment) {
      // A segment file keeps its size, so unused space at its end also takes disk space.
      if (this.#segment !== null) this.#beforeSegment += Math.max(this.#segment.end, this.#segment.capacity);
      this.#segment = segment;
    }
    for (let i = from; i < to; i++) {
      const { index } = entries[i]!;
      const replaces = index <= this.#last;
      while (replaces && this.#places.length > 0 && this.#places.at(-1)!.first >= index) this.#places.pop();
      const newest = this.#places.at(-1);
      const isFar = newest?.segment !== segment || position - newest.position >= SPARSE_BYTES;
      if (replaces || (i === from && isFar)) {
        const before = this.#beforeSegment + position;
        this.#places.push({ first: index, segment, position, before, skip: i - from });
      }
      this.#last = index;
    }
  }

  clear(): void {
    this.#places.length = 0;
    this.#last = 0;
  }

  /** See `Wal.bytesBetween`. */
  bytesBetween(from: number, to: number): number {
    if (from > to || this.#places.length === 0) return 0;
    return this.#places[this.#placeOf(to)]!.before - this.#places[this.#placeOf(from)]!.before;
  }

  /** See `Wal.newest`. */
  newest(bytes: number, to = this.#last): number {
    if (this.#places.length === 0) return to + 1;
    const newest = this.#placeOf(to);
    const end = this.#places[newest + 1]?.before ?? this.#beforeSegment + (this.#segment?.end ?? 0);
    let first = to + 1;
    for (let at = newest; at >= 0 && end - this.#places[at]!.before <= bytes; at--) {
      first = this.#places[at]!.first;
    }
    return Math.min(first, to + 1);
  }

  /** Returns the position in `#places` of the place with this entry; 0 for an entry before the first place. */
  #placeOf(index: number): number {
    let low = 0;
    let high = this.#places.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (this.#places[middle]!.first <= index) low = middle;
      else high = middle;
    }
    return low;
  }

  /** Removes the places in segments before this one. */
  releaseBefore(segment: Segment): void {
    const count = this.#places.findIndex((place) => place.segment.number >= segment.number);
    this.#places.splice(0, count < 0 ? this.#places.length : count);
  }

  /** See `LogSource`. Throws `StorageError`. */
  read(from: number, to: number, bytes: number): LogEntry[] {
    const found: LogEntry[] = [];
    const window = new Window(bytes);
    const end = Math.min(to, this.#last);
    let left = bytes;
    let at = this.#placeOf(from);
    invariant((this.#places[at]?.first ?? Infinity) <= from && from <= end, 'only entries on disk are read', {
      from,
      last: this.#last,
    });
    for (let next = from; next <= end && (found.length === 0 || left > 0); at++) {
      const place = this.#places[at]!;
      const placeEnd = Math.min(end + 1, this.#places[at + 1]?.first ?? Infinity);
      for (const entry of entriesFrom(place, placeEnd, window)) {
        if (entry.index < next) continue;
        left -= entry.data.length + ENTRY_HEADER;
        if (left < 0 && found.length > 0) return found;
        window.wanted = left;
        found.push(entry);
        next += 1;
      }
    }
    return found;
  }
}

/** Yields the entries of this place up to the entry before `end`. Reads only as far as needed. */
function* entriesFrom(place: Place, end: number, window: Window): Generator<LogEntry> {
  const { segment, first, skip } = place;
  let next = first;
  for (let position = place.position; next < end; ) {
    const header = decodeBatchHeader(window.view(segment, position, BATCH_HEADER), segment, position);
    if (header === null || position + BATCH_HEADER + header.bodyBytes > segment.end) {
      throw damaged(segment, position);
    }
    const entries = decodeBody(window.view(segment, position + BATCH_HEADER, header.bodyBytes), header);
    if (entries === null) throw damaged(segment, position);
    for (let i = position === place.position ? skip : 0; i < entries.length && next < end; i++) {
      const entry = entries[i]!;
      invariant(entry.index === next, 'the entries of a place have no gap', {
        index: entry.index,
        next,
      });
      yield entry;
      next += 1;
    }
    position += batchBytes(header.bodyBytes);
  }
}

function damaged({ file }: Segment, position: number): StorageError {
  const what = 'a synced record is no longer readable. Restart this node to check its log';
  return new StorageError('DAMAGED', `the log is damaged at ${file.path}, byte ${position}: ${what}`);
}

/** Reads segments in pieces and returns views of them. Returned views never change. */
class Window {
  #segment: Segment | null = null;
  #bytes: Buffer = Buffer.alloc(0);
  #start = 0;
  /** Approximate number of bytes still to be read. */
  wanted: number;

  constructor(wanted: number) {
    this.wanted = wanted;
  }

  /** Returns a view of `length` bytes; fewer at the end of the written part. */
  view(segment: Segment, position: number, length: number): Buffer {
    const { file, end } = segment;
    const available = Math.min(length, Math.max(0, end - position));
    const held = segment === this.#segment && position >= this.#start;
    if (!held || position + available > this.#start + this.#bytes.length) {
      const ahead = Math.max(length, WINDOW_BYTES_MIN, Math.min(this.wanted, WINDOW_BYTES_MAX));
      const bytes = Buffer.allocUnsafeSlow(Math.min(ahead, Math.max(0, end - position)));
      this.#bytes = bytes.subarray(0, readNow(file, position, bytes));
      this.#segment = segment;
      this.#start = position;
    }
    return this.#bytes.subarray(position - this.#start, position - this.#start + available);
  }
}

function readNow(file: Segment['file'], position: number, target: Uint8Array): number {
  try {
    return file.readSync(position, target);
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    throw diskError('reading the log', error);
  }
}
