/** The steps of a job with their ends, as workers and readers see them. */
import type { JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import { type Entry, entriesOf, groupIdOf, headOf } from './journal.js';
import { roomOf } from './room.js';
import { tallyOf } from './tally.js';
import { type EntryView, isStep, type ReplayView } from './types.js';

export function replayView(state: State, job: JobRecord, entries: readonly Entry[]): ReplayView {
  const { round, cleansUp } = headOf(job);
  const order = entries.filter(({ kind }) => kind === 'order').map(({ value }) => value);
  return { round, order, cleansUp, room: roomOf(state, job, tallyOf(entries)) };
}

/** A message that a step has taken appears only as the value of that step. `names` limits the steps. */
export function journalView(
  state: State,
  job: JobRecord,
  all = entriesOf(job),
  names?: ReadonlySet<string>,
): EntryView[] {
  const taken = new Map<string, Entry>();
  const entries: Entry[] = [];
  for (const entry of all) {
    if (typeof entry.message?.takenBy === 'string') taken.set(entry.message.takenBy, entry);
    else if (
      isStep(entry) ? (names?.has(entry.name) ?? true) : entry.kind !== 'order' && entry.kind !== 'start'
    )
      entries.push(entry);
  }
  const cancelAt = entries.findIndex(({ kind }) => kind === 'cancel');
  const signalAt = new Map<string, number>();
  for (const [at, { kind, name }] of entries.entries()) if (kind === 'signal') signalAt.set(name, at);
  return entries.map((entry, at): EntryView => {
    const { kind, name, value, blob, error, wall, durationMs, timeoutMs } = entry;
    const signals = kind === 'wait' || kind === 'receive' ? (entry.signals ?? [name]) : [];
    const view = {
      kind,
      name,
      value,
      blob,
      error,
      signals,
      signal: '',
      groupId: '',
      startedWall: wall,
      dueWall: 0,
      endedWall: wall,
      state: 'ended' as EntryView['state'],
    };
    if (kind === 'run') {
      view.startedWall -= durationMs;
    } else if (kind === 'call') {
      view.groupId = groupIdOf(job, name);
      const group = state.groups.find(job.fn.namespace, view.groupId);
      view.endedWall = group?.finishedWall ?? 0;
      if (timeoutMs !== undefined) view.dueWall = wall + timeoutMs;
      if (error === null && group?.hasEnded === false) view.state = group.isOpen ? 'open' : 'waiting';
    } else if (kind === 'sleep' || signals.length > 0) {
      view.dueWall = wall + durationMs;
      // Waits stay as they were at the cancellation, or at the end of the job.
      const now = at < cancelAt ? entries[cancelAt]!.wall : job.finishedWall || state.wall;
      const first = Math.min(...signals.map((one) => signalAt.get(one) ?? Infinity));
      const signal = at < cancelAt && first > cancelAt ? undefined : entries[first];
      const isTimely = signal !== undefined && (first < at || signal.wall < view.dueWall);
      const cause = kind === 'receive' ? taken.get(name) : isTimely ? signal : undefined;
      if (cause !== undefined) {
        view.signal = cause.name;
        view.endedWall = Math.max(wall, cause.wall);
        if (kind === 'receive') [view.value, view.blob] = [cause.value, cause.blob];
      } else {
        view.endedWall = view.dueWall <= now ? view.dueWall : 0;
        if (view.endedWall === 0) view.state = 'waiting';
        if (view.endedWall === 0 && at < cancelAt) view.dueWall = 0;
      }
    }
    return view;
  });
}
