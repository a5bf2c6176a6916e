import { mayBeAbandoned } from '../ending.js';
import type { HistoryEvent, Lease, Settle, Violation } from '../history.js';
import { endOf, type JobHistories, type JobHistory, mayHaveApplied } from '../job-history.js';
import { describeEvent, ms, violation } from '../text.js';
import { firstReport, isFinal, isSameOutcome } from './leases.js';

/** True if the worker's report was rejected because its lease had ended. */
function isRefusal(settle: Settle): boolean {
  return settle.token > 0 && settle.fate === 'not-applied' && settle.error === 'LEASE_LOST';
}

/**
 * The outcome that ended a job is accepted again whenever and wherever it is repeated, as long as the job id is
 * remembered. A worker that missed the first reply must not get LEASE_LOST for the repeated report.
 */
export function repeatedOutcome(history: JobHistory, { guarantees }: JobHistories): Violation[] {
  const found: Violation[] = [];
  for (const refused of history.settles) {
    if (!isRefusal(refused)) continue;
    // The clocks of the cluster may have been behind at the first report and ahead now.
    const known = firstReport(history, refused) + guarantees.dedupeWindowMs - 2 * guarantees.skewMs;
    if (endOf(refused) >= known) continue;
    const proof = proofOf(history, refused);
    if (proof === undefined) continue;
    const text = `${describeEvent(refused)} was rejected because of a lost lease, although the same outcome had ended ${history.job}: ${describeEvent(proof)}`;
    found.push(violation('repeated-outcome', text, refused, proof));
  }
  return found;
}

/** Returns the event that shows that the same outcome, reported at another time, ended the job. */
function proofOf(history: JobHistory, refused: Settle): HistoryEvent | undefined {
  const others = history.settles.filter(
    (one) => one !== refused && isSameOutcome(one, refused) && mayHaveApplied(one),
  );
  const accepted = others.find((one) => isFinal(history, one));
  if (accepted !== undefined || others.length === 0 || refused.outcome !== 'complete') return accepted;
  // No reply confirmed the outcome, but the job shows this result. That is proof only if no other lease reported the same result.
  const { result, token } = refused;
  const isOnlyReport = history.settles.every(
    (one) => one.outcome !== 'complete' || one.result !== result || one.token === token,
  );
  if (!isOnlyReport) return undefined;
  return history.observations.find(({ seen }) => seen?.state === 'succeeded' && seen.result === result)
    ?.event;
}

/** A lease with a fixed duration lasts that long, unless its worker or a request ends it. */
export function leaseShort(history: JobHistory, { leasesLost }: JobHistories): Violation[] {
  if (mayBeAbandoned(history)) return [];
  const found: Violation[] = [];
  for (const lease of history.leases) {
    const { until, token, worker } = lease;
    if (until === undefined || token === 0) continue;
    const signs: { readonly at: number; readonly event: HistoryEvent }[] = [
      ...history.leases.filter((one) => one.token > token).map((event) => ({ at: event.at, event })),
      ...leasesLost
        .filter((one) => one.token === token && one.worker === worker)
        .map((event) => ({ at: event.at, event })),
    ];
    const sign = signs.find(({ at }) => at < until && !endedBefore(history, lease, at));
    if (sign === undefined) continue;
    const text = `${describeEvent(lease)} was granted until at least ${ms(until)}, but it ended earlier without a request: ${describeEvent(sign.event)}`;
    found.push(violation('lease-short', text, lease, sign.event));
  }
  return found;
}

/**
 * True if the lease may have been ended by `time`: by a request to cancel the job, or by an outcome from its worker. A rejected
 * outcome counts too, because it may have been applied nevertheless: if a leader dies, the worker's node repeats the report, and
 * the repetition can be rejected although the first report was applied.
 */
function endedBefore(history: JobHistory, { token }: Lease, time: number): boolean {
  return (
    history.settles.some((one) => one.token === token && one.begin <= time) ||
    history.changes.some((one) => one.type === 'cancel' && mayHaveApplied(one) && one.begin <= time)
  );
}
