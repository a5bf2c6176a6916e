import { supersedes } from '../../../shared/base/time/zone.js';
import { ZONE } from '../schedules/format.js';
import { replanAll } from '../schedules/plan.js';
import { declare } from './declare.js';

/** Stores the offsets of a time zone, unless the state has the same or newer ones. */
export const setZone = declare({
  number: 48,
  fields: ZONE,
  answers: 0,
  apply(state, zone) {
    const { zoneRows } = state.schedules.shared;
    const known = zoneRows.get(zone.name);
    if (known !== null && !supersedes(zone, known)) return;
    zoneRows.put(zone);
    if (known !== null && !(isSame(known.changes, zone.changes) && isSame(known.offsets, zone.offsets)))
      replanAll(state);
  },
});

function isSame(left: readonly number[], right: readonly number[]): boolean {
  return left.length === right.length && left.every((value, i) => value === right[i]);
}
