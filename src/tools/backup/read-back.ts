import type { Archive } from './archive.js';
import { checkLogBlobs } from './blobs.js';
import { type Base, type Catalog, readCatalog } from './catalog.js';
import { Chain } from './chain.js';
import { Damage, orDamage } from './errors.js';
import { BASES, LOG_BLOBS, logBlobName } from './names.js';
import type { Position } from './stamps.js';
import type { StoredFile } from './store.js';

interface Checked {
  readonly base: Base;
  readonly chain: Chain;
  /** Name, size, time and storage class of the files that were read. */
  readonly files: readonly string[];
}

/**
 * Checks that the latest state in a store can be restored, because a successful write does not prove that.
 *
 * Example: a lifecycle rule of the bucket deletes an old log file. `backup follow` keeps writing new files, but no restore could
 * reach them. The next check finds the gap, and `Keeper` writes a new base.
 *
 * A check reads the log that follows the newest base, with its blobs. The next check continues where that one ended, unless the base
 * is another one, or the listing shows a change in one of the checked files.
 *
 * A file that is damaged after its check is therefore missed as long as its size, time and storage class stay the same.
 * `backup verify` reads the files again.
 */
export class ReadBack {
  readonly #archive: Archive;
  #checked: Checked | null = null;

  constructor(archive: Archive) {
    this.#archive = archive;
  }

  /** Returns the newest base. Throws Damage unless this base and its log reach `end`. */
  async check(end: Position): Promise<Base> {
    const before = this.#checked;
    // The log before the base can be much longer than the rest, and is not listed again.
    const from = before?.base.run?.files.find(({ last }) => last >= before.base.index)?.first;
    const found = await orDamage(this.#check(await readCatalog(this.#archive, from), end));
    // `prune` may have deleted the base meanwhile, in favour of a newer one.
    return found instanceof Damage ? this.#check(await readCatalog(this.#archive), end) : found;
  }

  async #check(catalog: Catalog, end: Position): Promise<Base> {
    const [archive, before] = [this.#archive, this.#checked];
    this.#checked = null;
    const base = catalog.bases.findLast(({ isOffline }) => !isOffline);
    if (base === undefined) throw archive.damaged(BASES, 'has no base that the log continues');
    const log = base.run?.files.filter(({ last }) => last >= base.index) ?? [];
    const blobs = await archive.store.list(LOG_BLOBS, logBlobName(base.index + 1, ''));
    const stored = blobs.filter(({ name }) => name < logBlobName(base.last + 1, ''));
    const files = new Set([...catalog.baseFiles.get(base.name)!, ...log, ...stored].map(versionOf));
    const isUnchanged = before?.base.name === base.name && before.files.every((file) => files.has(file));
    const chain = isUnchanged ? before.chain : await Chain.open(archive, catalog, base);
    for await (const entry of chain.entries(undefined, log)) {
      if (chain.doubt !== null) throw chain.doubt;
      await checkLogBlobs(archive, entry);
    }
    if (chain.index < end.index || (chain.index === end.index && chain.until < end.until)) throw chain.end;
    this.#checked = { base, chain, files: [...files] };
    return base;
  }
}

const versionOf = ({ name, bytes, modified, storageClass }: StoredFile): string =>
  [name, bytes, modified, storageClass].join();
