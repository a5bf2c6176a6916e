import type { Core } from '../../../src/cluster/state/interface.js';
import type { Effects } from '../../../src/cluster/state/types.js';
import type { Scribe } from './journal.js';

/** Reports the jobs that are reserved ahead, and the loss of their leases before the start, which no worker sees. */
export class AheadScribe implements Scribe<never> {
  readonly entries = [];
  /** Tokens of the jobs that are reserved ahead, by seq. */
  readonly #tokens = new Map<number, number>();

  constructor(readonly report: (what: 'jobsReservedAhead' | 'jobsReturnedAhead') => void) {}

  listen(core: Core): Partial<Effects> {
    this.entries.length = 0;
    return {
      assigned: (_session, _epoch, seq, token) => {
        if (!core.isAhead(seq)) return;
        this.#tokens.set(seq, token);
        this.report('jobsReservedAhead');
      },
      job: (seq, kind) => {
        if (kind === 'started') this.#tokens.delete(seq);
      },
      leaseLost: (_session, _epoch, seq, token) => {
        if (this.#tokens.get(seq) === token) this.report('jobsReturnedAhead');
      },
    };
  }
}
