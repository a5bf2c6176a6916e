import type { ByteReader } from '../../../shared/base/bytes.js';
import { Counts } from '../../../shared/base/counts.js';
import { NewerStateError } from '../encoding/codec.js';
import { converted, text, u32 } from '../encoding/format.js';
import { record, storedIf } from '../encoding/record-format.js';
import { TIES, type Ties } from '../groups/format.js';
import type { Decision } from '../groups/types.js';
import type { JobList } from '../jobs/table.js';
import type { Pages } from '../snapshot/page.js';
import { type Hash64, mixText } from '../tables/hash.js';
import { hashEncoded, RowTable } from '../tables/row-table.js';
import type { SeqSet } from '../tables/seq-set.js';
import { TimerHeap } from '../tables/timer-heap.js';

/** Bits for the parts of an encoded cohort. The first is always set. */
const BASE = 1;
const HAS_TIES = 2;

const NO_JOBS: ReadonlySet<number> = new Set();

const COHORT = record(
  {
    hasTies: converted(
      u32,
      (hasTies: boolean) => (hasTies ? BASE | HAS_TIES : BASE),
      (parts) => {
        if ((parts & ~HAS_TIES) !== BASE) throw new NewerStateError('a cohort with unknown properties');
        return parts !== BASE;
      },
    ),
  },
  { functionId: u32, keyId: u32, scheduleId: text },
  storedIf('hasTies', 'ties', TIES),
);

/** Properties that jobs share, stored once. A job that has at most a key needs no cohort: see `U_OWNER`. */
export class Cohort {
  // Derived. All but `references` are used only with ties.
  /** Numbers of the job records that refer to the cohort: all, the live ones, and those that have not succeeded. */
  references = 0;
  live = 0;
  unsucceeded = 0;
  decision: Decision = 'open';
  /** Jobs with `FLAG_BLOCKED`, and ended jobs with the code SKIPPED or NOT_NEEDED, by `JobRecord.order`. Null: none. */
  blocked: JobList | null = null;
  skipped: SeqSet | null = null;
  /** Seqs of all records, if a failure can release the jobs. Their order differs between replicas. */
  reacting: Set<number> | null = null;
  /** Handle in `CohortTable.ready`; 0: none. */
  readyHandle = 0;

  constructor(
    readonly id: number,
    readonly functionId: number,
    /** 0: the jobs have no key. */
    readonly keyId: number,
    /** '': the jobs are those of clients. */
    readonly scheduleId: string,
    readonly ties: Ties | null,
  ) {}

  get hasTies(): boolean {
    return this.ties !== null;
  }

  hash(into: Hash64): void {
    into.u32(this.keyId);
    into.u32(mixText(this.scheduleId, this.functionId));
    if (this.ties !== null) hashEncoded(into, TIES, this.ties);
  }
}

/** Equal for cohorts with equal properties. */
function identityOf(functionId: number, keyId: number, scheduleId: string, ties: Ties | null): string {
  const base = `${functionId}/${keyId}/${scheduleId}`;
  if (ties === null) return base;
  const after = ties.after.map(({ seq, on, id }) => `${seq || id}${on}`);
  const roles = [ties.cleanUpDepth, +ties.isStep, +ties.isTemplate];
  return [base, ties.groupSeq, after, roles, ties.delayMs, ties.windowMs, JSON.stringify(ties.readable)].join(
    '/',
  );
}

export class CohortTable {
  readonly rows: RowTable<Cohort>;
  /** Cohorts with jobs to release, skip or revive: see `groups/conditions.ts`. The key is the id of a cohort. Derived. */
  readonly ready = new TimerHeap();
  /** Number of jobs with `FLAG_BLOCKED`, and the amount that `cohortsMax` limits. Derived. */
  blockedJobs = 0;
  liveWeight = 0;
  readonly weightByNamespace = new Counts();
  readonly #byIdentity = new Map<string, Cohort>();
  /** Seqs of the live jobs by the id of their schedule. Derived. */
  readonly #live = new Map<string, Set<number>>();

  constructor(pages: Pages) {
    this.rows = new RowTable<Cohort>(pages, 'cohorts', COHORT);
  }

  find(...properties: Parameters<typeof identityOf>): Cohort | undefined {
    return this.#byIdentity.get(identityOf(...properties));
  }

  /** Returns the cohort with these properties, and creates it if necessary. */
  intern(...properties: Parameters<typeof identityOf>): Cohort {
    const known = this.find(...properties);
    if (known !== undefined) return known;
    const cohort = new Cohort(this.rows.nextId, ...properties);
    this.rows.add(cohort);
    this.#byIdentity.set(identityOf(...properties), cohort);
    return cohort;
  }

  /** Seqs of the schedule's jobs that have not ended. Their order differs between replicas. */
  liveOfSchedule(scheduleId: string): ReadonlySet<number> {
    return this.#live.get(scheduleId) ?? NO_JOBS;
  }

  /** Records that a job of the cohort becomes live or ends. */
  setLive({ scheduleId }: Cohort, seq: number, isLive: boolean): void {
    if (scheduleId === '') return;
    const seqs = this.#live.get(scheduleId) ?? new Set();
    if (isLive) this.#live.set(scheduleId, seqs.add(seq));
    else if (seqs.delete(seq) && seqs.size === 0) this.#live.delete(scheduleId);
  }

  remove(cohort: Cohort): void {
    this.#byIdentity.delete(identityOf(cohort.functionId, cohort.keyId, cohort.scheduleId, cohort.ties));
    this.rows.remove(cohort);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    this.rows.restore(number, reader, version, (id) => {
      const { functionId, keyId, scheduleId, ties } = COHORT.read(reader);
      const cohort = new Cohort(id, functionId, keyId, scheduleId, ties);
      this.#byIdentity.set(identityOf(functionId, keyId, scheduleId, ties), cohort);
      return cohort;
    });
  }
}
