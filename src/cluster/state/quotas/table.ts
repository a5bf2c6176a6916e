import type { ByteReader } from '../../../shared/base/bytes.js';
import { PagedMap } from '../access/paged-map.js';
import { count, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Pages } from '../snapshot/page.js';
import { type Amounts, hasQuota, NO_QUOTA } from './types.js';

const ROW = record({
  namespace: text,
  quota: record({ jobs: count, bytes: count, functions: count, running: count }),
});

/** The quotas of a namespace and its use. The use is derived, and is counted also without quotas, so a new quota reads no job. */
export class Namespace {
  quota = NO_QUOTA;
  /** Unfinished jobs and unacknowledged failures. */
  jobs = 0;
  /** Size of the payloads of these jobs and of the schedules, and of the blobs of all jobs. */
  bytes = 0;
  /** The part of `bytes` that is in the blobs of results and journals. */
  outputBytes = 0;
  /** Leases, including reservations. */
  running = 0;
  /** Number and size of the ended jobs that the limits of the cluster can evict. */
  endedJobs = 0;
  endedBytes = 0;
  /** Number of the functions that refer to this object, including dropped ones. */
  references = 0;

  constructor(readonly name: string) {}

  /** True if the quota on running jobs admits no further lease. */
  get isFull(): boolean {
    return this.quota.running !== 0 && this.running >= this.quota.running;
  }
}

/** The namespaces that have functions, bytes or quotas. Only the quotas are stored, in the pages `quotas/N`. */
export class NamespaceTable {
  /** The order is node-local. */
  readonly withQuota = new Set<Namespace>();
  readonly #byName = new Map<string, Namespace>();
  readonly #rows: PagedMap<{ readonly namespace: string; readonly quota: Amounts }>;

  constructor(pages: Pages) {
    this.#rows = new PagedMap(pages, { kind: 'quotas', keyOf: (row) => row.namespace, row: ROW });
  }

  find(name: string): Namespace | null {
    return this.#byName.get(name) ?? null;
  }

  /** The order is node-local. */
  all(): Iterable<Namespace> {
    return this.#byName.values();
  }

  /** Counts a reference of a function, until `release`. */
  hold(name: string): Namespace {
    const space = this.#ensure(name);
    space.references++;
    return space;
  }

  release(space: Namespace): void {
    space.references--;
    this.#removeIfUnused(space);
  }

  /** Counts bytes that belong to no function. */
  addBytes(name: string, bytes: number): void {
    const space = this.#ensure(name);
    space.bytes += bytes;
    this.#removeIfUnused(space);
  }

  setQuota(namespace: string, quota: Amounts): void {
    if (hasQuota(quota)) this.#rows.put({ namespace, quota });
    else if (this.#rows.get(namespace) !== null) this.#rows.delete(namespace);
    this.#apply(namespace, quota);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    for (const { namespace, quota } of this.#rows.restore(number, reader, version))
      this.#apply(namespace, quota);
  }

  #apply(name: string, quota: Amounts): void {
    const space = this.#ensure(name);
    space.quota = quota;
    if (hasQuota(quota)) this.withQuota.add(space);
    else this.withQuota.delete(space);
    this.#removeIfUnused(space);
  }

  #ensure(name: string): Namespace {
    const space = this.find(name) ?? new Namespace(name);
    this.#byName.set(name, space);
    return space;
  }

  #removeIfUnused(space: Namespace): void {
    if (space.references === 0 && space.bytes === 0 && !this.withQuota.has(space))
      this.#byName.delete(space.name);
  }
}
