import type { VNode } from 'preact';
import { capitalized } from '../../live/phrases.js';
import type { JobStateName } from '../../live/view-types.js';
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

export function JobState({ of }: { of: JobStateName }): VNode {
  return <State {...JOB_STATES[of]}>{capitalized(of)}</State>;
}
