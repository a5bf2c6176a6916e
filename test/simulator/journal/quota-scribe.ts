import type { Core } from '../../../src/cluster/state/interface.js';
import { NO_QUOTA } from '../../../src/cluster/state/quotas/types.js';
import type { Effects } from '../../../src/cluster/state/types.js';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { QuotaEvent } from '../../checker/journal/quotas.js';
import { LIMITED } from '../workload/quota-user.js';
import type { Scribe } from './journal.js';

/** Size of the header of a payload that has no content type and no metadata. */
const HEADER_BYTES = 4;

/** Records the quotas of the namespace `LIMITED`, and its jobs after each entry that may have changed them. */
export class QuotaScribe implements Scribe<QuotaEvent> {
  readonly entries: JournalEntry<QuotaEvent>[] = [];
  readonly #seqs = new Set<number>();
  #quota = NO_QUOTA;
  #hasChanged = false;

  listen(core: Core, events: QuotaEvent[]): Partial<Effects> {
    this.#hasChanged = false;
    return {
      command: () => {
        this.#hasChanged = true;
        const quota = core.inspector.quotaOf(LIMITED);
        if (quota !== this.#quota) events.push({ type: 'quota', quota });
        this.#quota = quota;
      },
      submitted: (_position, _disposition, _seq, _refusal, limit) => {
        if (limit.startsWith('quota/')) events.push({ type: 'rejected' });
      },
      job: (seq, kind) => {
        if (kind === 'accepted' && core.scopeOfJob(seq)?.namespace === LIMITED) this.#seqs.add(seq);
        this.#hasChanged ||= this.#seqs.has(seq);
      },
    };
  }

  finish(core: Core, events: QuotaEvent[]): void {
    if (!this.#hasChanged) return;
    const jobs = [...this.#seqs].flatMap((seq) => {
      const job = core.job(seq);
      if (job === null) {
        this.#seqs.delete(seq);
        return [];
      }
      const { state, unacknowledged = false, token, payload, payloadBlob } = job;
      const inlineBytes = payload.length && payload.length + HEADER_BYTES;
      return { state, unacknowledged, hasLease: token !== 0, inlineBytes, blobBytes: payloadBlob?.size ?? 0 };
    });
    const reported = core.inspector.namespaces().find(({ name }) => name === LIMITED)?.used ?? NO_QUOTA;
    events.push({ type: 'census', jobs, functions: core.queues(LIMITED).length, reported });
  }
}
