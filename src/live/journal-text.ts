/** The durable steps of a job in words, for the command line and the dashboard. */
import type { EntryView, JobView } from '../state/types.js';

type Entry = Pick<EntryView, 'kind' | 'name' | 'state' | 'signals' | 'signal' | 'groupId'> & {
  readonly error?: EntryView['error'];
};

/** The steps for which a suspended job waits. None for any other job, also during a backoff. */
export function awaitedSteps<E extends Entry>(
  job: Pick<JobView, 'state' | 'attempt'> & { readonly journal?: readonly E[] },
): E[] {
  return job.state === 'scheduled' && job.attempt === 0
    ? (job.journal ?? []).filter(({ state }) => state === 'waiting')
    : [];
}

/** What a step waits for, or how it has ended. `until`: its due time with a preposition; null if the job has ended. */
export function entryText(
  { kind, state, signals, signal, groupId, error }: Entry,
  until: string | null,
): string {
  if (error) return 'failed';
  if (state === 'ended') {
    if (kind === 'wait') return signal === '' ? 'timed out' : `got the signal "${signal}"`;
    return { run: 'succeeded', sleep: 'slept', call: `waited for group ${groupId}`, signal: 'arrived' }[kind];
  }
  if (until === null) return 'did not end';
  if (kind === 'call') return `${state === 'open' ? 'submits' : 'waits for'} the jobs of group ${groupId}`;
  return kind === 'sleep' ? `sleeps ${until}` : `waits for the signal "${signals.join('" or "')}" ${until}`;
}

export function signalText({
  step,
  duplicate,
}: {
  readonly step: string;
  readonly duplicate: boolean;
}): string {
  if (duplicate) return 'the job already had this signal';
  return step === ''
    ? 'the signal is stored, but no step waits for it now'
    : `the signal has ended the wait "${step}"`;
}
