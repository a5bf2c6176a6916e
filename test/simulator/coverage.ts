import { FAULT_KINDS, type FaultKind } from './plan.js';
import type { FaultCount } from './report.js';

/** States that a simulated cluster should reach during a run. A run that reaches none of them proves little. */
export const STATES = [
  'elections',
  'leaderChanges',
  'snapshotsTaken',
  'snapshotsInstalled',
  'snapshotsInterrupted',
  'truncations',
  'logReads',
  'spilledJobReads',
  'reproposals',
  'nodeDowns',
  'nodesStalled',
  'nodesSick',
  'sickMinorities',
  'leasesLost',
  'sessionResumes',
  'jobsReservedAhead',
  'jobsReturnedAhead',
  'slotsShared',
  'resultsEvicted',
  'failedJobsEvicted',
  'clockErrorsDetected',
  'clockHandovers',
  'fullDiskRefusals',
  'tornTails',
  'damagedDisks',
  'replacements',
  'membersAdded',
  'membersPromoted',
  'membersRemoved',
  'membersMoved',
  'membersRejoined',
  'singleVoters',
  'featureLevelChanges',
  'fastFailovers',
  'fatalErrors',
  'framesLost',
  'connectionsLost',
  'unsyncedBytesLost',
  'linearizableReads',
  'keyedLeases',
  'limitChanges',
  'keyPauses',
  'jobsChangedInBulk',
  'cronJobs',
  'cronCatchUps',
  'triggeredAndBackfilledJobs',
  'zoneVersions',
  'jobsOfSets',
  'groups',
  'jobsWithWindows',
  'jobsWithConditions',
  'jobsSkipped',
  'jobsSuperseded',
  'jobsRetriedOrRevived',
  'checkpointsStored',
  'checkpointsRefused',
  'attemptsFromCheckpoints',
  'snoozes',
  'jobUpdates',
  'defaultsChanges',
  'endsRead',
  'failuresHandled',
  'erasuresChecked',
  'importsChecked',
  'quotaRejections',
  'leasesBesideDrains',
  'retriesElsewhere',
  'leasesBesideRests',
  'failuresAcknowledged',
  'jobsWithStacks',
  'jobsWithLogs',
  /** Jobs that the checker could not check completely. */
  'jobsUndecided',
] as const;
export type State = (typeof STATES)[number];

/** Counts the faults that a run injected, those that had an effect, and the states that it reached. */
export class Coverage {
  readonly #injected = new Map<FaultKind, number>();
  readonly #effective = new Map<FaultKind, number>();
  readonly #states = new Map<State, number>();

  injected(kind: FaultKind): void {
    this.#injected.set(kind, this.#countOf(this.#injected, kind) + 1);
  }

  /** Counts a fault as effective. Call it at most once for each injected fault. */
  effective(kind: FaultKind): void {
    this.#effective.set(kind, this.#countOf(this.#effective, kind) + 1);
  }

  reached(state: State, times = 1): void {
    this.#states.set(state, this.#countOf(this.#states, state) + times);
  }

  count(state: State): number {
    return this.#countOf(this.#states, state);
  }

  faults(): Record<FaultKind, FaultCount> {
    const one = (kind: FaultKind): [FaultKind, FaultCount] => [
      kind,
      { injected: this.#countOf(this.#injected, kind), effective: this.#countOf(this.#effective, kind) },
    ];
    return Object.fromEntries(FAULT_KINDS.map(one)) as Record<FaultKind, FaultCount>;
  }

  states(): Record<string, number> {
    return Object.fromEntries(STATES.map((state) => [state, this.count(state)]));
  }

  #countOf<K>(counts: ReadonlyMap<K, number>, key: K): number {
    return counts.get(key) ?? 0;
  }
}
