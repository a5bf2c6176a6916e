import { isDeepStrictEqual } from 'node:util';
import type { Core } from '../../../src/cluster/state/interface.js';
import type { Effects } from '../../../src/cluster/state/types.js';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { SetEvent, SetMember, SetVersion } from '../../checker/journal/sets.js';
import { NAMESPACE } from '../workload/specs.js';
import type { Scribe } from './journal.js';

export const SET = 'app';

/** Records the schedules of the set and their jobs. */
export class SetScribe implements Scribe<SetEvent> {
  readonly entries: JournalEntry<SetEvent>[] = [];
  /** The client adds each version before it sends it. */
  readonly versions: SetVersion[] = [];
  /** The ids of the schedules by the ids of their jobs. */
  readonly creators = new Map<string, string>();
  #members: readonly SetMember[] = [];

  listen(core: Core, events: SetEvent[]): Partial<Effects> {
    return {
      job: (seq, kind) => {
        if (kind !== 'accepted') return;
        const { id, scheduleId: schedule = '', nominalWall = 0 } = core.assignedJob(seq)!;
        if (!this.#members.some((member) => member.id === schedule)) return;
        // The counters are lost if this entry also removes the schedule.
        this.finish(core, events);
        this.creators.set(id, schedule);
        events.push({ type: 'fired', schedule, nominalWall });
      },
    };
  }

  finish(core: Core, events: SetEvent[]): void {
    const { schedules } = core.listSchedules({
      namespace: NAMESPACE,
      set: SET,
      pageSize: 99,
      after: 0,
      budget: 99,
    });
    const members = schedules.map(({ name, id, timing, version, missed, skipped, backfillPending }) => ({
      name,
      id,
      periodMs: Number.parseInt(timing!.expression.slice('*/'.length), 10) * 1_000,
      version,
      excused: missed + skipped + backfillPending,
    }));
    if (!isDeepStrictEqual(members, this.#members)) events.push({ type: 'members', members });
    this.#members = members;
  }
}
