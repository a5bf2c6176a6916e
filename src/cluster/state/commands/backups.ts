import { count } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { declare } from './declare.js';
import { answer } from './result.js';

/** Records the time up to which a backup contains all changes. The recorded time never decreases, and never lies in the future. */
export const noteBackup = declare({
  number: 65,
  fields: record({ wall: count }),
  answers: 1,
  apply(state, { wall }) {
    state.lastBackupWall = Math.max(state.lastBackupWall, Math.min(wall, state.wall));
    answer(state, {});
  },
});

/** As `noteBackup`, for a copy of the log. The time 0 reports that the store has lost the backup, and withdraws both records. */
export const noteFollow = declare({
  number: 73,
  fields: record({ wall: count }),
  answers: 1,
  apply(state, { wall }) {
    state.lastFollowWall = wall === 0 ? 0 : Math.max(state.lastFollowWall, Math.min(wall, state.wall));
    state.lastBackupWall = wall === 0 ? 0 : Math.max(state.lastBackupWall, state.lastFollowWall);
    answer(state, {});
  },
});
