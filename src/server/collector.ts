import {
  constants,
  type NodeGCPerformanceDetail,
  type PerformanceEntry,
  PerformanceObserver,
} from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** Slack of a node without a memory limit: the garbage that may accumulate between two major collections, bytes. */
const SLACK_BYTES = 128 * 1024 * 1024;
/** Upper limit of the growth, percent. It applies to heaps that are smaller than a tenth of the slack. */
const PERCENT_MAX = 1_000;
/** If the slack is less than this percentage of the heap, V8 decides: by itself it lets such a large heap grow by more. */
const PERCENT_MIN = 30;

/**
 * Returns how much a heap with `live` bytes may grow before the next major collection, percent; 0 leaves the decision to V8.
 *
 * The state of a node consists of typed arrays, whose memory is outside the heap. V8 counts their allocation as growth, but does
 * not include them in the size of the heap. V8 therefore sees a small heap that grows by several times its size per second, and
 * would mark the whole heap five times per second on all cores.
 */
export function growingPercent(live: number, slackBytes = SLACK_BYTES): number {
  const percent = Math.floor((slackBytes / Math.max(live, 1)) * 100);
  return percent < PERCENT_MIN ? 0 : Math.min(percent, PERCENT_MAX);
}

type GcEntry = PerformanceEntry & { readonly detail?: NodeGCPerformanceDetail };

/** Lets the garbage between two major collections grow to a fixed number of bytes, regardless of the size of the heap. */
export function paceCollector(slackBytes = SLACK_BYTES): void {
  let set = -1;
  const adapt = (): void => {
    const percent = growingPercent(getHeapStatistics().used_heap_size, slackBytes);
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
