import { Comparison, CountedQueues } from '../../src/cluster/node/calls/queue-reading.js';
import { COLUMNS, QueueCounters } from '../../src/cluster/state/inspect/tally.js';
import type { QueueView } from '../../src/cluster/state/types.js';

/**
 * Builds a `QueueReading` (the counters of all queues at one time) from these queues. `before` is the previous reading, against
 * which the changes are determined.
 */
export function readingOf(views: readonly QueueView[], before = CountedQueues.none): CountedQueues {
  const tally = new QueueCounters(views.length);
  const keyOf = (view: QueueView): string => `${view.namespace}\u0000${view.function}`;
  for (const view of [...views].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))) {
    const { flow, defaults, jobsWithSteps } = view;
    if (flow || defaults || jobsWithSteps)
      tally.details.set(tally.size, {
        ...(flow && { flow }),
        ...(defaults && { defaults }),
        ...(jobsWithSteps && { jobsWithSteps }),
      });
    tally.counters.set(columnsOf(view), tally.add(view.namespace, view.function));
  }
  const comparison = new Comparison(before, tally);
  comparison.compareNewRows();
  return comparison.finish();
}

function columnsOf(view: QueueView): number[] {
  const { waiting, scheduled, running, succeeded, failed, cancelled, expired } = view;
  const { oldestWaitingWall, workers, credits, paused, jobsMax, totals } = view;
  const jobs = [...waiting, scheduled, running, succeeded, failed, cancelled, expired];
  const more = [oldestWaitingWall, workers, credits, Number(paused), ...jobsMax];
  const { submitted, coalesced, started, failedAttempts, retried, leasesLost } = totals;
  const attempts = [submitted, coalesced, started, totals.succeeded, failedAttempts, totals.failed, retried];
  const columns = [
    ...jobs,
    ...more,
    ...attempts,
    totals.cancelled,
    totals.expired,
    leasesLost,
    totals.failedEvicted,
    view.unacknowledged,
    view.demand,
    view.inBackoff,
  ];
  if (columns.length !== COLUMNS) throw new Error(`${columns.length} columns instead of ${COLUMNS}`);
  return columns;
}
