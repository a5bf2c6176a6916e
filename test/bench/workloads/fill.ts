import type { Gearmesh } from '../gearmesh.js';
import type { Report } from '../report.js';

const SLICE_SECONDS = 30;

/**
 * Submits and completes jobs for `seconds` seconds. If that is longer than the dedupe window (`jobs.dedupe-window-ms`), the table
 * of remembered job ids reaches its full size. Later measurements then include the cost of that table.
 */
export async function fill(system: Gearmesh, report: Report, seconds: number): Promise<void> {
  const began = performance.now();
  const passed = (): number => (performance.now() - began) / 1_000;
  let all = 0;
  while (passed() < seconds) {
    const { jobs, seconds: took } = await system.cyclesFor(Math.min(SLICE_SECONDS, seconds));
    all += jobs;
    const perSecond = jobs / took;
    report.add('fill', `${Math.round(passed())} s: ${Math.round(perSecond)} whole cycles/s`, { perSecond });
  }
  report.add('fill', `${all} jobs were completed before the measurements began`, { jobs: all });
}
