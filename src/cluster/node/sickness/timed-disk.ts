import { lengthOf } from '../../../shared/common/parts.js';
import type { Disk, DiskFile } from '../../storage/disk.js';

/** An operation gets the time that its bytes need at this speed before its age counts: 10 MB/s. */
const BYTES_PER_MS = 10_000;
const TRANSFER_MS_MAX = 800;
const PROBE_BYTES = new Uint8Array(512);

export interface PendingOperation {
  readonly name: 'sync' | 'write' | 'read' | 'file operation';
  /** Time in ticks since the start, less the time for its bytes, milliseconds. */
  ageMs: number;
}

/** A disk that knows its pending operations. Those that free space do not count, because they are slow for large files. */
export class TimedDisk implements Disk {
  readonly #disk: Disk;
  readonly #pending = new Set<PendingOperation>();
  #probing: Promise<void> | null = null;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Adds a tick to the age of each pending operation, and returns the oldest one. */
  tick(tickMs: number): PendingOperation | null {
    let oldest: PendingOperation | null = null;
    for (const one of this.#pending) {
      one.ageMs += tickMs;
      if (one.ageMs > (oldest?.ageMs ?? 0)) oldest = one;
    }
    return oldest;
  }

  /** Writes, syncs, reads and removes a small file, so that an idle disk shows its speed. Concurrent calls share one probe. */
  probe(path: string): Promise<void> {
    this.#probing ??= this.#probe(path).finally(() => {
      this.#probing = null;
    });
    return this.#probing;
  }

  async #probe(path: string): Promise<void> {
    const file = await this.open(path, { create: true });
    try {
      await file.write([PROBE_BYTES], 0);
      await file.sync();
      await file.read(0, PROBE_BYTES.length);
    } finally {
      await file.close();
      await this.remove(path);
    }
  }

  async open(path: string, options: { create: boolean }): Promise<DiskFile> {
    const file = await this.#timed(this.#disk.open(path, options));
    let unsynced = 0;
    return {
      path: file.path,
      write: (parts, position) => {
        const bytes = lengthOf(parts);
        unsynced += bytes;
        return this.#timed(file.write(parts, position), 'write', bytes);
      },
      sync: () => {
        const bytes = unsynced;
        unsynced = 0;
        return this.#timed(file.sync(), 'sync', bytes);
      },
      writeAndSync: (parts, position) => {
        const work = file.writeAndSync?.(parts, position);
        return work ? this.#timed(work, 'sync', lengthOf(parts)) : null;
      },
      read: (position, length) => this.#timed(file.read(position, length), 'read', length),
      readSync: (position, target) => file.readSync(position, target),
      truncate: (length) => file.truncate(length),
      size: () => this.#timed(file.size()),
      close: () => file.close(),
    };
  }

  readonly exists: Disk['exists'] = (path) => this.#timed(this.#disk.exists(path));
  readonly list: Disk['list'] = (path) => this.#disk.list(path);
  readonly makeDirectory: Disk['makeDirectory'] = (path) => this.#timed(this.#disk.makeDirectory(path));
  readonly rename: Disk['rename'] = (from, to) => this.#timed(this.#disk.rename(from, to));
  readonly link: Disk['link'] = (from, to) => this.#timed(this.#disk.link(from, to));
  readonly remove: Disk['remove'] = (path) => this.#disk.remove(path);
  readonly syncDirectory: Disk['syncDirectory'] = (path) =>
    this.#timed(this.#disk.syncDirectory(path), 'sync');
  readonly lock: Disk['lock'] = (path) => this.#disk.lock(path);
  readonly freeBytes: Disk['freeBytes'] = (path) => this.#timed(this.#disk.freeBytes(path));

  #timed<T>(work: Promise<T>, name: PendingOperation['name'] = 'file operation', bytes = 0): Promise<T> {
    const one = { name, ageMs: -Math.min(Math.floor(bytes / BYTES_PER_MS), TRANSFER_MS_MAX) };
    const ended = (): boolean => this.#pending.delete(one);
    this.#pending.add(one);
    work.then(ended, ended);
    return work;
  }
}
