/** The durable steps of a job in words, for the command line and the dashboard. */
import type { EntryView, JobView } from '../../cluster/state/types.js';

type Entry = Pick<EntryView, 'kind' | 'name' | 'state' | 'signals' | 'signal' | 'groupId'> & {
  readonly error?: EntryView['error'];
};

const ENDS: Partial<Record<Entry['kind'], string>> = {
  run: 'succeeded',
  sleep: 'slept',
  signal: 'arrived',
  message: 'unread',
  cancel: 'began the clean-up',
};

/** The steps for which a suspended job waits. None for any other job, also during a backoff. */
export function awaitedSteps<E extends Entry>(
  job: Pick<JobView, 'state' | 'attempt'> & { readonly journal?: readonly E[] },
): E[] {
  const { journal = [] } = job;
  const cancelAt = journal.findIndex(({ kind }) => kind === 'cancel');
  return job.state === 'scheduled' && job.attempt === 0
    ? journal.filter(({ kind, state }, at) => state === 'waiting' && (at > cancelAt || kind === 'call'))
    : [];
}

/** What a step waits for, or how it has ended. `until`: its due time with a preposition; null if it can no longer end. */
export function entryText(
  { kind, state, signals, signal, groupId, error }: Entry,
  until: string | null,
): string {
  if (error) return 'failed';
  const what = kind === 'receive' ? 'message' : 'signal';
  if (state === 'ended') {
    if (kind === 'call') return `waited for group ${groupId}`;
    if (kind === 'wait' || kind === 'receive') {
      if (signals.length === 0) return 'lost a race';
      return signal === '' ? 'timed out' : `got the ${what} "${signal}"`;
    }
    return ENDS[kind] ?? '';
  }
  if (until === null) return 'did not end';
  if (kind === 'call') return `${state === 'open' ? 'submits' : 'waits for'} the jobs of group ${groupId}`;
  return kind === 'sleep' ? `sleeps ${until}` : `waits for the ${what} "${signals.join('" or "')}" ${until}`;
}

export function signalText(
  {
    step,
    duplicate,
  }: {
    readonly step: string;
    readonly duplicate: boolean;
  },
  what: 'signal' | 'message' = 'signal',
): string {
  if (duplicate) return `the job already had this ${what}`;
  return step === ''
    ? `the ${what} is stored, but no step waits for it now`
    : `the ${what} has ended the wait "${step}"`;
}
