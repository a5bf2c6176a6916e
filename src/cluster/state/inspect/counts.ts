import { liveJobs } from '../commands/submit.js';
import type { Core } from '../interface.js';
import { endedBytes, endedCount, spareBlobBytes } from '../jobs/eviction-order.js';
import type { State } from '../state.js';

/** Returns the sizes and totals of the state. Reads only counters. */
export function countsOf(state: State): ReturnType<Core['counts']> {
  return {
    jobs: state.jobs.size,
    liveJobs: liveJobs(state),
    endedJobs: endedCount(state),
    endedBytes: endedBytes(state),
    waiting: state.byState[1]!,
    running: state.byState[2]!,
    sessions: state.sessions.size,
    functions: state.functions.size,
    keys: state.keys.inUse,
    groups: { ...state.groups.byState },
    groupsOfParents: state.groups.uncountedAt(state.level),
    keptJobs: state.groups.keptJobs,
    cohorts: state.cohorts.liveWeight,
    blockedJobs: state.cohorts.blockedJobs,
    windows: state.windows.size,
    importWindows: state.windows.ofImports,
    jobsSkipped: state.jobsSkipped,
    jobsNotNeeded: state.jobsNotNeeded,
    jobsSuperseded: state.jobsSuperseded,
    jobsReplaced: state.jobsReplaced,
    dedupeEntries: state.dedupe.count,
    payloadBytes: state.payloads.bytes,
    spilledJobs: state.jobs.spill.jobs,
    spillLoads: state.jobs.spill.loads,
    schedules: state.schedules.size,
    firings: {
      created: state.firingsCreated,
      coalesced: state.firingsCoalesced,
      skipped: state.firingsSkipped,
    },
    blobs: state.blobs.size,
    blobBytes: state.blobs.bytes,
    spareBlobBytes: spareBlobBytes(state),
  };
}
