import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { measureMemory } from 'node:vm';
import { MEMORY_CROWDED_SHARE, type MemoryGauge } from '../../../cluster/node/index.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { ServerMemory } from './server-memory.js';

const MIB = 1024 * 1024;
/**
 * The budget is this share of the old generation, less a fixed room. The rest is for ending jobs, snapshots and lists: from 80 % on,
 * V8 can end the process. A heap that an operator has made very small gets `SMALL_SHARE`, up to `SMALL_BYTES`, so that
 * its memory is low just before those 80 %.
 */
const HEAP_SHARE = 0.75;
const ROOM_BYTES = 24 * MIB;
const SMALL_SHARE = 0.97;
const SMALL_BYTES = 124 * MIB;
/** Growth of the heap that counts as garbage until a collection shows otherwise, as a share of its budget. */
const GARBAGE_SHARE = 0.1;
/** Likewise for growth beyond this factor, so that a burst of garbage in a nearly empty node rejects nothing. */
const GROWTH_MAX = 1.5;
/** Buffers count with their minimum in this time, because most of them are garbage at once. */
const BUFFER_WINDOW_MS = 1_000;
/** Growth of the buffers that counts as garbage until a collection shows otherwise. V8 can wait for 64 MiB before it starts one. */
const BUFFER_GARBAGE_BYTES = 48 * MIB;
/**
 * Between these shares of the budget, payloads give up all but `BODY_SHARE_MIN` of their memory. The range is narrow, so that the
 * process grows less while the heap takes their place.
 */
const [YIELD_FROM, YIELD_TO] = [0.3, 0.45];
const BODY_SHARE_MIN = 0.2;
/** Memory of a connection outside the heap and the buffers, with what it reads ahead while it waits for room. */
const CONNECTION_BYTES = 160 * 1024;

function oldGenerationBytes(): number {
  return getHeapSpaceStatistics().reduce(
    (sum, { space_name: name, space_used_size: used }) => (name.startsWith('new_') ? sum : sum + used),
    0,
  );
}

/** Measures the live heap against its maximum size, and heap and buffers together against the memory limit. */
export class ProcessMemory implements MemoryGauge {
  readonly limitBytes: number;
  readonly #heapBudgetBytes: number;
  readonly #totalBudgetBytes: number;
  readonly #gaplessBytes: number;
  readonly #clock: Clock;
  /** Smallest size of the old generation since the last major collection. */
  #liveBytes = oldGenerationBytes();
  /** Likewise for the buffers. */
  #liveBufferBytes = Infinity;
  /** Recent sizes of the buffers, ascending by time and by size. */
  #buffers: { readonly atMs: number; readonly bytes: number }[] = [];
  #isCollecting = false;
  #bodyShare = 1;
  readonly bodyShare = (): number => this.#bodyShare;

  #spareBytes = 0;
  readonly spareBytes = (): number => this.#spareBytes;

  /** @param heapFlags the flags of V8 for the size of the heap with which the process runs */
  constructor({ plan, limitBytes }: ServerMemory, heapFlags: readonly string[], clock: Clock) {
    const heapBytes = getHeapStatistics().heap_size_limit;
    const oldMiB = Number(/.*old.space.size=(\d+)/.exec(heapFlags.join(' '))?.[1]);
    const oldBytes = oldMiB * MIB || heapBytes;
    this.#heapBudgetBytes = Math.max(
      oldBytes * HEAP_SHARE - ROOM_BYTES,
      Math.min(oldBytes * SMALL_SHARE, SMALL_BYTES),
    );
    this.limitBytes = limitBytes || heapBytes;
    this.#totalBudgetBytes = plan?.liveBytes ?? Infinity;
    this.#gaplessBytes = plan?.gaplessBytes ?? Infinity;
    this.#clock = clock;
  }

  /** Call it after each major collection. Returns the size of the heap at which the next one is needed. */
  collected(): number {
    this.#liveBytes = oldGenerationBytes();
    this.#liveBufferBytes = getHeapStatistics().external_memory;
    return this.#heapBudgetBytes * MEMORY_CROWDED_SHARE;
  }

  read(dueBytes = 0, connections = 0): { share: number; freeBytes: number } {
    const usedBytes = oldGenerationBytes();
    this.#liveBytes = Math.min(this.#liveBytes, usedBytes);
    const heapBytes =
      dueBytes +
      Math.max(
        this.#liveBytes,
        Math.min(usedBytes - this.#heapBudgetBytes * GARBAGE_SHARE, this.#liveBytes * GROWTH_MAX),
      );
    const bufferBytes = this.#bufferBytes();
    const gapBytes = Math.max(0, bufferBytes - this.#gaplessBytes);
    const totalBytes = dueBytes + this.#liveBytes + bufferBytes + gapBytes;
    // The program and the jobs take half of the total budget in any case.
    const totalShare = (2 * totalBytes) / this.#totalBudgetBytes - 1;
    const share = Math.max(heapBytes / this.#heapBudgetBytes, totalShare);
    // Connections make payloads move to disk, but reject no work: their cost is only an estimate.
    const connectionShare = (2 * connections * CONNECTION_BYTES) / this.#totalBudgetBytes;
    const pressure = (totalShare + connectionShare - YIELD_FROM) / (YIELD_TO - YIELD_FROM);
    const leastShare = BODY_SHARE_MIN * Math.max(1 / 4, 1 - connectionShare);
    this.#bodyShare = Math.max(leastShare, Math.min(1, 1 - pressure));
    // Half of the rest before payloads have yielded all, because the measurement lags. Without a limit, the plan is large enough.
    const rest = Number.isFinite(this.#totalBudgetBytes)
      ? ((YIELD_TO - totalShare - connectionShare) * this.#totalBudgetBytes) / 2
      : 0;
    this.#spareBytes = Math.max(0, rest / 2);
    if (share >= MEMORY_CROWDED_SHARE) this.#collectSoon();
    return {
      share,
      freeBytes: Math.min(this.#heapBudgetBytes - heapBytes, this.#totalBudgetBytes - totalBytes),
    };
  }

  #bufferBytes(): number {
    const now = { atMs: this.#clock.monotonicMs(), bytes: getHeapStatistics().external_memory };
    this.#buffers = [
      ...this.#buffers.filter(({ atMs, bytes }) => atMs > now.atMs - BUFFER_WINDOW_MS && bytes < now.bytes),
      now,
    ];
    const recent = this.#buffers[0]!.bytes;
    this.#liveBufferBytes = Math.min(this.#liveBufferBytes, now.bytes);
    return Math.max(Math.min(this.#liveBufferBytes, recent), recent - BUFFER_GARBAGE_BYTES);
  }

  /**
   * A node that rejects calls allocates too little for a collection, and would not notice that memory was freed. A measurement is the
   * only way to request one without a long pause. V8 begins it within 20 s.
   */
  #collectSoon(): void {
    if (this.#isCollecting) return;
    this.#isCollecting = true;
    const done = (): void => {
      this.#isCollecting = false;
    };
    measureMemory().then(done, done);
  }
}
