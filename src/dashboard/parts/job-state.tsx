import type { VNode } from 'preact';
import type { JobStanding } from '../../server/dashboard-backend/group-types.js';
import type { JobStateName } from '../../server/dashboard-backend/view-types.js';
import { capitalized } from '../../shared/base/text/phrases.js';
import type { IconName, Tone } from './icon.js';
import { State } from './layout.js';

export const JOB_STATES: Readonly<Record<JobStateName, { readonly tone: Tone; readonly icon?: IconName }>> = {
  scheduled: { tone: 'muted', icon: 'clock' },
  queued: { tone: 'muted', icon: 'clock' },
  running: { tone: 'accent' },
  succeeded: { tone: 'good' },
  failed: { tone: 'bad' },
  cancelled: { tone: 'muted' },
  expired: { tone: 'warn' },
};

/** How a state is shown. */
export interface Look {
  readonly tone: Tone;
  readonly icon?: IconName;
  readonly label: string;
}

export const PENDING: Look = { tone: 'muted', icon: 'paused', label: 'Pending' };
export const SKIPPED: Look = { tone: 'warn', icon: 'muted', label: 'Skipped' };
export const NOT_NEEDED: Look = { tone: 'muted', label: 'Not needed' };
/** Jobs that the cluster has cancelled, by the code of their error. */
const CANCELLED = new Map<string | undefined, Look>([
  ['SKIPPED', SKIPPED],
  ['NOT_NEEDED', NOT_NEEDED],
  ['SUPERSEDED', { tone: 'muted', label: 'Superseded' }],
]);

/** True if the job waits for predecessors. */
export function isPending({ state, dueAt }: JobStanding): boolean {
  return state === 'scheduled' && dueAt === 0;
}

export function jobLook(job: JobStanding): Look {
  if (isPending(job)) return PENDING;
  const { state, error } = job;
  return (
    (state === 'cancelled' && CANCELLED.get(error?.code)) || {
      ...JOB_STATES[state],
      label: capitalized(state),
    }
  );
}

export function Standing({ of: look }: { of: Look }): VNode {
  return <State {...look}>{look.label}</State>;
}

export function JobState({ of }: { of: JobStanding }): VNode {
  return <Standing of={jobLook(of)} />;
}
