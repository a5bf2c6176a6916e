import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweeps/sweep.js';
import { currentEnding, noteEnding } from './conditions.js';
import { recount, reviewGroup } from './lifecycle.js';
import { countConditions, linkCohort } from './members.js';

const ROWS_PER_STEP = 1_024;

/** Derives decisions, counts and timers in a restore, after all jobs were counted and listed. */
export function* rebuildGroups(state: State): Iterable<void> {
  for (const group of state.groups.rows.after(0)) {
    reviewGroup(state, group);
    if (group.id % ROWS_PER_STEP === 0) yield;
  }
  for (const cohort of state.cohorts.rows.after(0)) {
    const { ties } = cohort;
    if (ties === null) continue;
    linkCohort(state, cohort, ties);
    for (const kind of ['live', 'unsucceeded'] as const)
      if (cohort[kind] > 0) countConditions(state, cohort, kind, 1);
    if (cohort.id % ROWS_PER_STEP === 0) yield;
  }
  if (state.lostData !== null) repair(state);
}

/** Lost jobs and groups count as failed, so that nothing waits for them. */
function repair(state: State): void {
  for (const guest of state.guests.rows.after(0))
    if (state.groups.get(guest.groupSeq) === null || !state.jobs.has(guest.seq)) state.guests.remove(guest);
  // Nested groups come first, and correct the counts of their enclosing groups too.
  for (const group of state.groups.all().reverse()) {
    const { counts, subtree } = group;
    const cohorts = subtree.flatMap((one) => [...(one.cohorts ?? [])]);
    const guests = state.guests.within(group).filter(({ ending }) => ending === 'live');
    const live = cohorts.reduce((sum, cohort) => sum + cohort.live, guests.length);
    const open = subtree.filter((one) => one.isOpen).length;
    while (counts.live > live) recount(state, group, 'live', 'failed');
    while (counts.open > open) recount(state, group, 'open', 'faults');
  }
  for (const predecessor of state.predecessors.rows.after(0)) {
    const { seq, ending, dependents } = predecessor;
    const [cohort] = dependents;
    if (cohort === undefined) state.predecessors.remove(predecessor);
    else if (ending === 'live' || ending === 'failing')
      noteEnding(state, seq, currentEnding(state, cohort.ties!.after.find((one) => one.seq === seq)!));
  }
  state.windows.forgetLost((seq) => !state.jobs.has(seq));
  if (state.level >= SINCE.relations) addSweep(state, SWEEP.releaseKept, state.lastJob, 0);
}
