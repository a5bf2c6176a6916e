import type { Disk } from './disk.js';
import type { SpillFile } from './spill-file.js';

/** The spill files that an erasure must replace. */
export class ExpiredFiles {
  /** Those that are still in use, and those of them that are being emptied. By their numbers. */
  readonly #used = new Map<number, SpillFile>();
  readonly #selected = new Set<number>();
  #paths: string[] = [];
  /** Paths of the files whose deletion has failed at any time. */
  readonly undeleted = new Set<string>();

  get hasUsed(): boolean {
    return this.#used.size > 0;
  }

  get isEmptying(): boolean {
    return this.#selected.size > 0;
  }

  isSelected(number: number): boolean {
    return this.#selected.has(number);
  }

  /** A file stays if all its bodies are in use. An image can be outdated although it is in use. */
  mark(files: readonly SpillFile[], deletable: readonly SpillFile[]): void {
    for (const file of files)
      if (file.kind === 'image' || file.live < file.length) this.#used.set(file.number, file);
    this.#paths = [...this.#used.values(), ...deletable].map(({ path }) => path);
  }

  /** Returns false if no file is being emptied, because none fits. A file without data is only held by a snapshot. */
  select(roomBytes: number): boolean {
    if (this.isEmptying) return true;
    let left = roomBytes;
    for (const { number, live } of [...this.#used.values()].sort((a, b) => a.live - b.live)) {
      left -= live;
      if (left >= 0) this.#selected.add(number);
    }
    return this.isEmptying;
  }

  discarded({ number }: SpillFile): void {
    this.#used.delete(number);
    this.#selected.delete(number);
  }

  /** Rejects if a file cannot be deleted. The store itself only logs that. */
  async confirmDeleted(disk: Disk, directory: string): Promise<void> {
    for (const path of [...this.#paths, ...this.undeleted]) {
      if (await disk.exists(path)) await disk.remove(path);
      this.undeleted.delete(path);
    }
    await disk.syncDirectory(directory);
  }
}
