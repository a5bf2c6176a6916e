import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Clock } from '../../../shared/base/time/clock.js';

const MIB = 1024 * 1024;
/** Distance from the limit below which the process is checked at the short interval. Traffic fills it in about the long one. */
const NEAR_BYTES = 96 * MIB;
const [SHORT_MS, LONG_MS] = [10, 200];
/** With a larger heap, the pause would be too long. The limit of such a node also has room for the garbage. */
const HEAP_BYTES_MAX = 128 * MIB;

/**
 * V8 begins a collection only after 64 MiB of new buffers, and more of them arrive while it runs. That is too much for a small node
 * with many connections. This function therefore collects at once if the process reaches its limit. The resident size includes the
 * pages of the program, which the kernel can drop, and they are the margin.
 */
export function collectBuffersAtLimit(clock: Clock, limitBytes: number, slackBytes: number): void {
  let collect: (() => void) | undefined;
  let leastBytes = Infinity;
  const check = (): void => {
    const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
    const leftBytes = heapBytes < HEAP_BYTES_MAX ? limitBytes - residentBytes() : Infinity;
    leastBytes = Math.min(leastBytes, bufferBytes);
    // The closer the limit, the less garbage may accumulate.
    const garbageBytes = Math.max(slackBytes / 2, leftBytes + slackBytes);
    if (bufferBytes > leastBytes + garbageBytes && leftBytes < NEAR_BYTES) {
      collect ??= exposeCollector();
      collect();
      leastBytes = Infinity;
    }
    clock.setTimer(leftBytes < NEAR_BYTES ? SHORT_MS : LONG_MS, check);
  };
  check();
}

/** 0 while the process has no free descriptor, which the measurement needs. */
function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    return 0;
  }
}

/** The flag adds the function only to new contexts. */
function exposeCollector(): () => void {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc') as () => void;
}
