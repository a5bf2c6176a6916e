import { ByteWriter } from '../../../shared/base/bytes.js';
import type { SnapshotCursor } from '../interface.js';
import { JobPage } from '../jobs/page.js';
import type { State } from '../state.js';
import type { PagePart, Skip, StatePage } from './page.js';

/**
 * Returns the pages as they were when the snapshot began. Each call returns one part of a page, and entries may be applied
 * between the calls. If a page is about to change before the cursor has reached it, `Pages.touch` makes a copy (freezes it). The
 * records of a page are encoded when the cursor reaches it. Bodies of jobs never change, and none of them is released while the
 * snapshot runs.
 */
class Cursor implements SnapshotCursor {
  readonly index: number;
  readonly #state: State;
  readonly #writer = new ByteWriter(64 * 1024);
  #pages: StatePage[];
  #parts: readonly PagePart[] = [];
  #part = 0;
  /** Page that was loaded from disk for this snapshot. */
  #loaded: JobPage | null = null;
  #ended = false;
  /** Handles of the bodies in memory that this snapshot has copied to the spill store. */
  readonly #copied: number[] = [];

  constructor(state: State) {
    this.#state = state;
    this.index = state.index;
    this.#pages = state.pages.beginSnapshot().reverse();
  }

  next(skip: Skip, mayShare = false): ReturnType<SnapshotCursor['next']> {
    if (this.#ended) return null;
    const { pages, jobs } = this.#state;
    while (this.#part === this.#parts.length) {
      const page = this.#nextPage();
      pages.beingWritten = null;
      // If the previous page was loaded only for this snapshot, it is moved back to disk.
      if (this.#loaded !== null) jobs.unload(this.#loaded);
      this.#loaded = null;
      if (page === undefined) {
        this.cancel();
        return null;
      }
      const spilled = page instanceof JobPage && page.spilledTo !== null;
      this.#parts = (page.frozen ?? page.freezeInPlace(skip)).parts;
      if (spilled && page.spilledTo === null) this.#loaded = page;
      this.#part = 0;
      page.frozen = null;
      page.snapshot = pages.snapshot;
      pages.beingWritten = page;
    }
    const part = this.#parts[this.#part++]!;
    const { key, version } = part;
    const isWritten = skip(key, version);
    // The snapshot follows a body that has moved to another spill file. Otherwise the disk would have the body twice.
    const { body } = part;
    const spilled =
      mayShare && body && jobs.payloads.pageOnDisk(body.handle, body.name, isWritten ? null : this.#copied);
    if (spilled) return { key, version, bytes: null, spilled };
    if (isWritten) return { key, version, bytes: null };
    part.encode(this.#writer);
    return { key, version, bytes: this.#writer.take() };
  }

  freeSpilledCopies(): void {
    for (const handle of this.#copied.splice(0)) this.#state.jobs.payloads.freeCopy(handle);
  }

  /** Frozen pages come first: each is in memory twice, and cannot move to disk, until it is written. */
  #nextPage(): StatePage | undefined {
    const { frozen, snapshot } = this.#state.pages;
    let [page] = frozen;
    if (page !== undefined) frozen.delete(page);
    else for (page = this.#pages.pop(); page?.snapshot === snapshot; ) page = this.#pages.pop();
    return page;
  }

  cancel(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#pages = [];
    this.#parts = [];
    this.#state.pages.endSnapshot();
    this.#state.jobs.releaseSnapshotBodies();
  }
}

export function beginSnapshot(state: State): SnapshotCursor {
  return new Cursor(state);
}
