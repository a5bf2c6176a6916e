import type { VNode } from 'preact';
import type { GroupRow, GroupState } from '../../server/dashboard-backend/group-types.js';
import type { Look } from './job-state.js';

export const GROUP_STATES: Readonly<Record<GroupState, Look>> = {
  open: { tone: 'accent', icon: 'clock', label: 'Open' },
  closed: { tone: 'accent', label: 'In progress' },
  succeeded: { tone: 'good', label: 'Succeeded' },
  failed: { tone: 'bad', label: 'Failed' },
  cancelled: { tone: 'muted', label: 'Cancelled' },
};

/** The ended jobs of a group by their outcomes, as a bar that accompanies numbers. */
export function Progress({ of: { counts } }: { of: GroupRow }): VNode {
  const parts = { good: counts.succeeded, bad: counts.failed, warn: counts.skipped, muted: counts.notNeeded };
  return (
    <span class="progress">
      {Object.entries(parts).map(
        ([tone, jobs]) =>
          jobs > 0 && <span key={tone} class={tone} style={{ width: `${(100 * jobs) / counts.jobs}%` }} />,
      )}
    </span>
  );
}
