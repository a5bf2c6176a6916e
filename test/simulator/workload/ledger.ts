import type { JobSpec } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';

/** A submitted job as its clients know it. */
export interface LedgerEntry {
  readonly spec: JobSpec;
  /** Virtual time before which the job was not submitted. */
  readonly createdAfter: number;
  /** True if any client got a reply that the job was accepted. */
  isAccepted: boolean;
  /** Revision in the reply that accepted the job; 0 before that reply. */
  revision: number;
}

const RECENT = 40;

/** All jobs that clients tried to submit, and those that were accepted. */
export class Ledger {
  readonly submitted = new Map<string, LedgerEntry>();
  readonly accepted: LedgerEntry[] = [];
  /** Highest revision in any reply that accepted a job. */
  revision = 0;
  /** Id of the last job whose worker interrupted it after checkpoints; '': none. Such a job often waits. */
  interrupted = '';

  add(spec: JobSpec, createdAfter: number): void {
    this.submitted.set(spec.id, { spec, createdAfter, isAccepted: false, revision: 0 });
  }

  /** Records a reply that accepted a job. `job`: the id in the reply. */
  accept(job: string, revision: number): void {
    this.revision = Math.max(this.revision, revision);
    const entry = this.submitted.get(job);
    if (entry === undefined || entry.isAccepted) return;
    entry.isAccepted = true;
    entry.revision = revision;
    this.accepted.push(entry);
  }

  /** Picks an accepted job, mostly one of the `RECENT` newest. Null if there is none. */
  pick(random: SeededRandom): LedgerEntry | null {
    const { length } = this.accepted;
    if (length === 0) return null;
    const back = random.chance(800) ? Math.min(length, RECENT) : length;
    return this.accepted[length - 1 - random.below(back)]!;
  }
}
