import { setTimeout as sleep } from 'node:timers/promises';
import { isoTime } from '../../shared/base/time/date-time.js';
import { Archive } from './archive.js';
import type { WrittenBase } from './base-writer.js';
import type { ClusterSource } from './cluster-source.js';
import { type BackupOptions, createBackup } from './create.js';
import { BackupError, Damage, isStoreFailure, lostBlobsOf, orDamage } from './errors.js';
import { HEADER } from './names.js';
import { ReadBack } from './read-back.js';
import type { Position } from './stamps.js';

/** The store is checked after this number of flush intervals, within the two limits. */
const CHECK_FLUSHES = 12;
const CHECK_MS_MIN = 1_000;
const CHECK_MS_MAX = 60_000;
/** After a base that has failed or cannot be read back, the next one waits for this number of checks. */
const RETRY_CHECKS = 10;

export interface FollowOptions extends BackupOptions {
  readonly flushMs: number;
  readonly baseMs: number;
}

export function baseText(base: WrittenBase): string {
  const { time, jobs, lostBlobs } = base;
  const lost = lostBlobsOf(base, lostBlobs.length).map(({ message }) => message);
  return [`wrote a base as of ${isoTime(time)}; jobs: ${jobs}`, ...lost].join('; ');
}

/**
 * Keeps the log that `follow` copies restorable. Records its time in the cluster only after reading it back. Writes a base when one is
 * due, and when the store has lost a file that the log needs.
 */
export class Keeper {
  readonly #archive: Archive;
  readonly #source: ClusterSource;
  readonly #options: FollowOptions;
  readonly #readBack: ReadBack;
  readonly #checkMs: number;
  #base: Promise<void> | null = null;
  /** Name of the base that the last attempt has written. */
  #written: string | null = null;
  /** Monotonic ms before which no base is begun. */
  #pausedUntilMs = 0;
  /** Wall ms that the cluster has recorded; 0: the record is withdrawn. */
  #noted: number | null = null;
  /** The last check has failed, and no base was written since. */
  #isLost = false;

  constructor(archive: Archive, source: ClusterSource, options: FollowOptions) {
    this.#archive = archive;
    this.#source = source;
    this.#options = options;
    this.#readBack = new ReadBack(archive);
    const { flushMs, baseMs } = options;
    this.#checkMs = Math.max(CHECK_MS_MIN, Math.min(CHECK_FLUSHES * flushMs, baseMs / 2, CHECK_MS_MAX));
  }

  /** Rejects when the signal is aborted or the store refuses the cluster. `end` returns what the store must reach; null: nothing. */
  async run(end: () => Position | null): Promise<never> {
    const { log, signal, flushMs } = this.#options;
    const pollMs = Math.max(CHECK_MS_MIN, Math.min(flushMs, this.#checkMs));
    for (let dueMs = 0; ; ) {
      try {
        const position = end();
        if (position !== null && (performance.now() >= dueMs || (await this.#isEmptied()))) {
          dueMs = performance.now() + this.#checkMs;
          await this.#check(position);
        }
      } catch (error) {
        if (signal.aborted || !isStoreFailure(error)) throw error;
        log(`${error.message}; trying again`);
      }
      await sleep(pollMs, undefined, { signal });
    }
  }

  /** Resolves when no base is being written. */
  async idle(): Promise<void> {
    await this.#base;
  }

  /** True if the end of the log is known to be useless. */
  async isLost(): Promise<boolean> {
    return this.#isLost || this.#isEmptied().catch(() => false);
  }

  async #isEmptied(): Promise<boolean> {
    return (await this.#archive.store.get(HEADER)) === null;
  }

  async #check(end: Position): Promise<void> {
    const { log, baseMs } = this.#options;
    // A base that ends during the check may be missing in its result.
    const wasIdle = this.#base === null;
    await Archive.claim(this.#options, this.#archive.cluster).catch(async (error: unknown) => {
      if (error instanceof BackupError && !isStoreFailure(error)) await this.#note(0);
      throw error;
    });
    const base = await orDamage(this.#readBack.check(end));
    const isLost = base instanceof Damage;
    if (isLost && !this.#isLost) log(`warning: ${base.message}, so the backup needs a new base`);
    this.#isLost = isLost;
    await this.#note(isLost ? 0 : end.until);
    if (!isLost && base.name === this.#written) this.#pausedUntilMs = 0;
    if (wasIdle && (isLost || Date.now() >= base.time + baseMs)) this.#beginBase();
  }

  /** A failure is not logged: the metric shows the age of the record. */
  async #note(wall: number): Promise<void> {
    if (wall !== this.#noted && (await this.#source.note(wall, true)) === null) this.#noted = wall;
  }

  #beginBase(): void {
    const { log, signal } = this.#options;
    if (signal.aborted || performance.now() < this.#pausedUntilMs) return;
    this.#written = null;
    this.#base = createBackup(this.#options)
      .then((base) => {
        [this.#written, this.#noted, this.#isLost] = [base.name, null, false];
        log(baseText(base));
      })
      .catch((error: Error) => {
        if (!signal.aborted) log(`a new base has failed, and is tried again later: ${error.message}`);
      })
      .finally(() => {
        this.#pausedUntilMs = performance.now() + RETRY_CHECKS * this.#checkMs;
        this.#base = null;
      });
  }
}
