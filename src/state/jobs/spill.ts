import { ByteReader, ByteWriter } from '../../base/bytes.js';
import type { Pages } from '../snapshot/page.js';
import type { SpillStore } from '../stores.js';
import { readImage, writeImage } from './image.js';
import type { JobPage, PageLoader } from './page.js';

const WRITER_BYTES = 64 * 1024;
/** A writer that has grown beyond this size is replaced. */
const WRITER_BYTES_MAX = 1024 * 1024;

/**
 * Moves pages of jobs to disk and back. Replicas may differ in which pages are on disk, because this never changes the content of
 * a page. A page is loaded as a whole as soon as one of its jobs is used. Its image on disk stays valid until the page changes.
 */
export class Spill implements PageLoader {
  readonly #pages: Pages;
  readonly #store: SpillStore | null;
  #writer = new ByteWriter(WRITER_BYTES);
  #jobs = 0;
  #unloadedPages = 0;
  #loads = 0;

  constructor(pages: Pages, store: SpillStore | null) {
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
    // A running snapshot needs the content of these pages in memory.
    if (page.frozen !== null || page === this.#pages.beingWritten) return false;
    if (page.image === 0 || page.imageVersion !== page.version) {
      if (!store.accepts) return false;
      this.#pages.updateHash(page);
      this.releaseImage(page);
      const writer = this.#writer;
      writeImage(page, writer);
      page.image = store.put(writer.view());
      page.imageBytes = writer.length;
      page.imageVersion = page.version;
      writer.reset();
      if (page.imageBytes > WRITER_BYTES_MAX) this.#writer = new ByteWriter(WRITER_BYTES);
    }
    this.#jobs += page.count;
    this.#unloadedPages++;
    page.unload(this);
    return true;
  }

  load(page: JobPage): void {
    const bytes = this.#store!.get(page.image, page.imageBytes);
    page.reload();
    readImage(page, new ByteReader(bytes));
    this.#jobs -= page.count;
    this.#unloadedPages--;
    this.#loads++;
  }

  /** Releases the image of a page. */
  releaseImage(page: JobPage): void {
    if (page.image === 0) return;
    this.#store!.release(page.image, page.imageBytes);
    page.image = 0;
  }

  /** Releases the image of a page that is removed. */
  removePage(page: JobPage): void {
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
    } else if (isScattered && store.accepts) {
      const image = store.put(store.get(page.image, page.imageBytes));
      this.releaseImage(page);
      page.image = image;
    }
  }
}
