import type { ByteReader } from '../../base/bytes.js';
import { NewerStateError } from '../codec.js';
import { converted, text, u32 } from '../format.js';
import { record } from '../record-format.js';
import type { Pages } from '../snapshot/page.js';
import { type Hash64, mixText } from '../tables/hash.js';
import { RowTable } from '../tables/row-table.js';

/** Bit for the only optional part of an encoded cohort. The other bits are free for further properties. */
const HAS_SCHEDULE = 1;

const COHORT = record(
  {
    parts: converted(
      u32,
      (_: undefined) => HAS_SCHEDULE,
      (parts) => {
        if (parts !== HAS_SCHEDULE) throw new NewerStateError('a cohort with unknown properties');
      },
    ),
  },
  { functionId: u32, keyId: u32, scheduleId: text },
);

/** Properties that jobs share, stored once. A job that has at most a key needs no cohort: see `U_OWNER`. */
export class Cohort {
  /** Number of job records that refer to the cohort. Derived. */
  references = 0;

  constructor(
    readonly id: number,
    readonly functionId: number,
    /** 0: the jobs have no key. */
    readonly keyId: number,
    readonly scheduleId: string,
  ) {}

  /** Equal for cohorts with equal properties. */
  get identity(): string {
    return `${this.functionId}/${this.keyId}/${this.scheduleId}`;
  }

  hash(into: Hash64): void {
    into.u32(this.keyId);
    into.u32(mixText(this.scheduleId, this.functionId));
  }
}

export class CohortTable {
  readonly rows: RowTable<Cohort>;
  readonly #byIdentity = new Map<string, Cohort>();
  /** Number of live jobs by the id of their schedule. Derived. */
  readonly #live = new Map<string, number>();

  constructor(pages: Pages) {
    this.rows = new RowTable<Cohort>(pages, 'cohorts', COHORT);
  }

  /** Returns the cohort with these properties, and creates it if necessary. */
  intern(functionId: number, keyId: number, scheduleId: string): Cohort {
    const cohort = new Cohort(this.rows.nextId, functionId, keyId, scheduleId);
    const { identity } = cohort;
    const known = this.#byIdentity.get(identity);
    if (known !== undefined) return known;
    this.rows.add(cohort);
    this.#byIdentity.set(identity, cohort);
    return cohort;
  }

  /** Number of the schedule's jobs that have not ended. */
  liveOfSchedule(scheduleId: string): number {
    return this.#live.get(scheduleId) ?? 0;
  }

  /** Counts a job of the cohort that becomes live (1) or ends (-1). */
  countLive({ scheduleId }: Cohort, change: 1 | -1): void {
    const live = this.liveOfSchedule(scheduleId) + change;
    if (live === 0) this.#live.delete(scheduleId);
    else this.#live.set(scheduleId, live);
  }

  remove(cohort: Cohort): void {
    this.#byIdentity.delete(cohort.identity);
    this.rows.remove(cohort);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    this.rows.restore(number, reader, version, (id) => {
      const { functionId, keyId, scheduleId } = COHORT.read(reader);
      const cohort = new Cohort(id, functionId, keyId, scheduleId);
      this.#byIdentity.set(cohort.identity, cohort);
      return cohort;
    });
  }
}
