/**
 * The records of the sets. An item of a record is a claim and the id of one setting of one thing, such as
 * `made ["queue","shop","mail","running"]`. Items that this version does not know stay as they are.
 */
import { SET_UPS_MAX } from '../../../cluster/state/access/set-ups.js';
import { SET_UP_BYTES_MAX } from '../../../server/api/common/limits.js';
import type { SetUp } from '../../../shared/model/access-types.js';
import { CliError } from '../cli-error.js';
import type { Cluster, Kind, Names } from './kind.js';

/**
 * - `made`: declared, and an apply of the set has set it.
 * - `found`: declared, but not made by the set. It is never pruned.
 * - `left`: made, but no longer declared. It waits for a prune, or for another set that declares it.
 */
type Claim = 'made' | 'found' | 'left';

const ITEM = /^(made|found|left) (\[.*\])$/s;

export const idOf = (kind: Kind, names: Names, setting: string): string =>
  JSON.stringify([kind.name, ...names, setting]);

const idOfItem = (item: string): string => ITEM.exec(item)?.[2] ?? item;
const claimOfItem = (item = ''): Claim | undefined => ITEM.exec(item)?.[1] as Claim | undefined;

/** Returns the set that declares each setting. */
export function declarersOf(records: readonly SetUp[]): Map<string, string> {
  return new Map(
    records.flatMap(({ name, items }) =>
      items.filter((item) => claimOfItem(item) !== 'left').map((item) => [idOfItem(item), name] as const),
    ),
  );
}

/** What one set owns before, during and after an apply. */
export class Ownership {
  readonly #cluster: Cluster;
  readonly #others: readonly SetUp[];
  readonly #declarers: ReadonlyMap<string, string>;
  readonly #leftByOthers: ReadonlySet<string>;
  #record: SetUp;
  /** Items by id. `#during` is stored before the first change, so that it covers all that an interrupted apply has made. */
  readonly #before: ReadonlyMap<string, string>;
  readonly #during: Map<string, string>;
  readonly #after: Map<string, string>;
  readonly #declared = new Set<string>();

  constructor(cluster: Cluster, records: readonly SetUp[]) {
    this.#cluster = cluster;
    this.#record = records.find(({ name }) => name === cluster.set) ?? {
      name: cluster.set,
      version: 0,
      items: [],
    };
    this.#others = records.filter(({ name }) => name !== cluster.set);
    this.#declarers = declarersOf(this.#others);
    this.#leftByOthers = new Set(
      this.#others.flatMap(({ items }) => items.filter((item) => claimOfItem(item) === 'left').map(idOfItem)),
    );
    this.#before = new Map(this.#record.items.map((item) => [idOfItem(item), item]));
    this.#during = new Map(this.#before);
    this.#after = new Map(this.#before);
  }

  /** Returns the things of a kind for which the record has items. */
  thingsOf(kind: Kind): Names[] {
    return this.#record.items
      .filter((item) => claimOfItem(item) && idOfItem(item).startsWith(`[${JSON.stringify(kind.name)},`))
      .map((item) => JSON.parse(idOfItem(item)).slice(1, -1));
  }

  /** Notes a declared setting. Returns the other set that declares it, if there is one. */
  declare(id: string, isSet: boolean, willBeSet: boolean): string | undefined {
    const wasMade = this.#wasMade(id) || this.#leftByOthers.has(id);
    const claim = (isMade: boolean): string => `${isMade ? 'made' : 'found'} ${id}`;
    this.#during.set(id, claim(isSet ? wasMade : willBeSet));
    this.#after.set(id, claim(willBeSet && (wasMade || !isSet)));
    this.#declared.add(id);
    return this.#declarers.get(id);
  }

  /** Notes a setting that the file lacks. Returns what becomes of it; undefined if it does not concern the set. */
  omit(id: string, isSet: boolean, prune: boolean): 'pruned' | 'left' | 'released' | undefined {
    if (!this.#after.delete(id) || !isSet || this.#declarers.has(id)) return undefined;
    if (!this.#wasMade(id)) return 'released';
    if (prune) return 'pruned';
    this.#during.set(id, `left ${id}`);
    this.#after.set(id, `left ${id}`);
    return 'left';
  }

  #wasMade(id: string): boolean {
    return (claimOfItem(this.#before.get(id)) ?? 'found') !== 'found';
  }

  /** Throws CliError if the cluster cannot store the record. */
  requireRoom(): void {
    const bytes = [...this.#during.values()].reduce((sum, item) => sum + 4 + Buffer.byteLength(item), 0);
    if (bytes > SET_UP_BYTES_MAX) {
      const message = `the record of the set would have ${bytes} bytes, and the limit is ${SET_UP_BYTES_MAX}`;
      throw new CliError('LIMIT', message, 'divide the file into several sets');
    }
    if (this.#record.version === 0 && this.#during.size > 0 && this.#others.length >= SET_UPS_MAX)
      throw new CliError('LIMIT', `a cluster has at most ${SET_UPS_MAX} sets`);
  }

  /** Stores the claims. Throws CliError if another set has claimed one of the settings at the same time. */
  async begin(): Promise<void> {
    const { client, set, options } = this.#cluster;
    if (await this.#store(this.#during)) {
      const others = (await client.access.listSetUps(options)).filter(({ name }) => name !== set);
      const rival = [...declarersOf(others)].find(([id]) => this.#declared.has(id));
      if (rival !== undefined) {
        await this.#store(this.#before);
        throw new CliError(
          'CONFLICT',
          `the set ${rival[1]} was applied meanwhile, and declares the same things`,
        );
      }
    }
    for (const record of this.#others) {
      const items = record.items.filter((item) => !this.#declared.has(idOfItem(item)));
      if (items.length < record.items.length) await client.access.recordSetUp({ ...record, items }, options);
    }
  }

  async finish(): Promise<void> {
    await this.#store(this.#after);
  }

  /** Returns false if the record already has these items. */
  async #store(byId: ReadonlyMap<string, string>): Promise<boolean> {
    const { client, options } = this.#cluster;
    const items = [...byId.values()];
    if (
      items.length === this.#record.items.length &&
      this.#record.items.every((item) => byId.get(idOfItem(item)) === item)
    )
      return false;
    const version = await client.access.recordSetUp({ ...this.#record, items }, options);
    this.#record = { ...this.#record, version, items };
    return true;
  }
}
