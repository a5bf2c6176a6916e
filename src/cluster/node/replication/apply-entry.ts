import { membershipContext } from '../../consensus/index.js';
import type { LogEntry } from '../../consensus/types.js';
import type { Core } from '../../state/interface.js';
import type { Effects } from '../../state/types.js';
import { decodeMembers } from '../known/members.js';

/** Applies one log entry to the state machine, in a running node or while a state is rebuilt from a log. */
export function applyEntry(core: Core, entry: LogEntry, effects: Effects): void {
  if (entry.kind === 'membership') {
    const context = membershipContext(entry);
    core.setMembers(entry.index, decodeMembers(context)?.length ? context : null);
  } else if (entry.data.length === 0) core.skip(entry.index);
  else core.apply(entry.index, entry.data, effects);
}
