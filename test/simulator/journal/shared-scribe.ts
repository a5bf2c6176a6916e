import type { Core } from '../../../src/cluster/state/interface.js';
import { COST_KEY, type Effects, NO_SHARED_LIMIT } from '../../../src/cluster/state/types.js';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { SharedEvent } from '../../checker/journal/shared-limit.js';
import { limitUseOf } from '../workload/keys.js';
import { LIMITED_FUNCTIONS, NAMESPACE } from '../workload/specs.js';
import type { Scribe } from './journal.js';

/** Records the settings of the only shared limit, and the leases and outcomes of its functions. */
export class SharedScribe implements Scribe<SharedEvent> {
  readonly entries: JournalEntry<SharedEvent>[] = [];
  #leases: { readonly token: number; readonly seq: number; readonly fn: string }[] = [];
  #members: readonly string[] = [];
  #settings = '';

  listen(core: Core, events: SharedEvent[]): Partial<Effects> {
    /** Token of the outcome that is being applied. */
    let reported = 0;
    return {
      command: () => {
        const limitOf = (fn: string) => core.queue(NAMESPACE, fn)?.flow?.shared;
        this.#members = LIMITED_FUNCTIONS.filter(limitOf);
        const { runningMax, startsMax, costMax, perMs } = limitOf(this.#members[0] ?? '') ?? NO_SHARED_LIMIT;
        const settings = String([runningMax, startsMax, costMax, perMs, this.#members]);
        if (settings !== this.#settings)
          events.push({ type: 'settings', runningMax, startsMax, costMax, perMs });
        this.#settings = settings;
      },
      assigned: (_session, _epoch, seq, token) => {
        const { function: fn, metadata } = core.assignedJob(seq)!;
        this.#leases = [
          ...this.#leases.filter((one) => core.seqOfToken(one.token) !== 0),
          { token, seq, fn },
        ];
        const leases = this.#leases.filter((one) => this.#members.includes(one.fn)).length;
        if (this.#members.includes(fn))
          events.push({ type: 'lease', token, leases, cost: Number(new Map(metadata).get(COST_KEY) ?? 1) });
      },
      outcome: (_position, token) => {
        reported = token;
      },
      job: (seq, kind) => {
        const lease = kind === 'queued' ? this.#leases.findLast((one) => one.seq === seq) : undefined;
        if (lease && core.assignedJob(seq)!.startedWall === 0)
          events.push({ type: 'returned', token: lease.token });
        // The placeholder of a map succeeds without an outcome.
        const isReported = this.#leases.some((one) => one.token === reported && one.seq === seq);
        if (isReported && kind === 'ended' && core.stateOf(seq) === 'succeeded')
          events.push({ type: 'outcome', token: reported, ...limitUseOf(reported) });
      },
    };
  }

  finish(): void {}
}
