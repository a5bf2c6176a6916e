import {
  constants,
  type NodeGCPerformanceDetail,
  type PerformanceEntry,
  PerformanceObserver,
} from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/**
 * The *slack* is the amount of garbage that may accumulate between two major collections. This is the slack of a server without a
 * memory limit, in bytes.
 */
const SLACK_BYTES = 128 * 1024 * 1024;
/**
 * Largest growth of the heap between two major collections, percent. It takes effect only if the heap is smaller than a tenth of
 * the slack.
 */
const PERCENT_MAX = 1_000;
/**
 * Smallest growth that this module sets, percent. If the heap is so large that the slack is less than this percentage of it, V8's
 * default growth applies, unless the server has a memory limit. That default lets the heap grow to four times its size.
 */
const PERCENT_MIN = 30;
const PERCENT_OF_V8 = 300;
/** Growth of a heap that is nearly full. Its live size must then be known closely. */
const PERCENT_WHEN_FULL = 8;
/** Time between V8's checks whether a node is idle, and can return its garbage to the system. */
const SHRINK_DELAY_MS = 600_000;

/**
 * Returns how much a heap with `live` bytes may grow before the next major collection, percent; 0 selects V8's default.
 * `slackBytes` is that of a server with a memory limit.
 *
 * The state of a node consists of typed arrays, whose memory is outside the heap. V8 counts their allocation as growth, but does
 * not include them in the size of the heap. V8 therefore sees a small heap that grows by several times its size per second. With
 * the default growth, V8 would run five major collections per second, and each of them uses all cores.
 */
export function growingPercent(live: number, slackBytes?: number): number {
  const percent = Math.floor(((slackBytes ?? SLACK_BYTES) / Math.max(live, 1)) * 100);
  if (percent >= PERCENT_MIN) return Math.min(percent, PERCENT_MAX);
  return slackBytes === undefined ? 0 : PERCENT_MIN;
}

/**
 * Returns flags that avoid two kinds of major collections. They need the full slack, and other versions of V8 may lack them.
 *
 * - By default, any 64 MiB of new buffers start one, which takes a third of the CPU time for payloads of 16 KiB. With the flags, only
 *   buffers that survive the young generation count.
 * - By default, V8 shrinks the heap after 8 s without load. That discards optimised code, which each burst of jobs must compile again.
 */
export function collectorFlags(v8Version: string, slackBytes = SLACK_BYTES): string[] {
  if (!v8Version.startsWith('14.6.') || slackBytes < SLACK_BYTES) return [];
  return [
    '--external-memory-accounted-in-global-limit',
    '--external-memory-max-growing-factor=1.1',
    `--memory-reducer-delay-ms=${SHRINK_DELAY_MS}`,
    `--gc-memory-reducer-start-delay-ms=${SHRINK_DELAY_MS}`,
  ];
}

type GcEntry = PerformanceEntry & { readonly detail?: NodeGCPerformanceDetail };

/**
 * Lets about `slackBytes` of garbage accumulate between two major collections. V8 takes this amount as a percentage of the heap,
 * so the percentage is computed again after each major collection. Very small and very large heaps are exceptions: see
 * `PERCENT_MAX` and `PERCENT_MIN`. `collected` is called after each major collection, and returns a size that the heap should not
 * pass before the next one.
 */
export function paceCollector(slackBytes?: number, collected = (): number => Infinity): void {
  for (const flag of collectorFlags(process.versions.v8, slackBytes)) setFlagsFromString(flag);
  let set = -1;
  const adapt = (): void => {
    const live = getHeapStatistics().used_heap_size;
    const usual = growingPercent(live, slackBytes);
    const most = Math.max(PERCENT_WHEN_FULL, Math.floor((collected() / live - 1) * 100));
    const percent = most < (usual || PERCENT_OF_V8) ? most : usual;
    if (percent === set) return;
    set = percent;
    setFlagsFromString(`--heap-growing-percent=${percent}`);
  };
  adapt();
  const observer = new PerformanceObserver((list) => {
    const major = list
      .getEntries()
      .some((entry) => (entry as GcEntry).detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR);
    if (major) adapt();
  });
  observer.observe({ entryTypes: ['gc'] });
}
