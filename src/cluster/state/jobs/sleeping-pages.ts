import type { JobPage } from './page.js';

/** Time between two visits of a page, which is packed if it has not changed between them. */
const QUIET_US = 1_000_000;
/** Limits for one log entry. */
const VISITED_MAX = 16;
const PACKED_MAX = 2;
/** Fewer jobs with objects are not worth a copy of the extras of their page. */
const UNPACKED_MIN = 4;

/** Packs the pages that have had suspended jobs, so that the garbage collector need not trace their objects. Not replicated. */
export class SleepingPages {
  readonly #known = new Set<JobPage>();
  /** The pages that the current round has not visited, and the versions at the previous visits. */
  #round: JobPage[] = [];
  readonly #versions = new WeakMap<JobPage, number>();
  #nextRoundUs = 0;

  add(page: JobPage): void {
    this.#known.add(page);
  }

  /** Call it between entries. */
  packQuiet(elapsedUs: number): void {
    if (this.#known.size === 0 || elapsedUs < this.#nextRoundUs) return;
    if (this.#round.length === 0) this.#round = [...this.#known];
    for (
      let visited = 0, packed = 0;
      this.#round.length > 0 && visited < VISITED_MAX && packed < PACKED_MAX;
      visited++
    ) {
      const page = this.#round.pop()!;
      if (page.isRemoved) this.#known.delete(page);
      else if (this.#versions.get(page) !== page.version) this.#versions.set(page, page.version);
      else if (pack(page)) packed++;
    }
    if (this.#round.length === 0) this.#nextRoundUs = elapsedUs + QUIET_US;
  }

  /** Call it at the end of a restore. */
  *packAll(): Iterable<void> {
    for (const page of this.#known) if (pack(page)) yield;
  }
}

function pack({ extras, attachments }: JobPage): boolean {
  if (extras === null || extras.unpacked < UNPACKED_MIN) return false;
  extras.pack();
  attachments.pack();
  return true;
}
