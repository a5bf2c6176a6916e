import type { ByteReader } from '../../../shared/base/bytes.js';
import { f64, text, u32 } from '../encoding/format.js';
import { bit, flags, record, unless } from '../encoding/record-format.js';
import type { Pages } from '../snapshot/page.js';
import { type Hash64, mixText } from '../tables/hash.js';
import { HashIndex } from '../tables/hash-index.js';
import { RowTable } from '../tables/row-table.js';
import type { PriorityRank } from '../types.js';
import { LIMIT } from './format.js';
import { FROM_MINUS_ONE, GATE, Gate } from './gate.js';
import type { FlowLimit } from './types.js';

export const KEY = record(
  { functionId: u32, text },
  GATE,
  { priority: FROM_MINUS_ONE, turn: f64 },
  flags({
    limit: unless(null, LIMIT),
    weight: unless(1, u32),
    pausedUntilUs: unless(0, f64),
    lock: unless(0, f64),
    hasFailed: bit,
    newestGone: unless(0, f64),
    newestInLine: unless(0, f64),
  }),
);

/** A key of a function, and its gate. It exists while it is in use or a record refers to it. */
export class Key extends Gate {
  // Replicated.
  /** Priority at which the key waits for its turn; -1: its gate is closed, or no job waits. */
  priority: PriorityRank | -1 = -1;
  /** Of the keys with equal `share`, the one with the smallest turn starts the next job. From `State.lastStamp`. */
  turn = 0;
  /** Null: `QueueFlow.perKey` applies. */
  limit: FlowLimit | null = null;
  weight = 1;
  /** Elapsed µs; 0: not paused. */
  pausedUntilUs = 0;
  /** Seq of the job that locks the ordered key, from its first lease to its end; 0: none. */
  lock = 0;
  /** True if that job has failed and keeps the lock because of `stopAfterFailure`. */
  hasFailed = false;
  /** In an ordered key, the highest seq of the jobs that have succeeded, or have moved to another function. */
  newestGone = 0;
  /** In an ordered key, the highest seq of the jobs that have joined the lane since it was last idle. */
  newestInLine = 0;

  // Derived.
  /** Entry in `Lanes` of the job with the lock, and the priority of that job. The entry is 0 unless the job waits in the lane. */
  lockEntry = 0;
  lockPriority: PriorityRank = 0;
  /** Number of job records with this key. */
  references = 0;
  /** Number of jobs that have not ended, and of those in the lane. */
  live = 0;
  waiting = 0;
  /** True while the key counts for `keysMax`. */
  isCounted = false;
  /** Place in `FairQueue`: leases per weight, and the neighbours in the ring of the keys with this share. */
  share = 0;
  prev: Key = this;
  next: Key = this;
  /** Hash of function and text. Signed, because V8 stores larger numbers outside the object. */
  readonly nameHash: number;

  constructor(
    readonly id: number,
    readonly functionId: number,
    readonly text: string,
  ) {
    super();
    this.nameHash = mixText(text, functionId) | 0;
  }

  get isInUse(): boolean {
    if (this.live > 0 || this.lock !== 0 || this.starts !== null) return true;
    return this.limit !== null || this.weight !== 1 || this.pausedUntilUs !== 0;
  }

  /** True if the job `seq` would run after a newer one if it joined the lane now. */
  hasOvertaken(seq: number): boolean {
    return Math.max(this.newestGone, this.newestInLine) > seq;
  }

  override hash(into: Hash64): void {
    into.u32(this.nameHash);
    super.hash(into);
    into.u32(this.priority);
    into.whole(this.turn);
    into.u32(this.weight);
    into.whole(this.pausedUntilUs);
    into.whole(this.lock);
    into.u32(this.hasFailed ? 1 : 0);
    if (this.newestGone + this.newestInLine !== 0) {
      into.whole(this.newestGone);
      into.whole(this.newestInLine);
    }
    if (this.limit === null) return;
    into.u32(this.limit.runningMax);
    into.u32(this.limit.startsMax);
    into.u32(this.limit.perMs);
  }
}

/** The keys of all functions. */
export class KeyTable {
  readonly rows: RowTable<Key>;
  /** Number of keys that count for `keysMax`. */
  inUse = 0;
  /** Ids by `Key.nameHash`. With few shards, the array objects stay in the processor's cache. */
  readonly index = new HashIndex(6);
  /** Function of the running `find`. */
  #functionId = 0;

  constructor(pages: Pages) {
    this.rows = new RowTable<Key>(pages, 'keys', KEY);
  }

  find(functionId: number, text: string): Key | null {
    this.#functionId = functionId;
    return this.rows.get(this.index.find(mixText(text, functionId), text, this.#matches));
  }

  create(functionId: number, text: string): Key {
    const key = new Key(this.rows.nextId, functionId, text);
    this.rows.add(key);
    return this.#indexed(key);
  }

  remove(key: Key): void {
    this.index.remove(key.nameHash >>> 0, key.id);
    this.rows.remove(key);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    this.rows.restore(number, reader, version, (id) => {
      const stored = KEY.read(reader);
      return this.#indexed(Object.assign(new Key(id, stored.functionId, stored.text), stored));
    });
  }

  #indexed(key: Key): Key {
    this.index.add(key.nameHash >>> 0, key.id);
    return key;
  }

  readonly #matches = (text: string, id: number): boolean => {
    const key = this.rows.get(id)!;
    return key.functionId === this.#functionId && key.text === text;
  };
}
