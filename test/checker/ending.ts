import type { DefaultsChange, Guarantees, SeenState } from './history.js';
import { endOf, isFinalState, type JobHistory, mayHaveApplied } from './job-history.js';
import { mayBeCurrent } from './register.js';

/** Error codes of attempts that ended without a report: the lease was lost, or the time limit was reached. */
const LOSS_CODES: ReadonlySet<string> = new Set(['WORKER_LOST', 'TIMEOUT', 'LEASE_LOST']);

/** True if an attempt can end with this error code without a report of its worker. */
export function isLossCode(code: string, atMostOnce = false): boolean {
  return LOSS_CODES.has(code) || (atMostOnce && code === 'INTERRUPTED');
}

/** Attempts of a background job whose function has declared defaults without any. */
const DEFINITION_ATTEMPTS = 36;

type Creator = JobHistory['creators'][number];
/** The defaults of an operator and of a definition. */
type Defaults = readonly [byHand: DefaultsChange | null, declared: DefaultsChange | null];

function hasOwnAttempts({ maxAttempts, isFallback }: Creator): boolean {
  return maxAttempts > 0 && isFallback !== true;
}

function isOnce([byHand, declared]: Defaults): boolean {
  return byHand?.atMostOnce === true || declared?.atMostOnce === true;
}

/** True if the job was at most once all its life. */
export function isAtMostOnce(history: JobHistory): boolean {
  if (history.creators.some((one) => one.atMostOnce)) return true;
  if (history.hasUnknownSpec) return false;
  return defaultsOf(history).every(isOnce);
}

export function mayBeAtMostOnce(history: JobHistory): boolean {
  if (history.hasUnknownSpec || isAtMostOnce(history)) return true;
  if (defaultsOf(history).some(isOnce)) return true;
  return history.creators.some((creator) => workersOf(history, creator).some((one) => one.atMostOnce));
}

/** The options of workers that can decide the attempts of a submission. Only a policy that is at most once overrides its own. */
function workersOf(history: JobHistory, creator: Creator): DefaultsChange[] {
  return history.defaults.filter(
    ({ source, atMostOnce, maxAttempts }) =>
      source === 'worker' && (!hasOwnAttempts(creator) || (atMostOnce === true && maxAttempts === 1)),
  );
}

/** Such a job fails with INTERRUPTED instead of starting again, even if its earlier attempt was not counted. */
export function mayHaveBecomeOnce(history: JobHistory): boolean {
  return mayBeAtMostOnce(history) && !isAtMostOnce(history);
}

/** The defaults that the function may have had while the job was live. */
function defaultsOf(history: JobHistory): Defaults[] {
  if (history.defaults.length === 0) return [[null, null]];
  const isRetried = history.retriedBefore(Number.POSITIVE_INFINITY);
  const end = isRetried ? Number.POSITIVE_INFINITY : endedBy(history);
  const from = (source: DefaultsChange['source']): (DefaultsChange | null)[] =>
    mayBeCurrent(
      history.defaults.filter((one) => one.source === source),
      history.createdAfter,
      end,
    );
  return from(undefined).flatMap((byHand) =>
    from('definition').map((declared): Defaults => [byHand, declared?.isRemoval ? null : declared]),
  );
}

/** The limits of attempts that the job may have had, over all its possible submissions. */
function attemptLimitsOf(history: JobHistory, guarantees: Guarantees): number[] {
  const limitsWith = (defaults: Defaults, fallback: number): number[] => {
    if (isOnce(defaults)) return [1];
    const first = defaults.find((one) => one?.maxAttempts !== undefined || one?.hasRetryFor);
    if (first) return first.hasRetryFor ? [2, Number.POSITIVE_INFINITY] : [first.maxAttempts!];
    return defaults[1] ? [DEFINITION_ATTEMPTS, guarantees.maxAttempts] : [fallback || guarantees.maxAttempts];
  };
  return history.creators.flatMap((creator) => {
    if (creator.atMostOnce) return [1];
    const isOwn = hasOwnAttempts(creator);
    const limits = defaultsOf(history).flatMap((one) => {
      if (!isOwn || isOnce(one)) return limitsWith(one, creator.maxAttempts);
      // Below feature level 11, attempts that equal the declared ones count as unset.
      const isImplied = one[1]?.maxAttempts === creator.maxAttempts;
      return [creator.maxAttempts, ...(isImplied ? limitsWith(one, creator.maxAttempts) : [])];
    });
    return [...workersOf(history, creator).map((one) => one.maxAttempts ?? 1), ...limits];
  });
}

/** Smallest number of attempts after which the job may have failed; 0 if its submission is not known. */
export function fewestAttemptsOf(history: JobHistory, guarantees: Guarantees): number {
  return history.hasUnknownSpec ? 0 : Math.min(...attemptLimitsOf(history, guarantees));
}

/** Largest number of attempts of a job; Infinity if its submission is not known. */
export function maxAttemptsOf(history: JobHistory, guarantees: Guarantees): number {
  if (history.hasUnknownSpec) return Number.POSITIVE_INFINITY;
  return Math.max(...attemptLimitsOf(history, guarantees));
}

/** True if the job may be dropped because no client waits for it any more. */
export function mayBeAbandoned(history: JobHistory): boolean {
  return history.creators.some((one) => one.waits);
}

/** A possible end of a job: its state and the earliest time. */
interface PossibleEnd {
  readonly state: SeenState;
  readonly after: number;
}

function possibleEndsOf(history: JobHistory, { skewMs }: Guarantees): PossibleEnd[] {
  const accepted = history.settles.find((one) => one.outcome === 'complete' && one.fate === 'done');
  const ends: PossibleEnd[] = [];
  for (const one of history.settles) {
    if (!mayHaveApplied(one) || one.outcome === 'release' || one.outcome === 'snooze') continue;
    if (one.outcome === 'complete') ends.push({ state: 'succeeded', after: one.begin });
    else ends.push({ state: 'failed', after: one.begin });
  }
  if (accepted !== undefined) return ends.filter((one) => one.state === 'succeeded');
  // The job can fail at any time after its creation, because all its attempts may be lost before a worker receives one.
  ends.push({ state: 'failed', after: history.createdAfter });
  for (const one of history.changes) {
    if (one.type === 'cancel' && mayHaveApplied(one)) ends.push({ state: 'cancelled', after: one.begin });
  }
  if (mayBeAbandoned(history)) ends.push({ state: 'cancelled', after: history.createdAfter });
  for (const { startDeadline } of history.creators) {
    if (startDeadline !== 0) {
      ends.push({ state: 'expired', after: Math.max(history.createdAfter, startDeadline - skewMs) });
    }
  }
  const shown = history.observations.find((one) => one.seen !== null && isFinalState(one.seen.state))?.seen
    ?.state;
  const once = !history.retriedBefore(Number.POSITIVE_INFINITY);
  return shown !== undefined && once ? ends.filter((one) => one.state === shown) : ends;
}

function retentionOf(history: JobHistory, state: SeenState, guarantees: Guarantees): number {
  const name = state === 'failed' ? 'failedRetentionMs' : 'retentionMs';
  const common = Math.min(
    ...defaultsOf(history).map(
      ([byHand, declared]) => byHand?.[name] ?? declared?.[name] ?? guarantees[name],
    ),
  );
  return Math.min(...history.creators.map((one) => (one.retentionMs >= 0 ? one.retentionMs : common)));
}

/**
 * True if the job may be gone at `time`: it may have been deleted, or its retention may have passed according to the clocks of
 * the cluster.
 */
export function mayBeGone(history: JobHistory, guarantees: Guarantees, time: number): boolean {
  if (history.hasUnknownSpec) return true;
  if (history.changes.some((one) => one.type === 'delete' && mayHaveApplied(one) && one.begin <= time))
    return true;
  return possibleEndsOf(history, guarantees).some(
    // The clock that recorded the end may have been behind, and the clock that measures the retention may be ahead.
    ({ state, after }) => after + retentionOf(history, state, guarantees) - 2 * guarantees.skewMs <= time,
  );
}

/** Time by which the job is known to have ended; Infinity if no end was observed. */
export function endedBy(history: JobHistory): number {
  let by = Number.POSITIVE_INFINITY;
  for (const one of history.settles) {
    if (one.outcome === 'complete' && one.fate === 'done') by = Math.min(by, endOf(one));
  }
  const seen = history.observations.find((one) => one.seen !== null && isFinalState(one.seen.state));
  return seen === undefined ? by : Math.min(by, seen.at);
}
