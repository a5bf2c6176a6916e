import type { Core } from '../../../src/cluster/state/interface.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { Effects } from '../../../src/cluster/state/types.js';
import type { EndEvent } from '../../checker/journal/ends.js';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { Scribe } from './journal.js';

export const HANDLED = { namespace: 'handled', handler: 'alert' } as const;

/** Records the ends of all jobs, and the new jobs of the namespace with handlers of failures. */
export class EndScribe implements Scribe<EndEvent> {
  readonly entries: JournalEntry<EndEvent>[] = [];

  listen(core: Core, events: EndEvent[]): Partial<Effects> {
    return {
      job(seq, kind) {
        if (kind !== 'ended' && kind !== 'accepted') return;
        const { id, namespace, function: fn, state, error } = core.job(seq, false)!;
        if (kind === 'ended')
          events.push({
            type: 'ended',
            id,
            namespace,
            function: fn,
            state,
            errorCode: error?.code ?? '',
            isOld: core.level < SINCE.endFeed,
          });
        else if (namespace === HANDLED.namespace)
          events.push({
            type: 'accepted',
            id,
            function: fn,
            payload: Buffer.from(core.job(seq)!.payload).toString(),
          });
      },
    };
  }
}
