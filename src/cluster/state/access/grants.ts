import type { ByteReader } from '../../../shared/base/bytes.js';
import type { Pages } from '../snapshot/page.js';
import { GRANT } from './changes.js';
import { PagedMap } from './paged-map.js';
import type { Grant } from './types.js';

const NO_GRANTS: readonly Grant[] = [];

/** The fields contain no control characters, so keys sort by principal, role, namespace and function. */
function keyOf({ principal, role, namespace, fn }: Grant): string {
  return [principal, role, namespace, fn].join('\u0000');
}

/** The grants of one principal. */
interface Holder {
  readonly keys: Set<string>;
  /** Cached result of `Grants.of`; null after a change. */
  sorted: readonly Grant[] | null;
}

/** The set of all grants. Lists are ascending by principal, role, namespace and function, and never change. */
export class Grants {
  readonly #rows: PagedMap<Grant>;
  readonly #holders = new Map<string, Holder>();

  constructor(pages: Pages) {
    this.#rows = new PagedMap(pages, { kind: 'grants', keyOf, row: GRANT });
  }

  get size(): number {
    return this.#rows.size;
  }

  has(grant: Grant): boolean {
    return this.#rows.get(keyOf(grant)) !== null;
  }

  all(): readonly Grant[] {
    return this.#rows.all();
  }

  of(principal: string): readonly Grant[] {
    const holder = this.#holders.get(principal);
    if (holder === undefined) return NO_GRANTS;
    holder.sorted ??= [...holder.keys].sort().map((key) => this.#rows.get(key)!);
    return holder.sorted;
  }

  add(grant: Grant): void {
    this.#rows.put(grant);
    this.#index(grant);
  }

  /** The grant must exist. */
  delete(grant: Grant): void {
    const key = keyOf(grant);
    this.#rows.delete(key);
    const holder = this.#holders.get(grant.principal)!;
    holder.keys.delete(key);
    holder.sorted = null;
    if (holder.keys.size === 0) this.#holders.delete(grant.principal);
  }

  restore(number: number, reader: ByteReader, version: number): void {
    for (const grant of this.#rows.restore(number, reader, version)) this.#index(grant);
  }

  #index(grant: Grant): void {
    const keys = this.#holders.get(grant.principal)?.keys ?? new Set<string>();
    this.#holders.set(grant.principal, { keys: keys.add(keyOf(grant)), sorted: null });
  }
}
