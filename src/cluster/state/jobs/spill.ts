import { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import type { Pages } from '../snapshot/page.js';
import type { SpillStore } from '../stores.js';
import { bodyName } from './body-pages.js';
import { readImage, writeImage } from './image.js';
import { type JobPage, NO_MORE, type PageLoader } from './page.js';
import type { SpilledBodies } from './spilled-bodies.js';

const WRITER_BYTES = 64 * 1024;
/** A writer that has grown beyond this size is replaced. */
const WRITER_BYTES_MAX = 1024 * 1024;
/** Size from which a body is never part of an image. This limits the time for which the load of a page blocks the node. */
const LARGE_BODY_BYTES = 4 * 1024;

/**
 * Moves pages of jobs to disk and back. Replicas may differ in which pages are on disk, because this never changes the content of
 * a page. A page is loaded as a whole as soon as one of its jobs is used. Its image on disk stays valid until the page changes.
 *
 * The jobs of a page without second parts (see fields.ts) only wait in their queues and are needed together, so its image includes
 * their bodies. Other jobs are needed one by one, at any time. Their bodies are written once, apart from the image.
 */
export class Spill implements PageLoader {
  readonly #pages: Pages;
  readonly #store: SpillStore | null;
  readonly #bodies: SpilledBodies;
  readonly #releaseAfterSnapshot: (handle: number) => void;
  /** Pages in memory whose bodies were moved to disk. */
  readonly #bodiless = new Set<JobPage>();
  #writer = new ByteWriter(WRITER_BYTES);
  #jobs = 0;
  #unloadedPages = 0;
  #loads = 0;

  constructor(
    pages: Pages,
    store: SpillStore | null,
    bodies: SpilledBodies,
    releaseAfterSnapshot: (handle: number) => void,
  ) {
    this.#bodies = bodies;
    this.#releaseAfterSnapshot = releaseAfterSnapshot;
    this.#pages = pages;
    this.#store = store;
  }

  /** Number of jobs that are only on disk. */
  get jobs(): number {
    return this.#jobs;
  }

  /** Number of pages whose jobs are only on disk. */
  get pages(): number {
    return this.#unloadedPages;
  }

  /** Number of pages that have only their records in memory. */
  get bodilessPages(): number {
    return this.#bodiless.size;
  }

  /** Number of pages loaded from disk so far. */
  get loads(): number {
    return this.#loads;
  }

  get accepts(): boolean {
    return this.#store?.accepts === true;
  }

  /**
   * Moves a page to disk. Returns false if that is not possible now. No rows of the page and no views on its payloads may be in
   * use.
   */
  unload(page: JobPage): boolean {
    const store = this.#store;
    if (store === null || page.spilledTo !== null || page.isRemoved) return false;
    // A running snapshot needs the bodies that the image would contain.
    if (page === this.#pages.beingWritten || (page.frozen !== null && page.more === NO_MORE)) return false;
    if (page.image === 0 || page.imageVersion !== page.version || page.frozen !== null) {
      if (!store.accepts) return false;
      this.#moveBodies(page, page.more === NO_MORE ? LARGE_BODY_BYTES : 0);
      this.#pages.updateHash(page);
      this.releaseImage(page);
      const writer = this.#writer;
      writeImage(page, writer);
      page.image = store.put(writer.view(), 'image');
      page.imageBytes = writer.length;
      page.imageVersion = page.version;
      writer.reset();
      if (page.imageBytes > WRITER_BYTES_MAX) this.#writer = new ByteWriter(WRITER_BYTES);
    }
    this.#jobs += page.count;
    this.#unloadedPages++;
    this.#bodiless.delete(page);
    page.unload(this);
    return true;
  }

  /** Moves the bodies of a page to disk, and leaves its records in memory. Returns false if it moved none. */
  unloadBodies(page: JobPage): boolean {
    if (!this.#canFreeBodies(page)) return false;
    this.#bodiless.add(page);
    return this.#moveBodies(page, 0) > 0;
  }

  /** Moves large bodies of a page to disk until they add up to `bytesMax`. Returns their size. */
  unloadLargeBodies(page: JobPage, bytesMax: number): number {
    return this.#canFreeBodies(page)
      ? this.#moveBodies(page, LARGE_BODY_BYTES, (total) => total < bytesMax && this.accepts)
      : 0;
  }

  #canFreeBodies(page: JobPage): boolean {
    return this.accepts && page.frozen === null && page !== this.#pages.beingWritten;
  }

  #moveBodies(page: JobPage, bytesMin: number, mayContinue = (_total: number): boolean => true): number {
    const bodies = this.#bodies;
    let total = 0;
    for (let place = 0; place < page.rows.length && mayContinue(total); place++) {
      const row = page.rows[place]!;
      if (row < 0) continue;
      for (let column = 0; column < 2; column++) {
        const handle = page.body(row, column);
        if (handle <= 0 || bodies.length(handle) < bytesMin) continue;
        total += bodies.length(handle);
        page.setBody(row, column, bodies.copyToDisk(handle, bodyName(place, column)));
        if (page.frozen === null) bodies.release(handle);
        else this.#releaseAfterSnapshot(handle);
      }
    }
    if (total > 0) this.releaseImage(page);
    return total;
  }

  load(page: JobPage): void {
    const bytes = this.#store!.get(page.image, page.imageBytes);
    readImage(page, new ByteReader(bytes));
    this.#jobs -= page.count;
    this.#unloadedPages--;
    this.#loads++;
    if (page.more !== NO_MORE) this.#bodiless.add(page);
  }

  /** Releases the image of a page. */
  releaseImage(page: JobPage): void {
    if (page.image === 0) return;
    this.#store!.release(page.image, page.imageBytes);
    page.image = 0;
  }

  /** Releases the image of a page that is removed. */
  removePage(page: JobPage): void {
    this.#bodiless.delete(page);
    if (page.spilledTo !== null) {
      this.#jobs -= page.count;
      this.#unloadedPages--;
    }
    this.releaseImage(page);
  }

  /** True if some images should be written again to free disk space: see `tidy`. */
  get isWasteful(): boolean {
    return this.#store?.isWasteful === true;
  }

  /** Releases an image that is out of date. Writes an image again if its file is to be emptied: see `SpillStore.isScattered`. */
  tidy(page: JobPage): void {
    const store = this.#store;
    if (store === null || page.image === 0) return;
    const isScattered = store.isScattered(page.image);
    if (page.spilledTo === null) {
      if (isScattered || page.imageVersion !== page.version) this.releaseImage(page);
    } else if (isScattered) {
      const image = store.put(store.get(page.image, page.imageBytes), 'image');
      this.releaseImage(page);
      page.image = image;
    }
  }
}
