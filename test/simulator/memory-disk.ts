import type { Disk, DiskFile, DiskLock } from '../../src/cluster/storage/disk.js';
import { StorageError } from '../../src/cluster/storage/errors.js';
import type { Random } from '../../src/shared/common/random.js';
import { MemoryFile, type Ranges, type UnsyncedWrite } from './memory-file.js';

/** A disk operation, as passed to `MemoryDisk.before`. */
export interface DiskOperation {
  readonly kind:
    | 'open'
    | 'exists'
    | 'list'
    | 'makeDirectory'
    | 'rename'
    | 'link'
    | 'remove'
    | 'syncDirectory'
    | 'lock'
    | 'freeBytes'
    | 'write'
    | 'read'
    | 'sync'
    | 'truncate'
    | 'size'
    | 'close';
  readonly path: string;
  /** Number of bytes to write or read; 0 for other operations. */
  readonly bytes: number;
}

export interface CrashOptions {
  readonly random: Random;
  /** True if the last write may end within a sector. */
  readonly tear?: boolean;
}

interface NameChange {
  readonly removed: string | null;
  readonly added: string | null;
  readonly file: MemoryFile;
}

/** Name changes of one operation that no `syncDirectory` has made durable. A crash keeps all of them or none. */
type NameChanges = readonly NameChange[];

/** All changes that a power loss may keep or lose, as input for `crashKeeping`. */
export interface UnsyncedChanges {
  /** One description for each set of name changes, e.g. `/d: -f.tmp +f`. */
  readonly names: readonly string[];
  readonly files: readonly { readonly path: string; readonly writes: readonly UnsyncedWrite[] }[];
}

/** Selects the changes that survive a crash. Each list has the same order as its counterpart in `UnsyncedChanges`. */
export interface Survivors {
  readonly names: readonly boolean[];
  readonly files: readonly (readonly Ranges[])[];
}

/** Operations that change content, durability or names. `open` may create the file. */
const CHANGING_OPERATIONS: ReadonlySet<DiskOperation['kind']> = new Set([
  'open',
  'makeDirectory',
  'rename',
  'link',
  'remove',
  'syncDirectory',
  'write',
  'sync',
  'truncate',
]);

/** Creates an error like those of the operating system. */
function systemError(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}

function folderOf(path: string): string {
  const slash = path.lastIndexOf('/');
  return slash <= 0 ? '/' : path.slice(0, slash);
}

/**
 * A disk in memory that fails like a real one. It keeps written and durable data apart. `crash` keeps a random subset of
 * the unsynced sectors and names. `stop` ends only the process and loses nothing. Both invalidate all open files, locks and
 * mounts, so the former process can no longer change anything.
 */
export class MemoryDisk implements Disk {
  /** Awaited before each operation takes effect. A simulator can delay the operation or crash the disk here. */
  before: ((operation: DiskOperation) => Promise<void> | void) | null = null;

  /** Number of operations that changed content, durability or names. */
  changes = 0;

  /** Limit of the total size of all files. */
  sizeBytes: number;

  /** Paths of the writes that failed because the disk was full. */
  readonly #refused: string[] = [];

  readonly #names = new Map<string, MemoryFile>();
  readonly #durableNames = new Map<string, MemoryFile>();
  readonly #folders = new Set<string>(['/']);
  readonly #pending = new Map<string, NameChanges[]>();
  readonly #locks = new Set<string>();
  /** Increases when the process ends. Operations of a mount with an earlier generation reject. */
  #generation = 0;
  #failsSync: ((path: string) => boolean) | null = null;
  #freeBytes = Number.POSITIVE_INFINITY;
  #lastWritten: MemoryFile | null = null;
  /** Number of synchronous reads in each folder. Restarts do not reset the counts. */
  readonly synchronousReads = new Map<string, number>();

  constructor(sizeBytes = Number.POSITIVE_INFINITY) {
    this.sizeBytes = sizeBytes;
  }

  /** Number of writes that failed because the disk was full. */
  get refusedWrites(): number {
    return this.#refused.length;
  }

  refusedWritesOf(folder: string): number {
    return this.#refused.filter((path) => path.includes(folder)).length;
  }

  /** Bytes by which files can grow. */
  get free(): number {
    return Math.min(
      this.#freeBytes,
      this.sizeBytes === Infinity ? Infinity : Math.max(0, this.sizeBytes - this.bytes),
    );
  }

  /** Simulates a power loss. Each unsynced sector and name survives at random. Returns the number of bytes lost. */
  crash(options: CrashOptions): number {
    const { random } = options;
    this.stop();
    for (const changes of this.#pending.values()) {
      for (const change of changes) if (random.below(2) === 0) applyChanges(this.#durableNames, change);
    }
    const files = new Set([...this.#durableNames.values()]);
    let lost = 0;
    for (const file of files) lost += file.crash(random, options.tear === true && file === this.#lastWritten);
    this.#resetToDurable();
    return lost;
  }

  /** Lists all changes that a crash at this moment may keep or lose. The order is valid only until the next change. */
  unsynced(): UnsyncedChanges {
    const names = [...this.#pending].flatMap(([folder, list]) =>
      list.map((changes) => `${folder}: ${changes.map(describeChange).join(', ')}`),
    );
    const files = this.#unsyncedFiles().map(([file, path]) => ({ path, writes: file.unsynced }));
    return { names, files };
  }

  /** Like `crash`, but `survivors` selects what survives. */
  crashKeeping(survivors: Survivors): void {
    this.stop();
    this.#unsyncedFiles().forEach(([file], at) => {
      file.crashKeeping(survivors.files[at] ?? []);
    });
    const changes = [...this.#pending.values()].flat();
    changes.forEach((change, at) => {
      if (survivors.names[at] === true) applyChanges(this.#durableNames, change);
    });
    this.#resetToDurable();
  }

  /** Creates an independent copy of the disk, without its hook, faults, locks and open files. */
  copy(): MemoryDisk {
    const copy = new MemoryDisk(this.sizeBytes);
    const files = new Map<MemoryFile, MemoryFile>();
    const copyOf = (file: MemoryFile): MemoryFile => {
      const known = files.get(file) ?? file.copy();
      files.set(file, known);
      return known;
    };
    for (const [path, file] of this.#names) copy.#names.set(path, copyOf(file));
    for (const [path, file] of this.#durableNames) copy.#durableNames.set(path, copyOf(file));
    for (const folder of this.#folders) copy.#folders.add(folder);
    for (const [folder, list] of this.#pending) {
      const copied = list.map((changes) =>
        changes.map((change) => ({ ...change, file: copyOf(change.file) })),
      );
      copy.#pending.set(folder, copied);
    }
    copy.#freeBytes = this.#freeBytes;
    return copy;
  }

  /** Ends the process but not the machine: no written data is lost, and none becomes durable. */
  stop(): void {
    this.#generation++;
    this.#locks.clear();
  }

  /**
   * Makes `sync` reject for matching files. A crash may lose their unsynced data even after a later successful sync. Null ends
   * the fault.
   */
  failSync(matches: ((path: string) => boolean) | null): void {
    this.#failsSync = matches;
  }

  /** Lets files grow by `bytes` in total from now on. Infinity removes the limit. */
  fullAfter(bytes: number): void {
    this.#freeBytes = bytes;
  }

  /** Simulates silent corruption: flips one bit durably. */
  flipBit(path: string, offset: number, bit = 0): void {
    this.#fileAt(path).flipBit(offset, bit);
  }

  /** Returns the content as the running system sees it, including unsynced writes. */
  contentOf(path: string): Buffer {
    return this.#fileAt(path).content();
  }

  /** Returns the paths of all files, sorted. */
  paths(): string[] {
    return [...this.#names.keys()].sort();
  }

  /** Removes a file durably, as accidental deletion would. */
  lose(path: string): void {
    this.#fileAt(path);
    this.#names.delete(path);
    this.#durableNames.delete(path);
  }

  /** True if any write is not covered by a sync. */
  get hasUnsynced(): boolean {
    for (const file of this.#names.values()) if (file.hasUnsynced) return true;
    return false;
  }

  /** Total size of all files. */
  get bytes(): number {
    let bytes = 0;
    for (const file of new Set(this.#names.values())) bytes += file.size;
    return bytes;
  }

  /**
   * The disk as seen by one process. After the next `crash` or `stop` all its operations reject. Give each process its own mount.
   * Otherwise, operations that a dead process had begun would continue.
   */
  mount(): Disk {
    const generation = this.#generation;
    const perform = <T>(kind: DiskOperation['kind'], path: string, effect: () => T): Promise<T> =>
      this.#perform(kind, path, 0, generation, effect);
    return {
      open: (path, options) =>
        perform('open', path, () => this.#handle(path, this.#openFile(path, options.create), generation)),
      exists: (path) => perform('exists', path, () => this.#names.has(path) || this.#folders.has(path)),
      list: (path) => perform('list', path, () => this.#list(path)),
      // A new directory is durable at once. Simulating its loss would test nothing new, because a crash can already lose all its
      // files.
      makeDirectory: (path) => perform('makeDirectory', path, () => this.#makeFolders(path)),
      rename: (from, to) => perform('rename', from, () => this.#rename(from, to)),
      link: (from, to) =>
        perform('link', to, () => {
          if (this.#names.has(to)) throw systemError('EEXIST', to);
          this.#change(folderOf(to), [{ removed: null, added: to, file: this.#fileAt(from) }]);
        }),
      remove: (path) =>
        perform('remove', path, () =>
          this.#change(folderOf(path), [{ removed: path, added: null, file: this.#fileAt(path) }]),
        ),
      syncDirectory: (path) => perform('syncDirectory', path, () => this.#syncNames(path)),
      lock: (path) => perform('lock', path, () => this.#takeLock(path, generation)),
      freeBytes: (path) => perform('freeBytes', path, () => Math.min(this.free, Number.MAX_SAFE_INTEGER)),
    };
  }

  open(path: string, options: { create: boolean }): Promise<DiskFile> {
    return this.mount().open(path, options);
  }

  exists(path: string): Promise<boolean> {
    return this.mount().exists(path);
  }

  list(path: string): Promise<string[]> {
    return this.mount().list(path);
  }

  makeDirectory(path: string): Promise<void> {
    return this.mount().makeDirectory(path);
  }

  rename(from: string, to: string): Promise<void> {
    return this.mount().rename(from, to);
  }

  link(from: string, to: string): Promise<void> {
    return this.mount().link(from, to);
  }

  remove(path: string): Promise<void> {
    return this.mount().remove(path);
  }

  syncDirectory(path: string): Promise<void> {
    return this.mount().syncDirectory(path);
  }

  lock(path: string): Promise<DiskLock> {
    return this.mount().lock(path);
  }

  freeBytes(path: string): Promise<number> {
    return this.mount().freeBytes(path);
  }

  /** Resets names to the durable ones. */
  #resetToDurable(): void {
    this.#pending.clear();
    this.#lastWritten = null;
    this.#names.clear();
    for (const [path, file] of this.#durableNames) {
      this.#names.set(path, file);
      this.#makeFolders(folderOf(path));
    }
  }

  /** Files with unsynced changes, each with a current or former name. Files that never had a name are lost in any case. */
  #unsyncedFiles(): [MemoryFile, string][] {
    const files = new Map<MemoryFile, string>();
    const pending = [...this.#pending.values()].flat(2);
    for (const { file, added, removed } of pending) files.set(file, added ?? removed ?? '');
    for (const [path, file] of [...this.#durableNames, ...this.#names]) files.set(file, path);
    return [...files].filter(([file]) => file.hasUnsynced);
  }

  #openFile(path: string, create: boolean): MemoryFile {
    let file = this.#names.get(path);
    if (file === undefined) {
      if (!create || !this.#folders.has(folderOf(path))) throw systemError('ENOENT', path);
      file = new MemoryFile();
      this.#change(folderOf(path), [{ removed: null, added: path, file }]);
    }
    return file;
  }

  #makeFolders(path: string): void {
    for (let at = path; !this.#folders.has(at); at = folderOf(at)) this.#folders.add(at);
  }

  /** Renames a file, or a folder with its content. Pending name changes inside a renamed folder become durable. */
  #rename(from: string, to: string): void {
    if (!this.#folders.has(folderOf(to))) throw systemError('ENOENT', to);
    if (!this.#folders.has(from)) {
      this.#change(folderOf(to), [{ removed: from, added: to, file: this.#fileAt(from) }]);
      return;
    }
    const inside = `${from}/`;
    if (this.#folders.has(to) && this.#list(to).length > 0) throw systemError('ENOTEMPTY', to);
    for (const folder of [...this.#folders]) {
      if (folder !== from && !folder.startsWith(inside)) continue;
      this.#syncNames(folder);
      this.#folders.delete(folder);
      this.#makeFolders(to + folder.slice(from.length));
    }
    const moved = [...this.#names].filter(([path]) => path.startsWith(inside));
    this.#change(
      folderOf(to),
      moved.map(([path, file]) => ({ removed: path, added: to + path.slice(from.length), file })),
    );
  }

  #list(path: string): string[] {
    if (!this.#folders.has(path)) throw systemError('ENOENT', path);
    const inside = [...this.#names.keys(), ...this.#folders].filter(
      (name) => name !== path && folderOf(name) === path,
    );
    return inside.map((name) => name.slice(name.lastIndexOf('/') + 1)).sort();
  }

  #syncNames(path: string): void {
    if (!this.#folders.has(path)) throw systemError('ENOENT', path);
    for (const changes of this.#pending.get(path) ?? []) applyChanges(this.#durableNames, changes);
    this.#pending.delete(path);
  }

  #takeLock(path: string, generation: number): DiskLock {
    if (this.#locks.has(path)) throw new StorageError('LOCKED', `${path} is in use by another process`);
    this.#locks.add(path);
    return {
      release: async () => {
        if (generation === this.#generation) this.#locks.delete(path);
      },
    };
  }

  #handle(path: string, file: MemoryFile, generation: number): DiskFile {
    let open = true;
    const perform = <T>(kind: DiskOperation['kind'], bytes: number, effect: () => T): Promise<T> => {
      if (!open) return Promise.reject(systemError('EBADF', path));
      return this.#perform(kind, path, bytes, generation, effect);
    };
    return {
      path,
      write: (parts, position) => {
        const bytes = Buffer.concat(parts as Uint8Array[]);
        return perform('write', bytes.length, () => this.#write(path, file, bytes, position));
      },
      read: (position, length) => perform('read', length, () => file.read(position, length)),
      readSync: (position, target) => {
        if (!open) throw systemError('EBADF', path);
        if (generation !== this.#generation) throw systemError('ESHUTDOWN', path);
        const folder = folderOf(path);
        this.synchronousReads.set(folder, (this.synchronousReads.get(folder) ?? 0) + 1);
        return file.readInto(position, target);
      },
      sync: () =>
        perform('sync', 0, () => {
          if (this.#failsSync?.(path) === true) {
            file.failSync();
            throw systemError('EIO', path);
          }
          file.sync();
        }),
      truncate: (length) =>
        perform('truncate', 0, () => {
          this.#freeBytes += Math.max(0, file.size - length);
          file.truncate(length);
        }),
      size: () => perform('size', 0, () => file.size),
      close: () =>
        perform('close', 0, () => {
          open = false;
        }),
    };
  }

  #write(path: string, file: MemoryFile, bytes: Buffer, position: number): void {
    const growth = Math.max(0, position + bytes.length - file.size);
    const missing = growth === 0 ? 0 : Math.max(0, growth - this.free);
    this.#freeBytes -= growth - missing;
    // As on a real system, the part that fits is written before the error.
    if (missing < bytes.length) file.write(bytes.subarray(0, bytes.length - missing), position);
    this.#lastWritten = file;
    if (missing === 0) return;
    this.#refused.push(path);
    throw systemError('ENOSPC', path);
  }

  /** Awaits the hook, then applies the effect. Rejects if the process has ended by then. */
  async #perform<T>(
    kind: DiskOperation['kind'],
    path: string,
    bytes: number,
    generation: number,
    effect: () => T,
  ): Promise<T> {
    if (generation !== this.#generation) throw systemError('ESHUTDOWN', path);
    if (this.before !== null) await this.before({ kind, path, bytes });
    if (generation !== this.#generation) throw systemError('ESHUTDOWN', path);
    if (CHANGING_OPERATIONS.has(kind)) this.changes++;
    return effect();
  }

  #change(folder: string, changes: NameChanges): void {
    applyChanges(this.#names, changes);
    for (const { added, file } of changes) {
      if (added === null && !this.#keepsName(file)) this.#freeBytes += file.size;
    }
    const pending = this.#pending.get(folder);
    if (pending === undefined) this.#pending.set(folder, [changes]);
    else pending.push(changes);
  }

  #keepsName(file: MemoryFile): boolean {
    for (const other of this.#names.values()) if (other === file) return true;
    return false;
  }

  #fileAt(path: string): MemoryFile {
    const file = this.#names.get(path);
    if (file === undefined) throw systemError('ENOENT', path);
    return file;
  }
}

function describeChange({ removed, added }: NameChange): string {
  const name = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
  return [removed === null ? '' : `-${name(removed)}`, added === null ? '' : `+${name(added)}`]
    .join(' ')
    .trim();
}

function applyChanges(names: Map<string, MemoryFile>, changes: NameChanges): void {
  for (const { removed, added, file } of changes) {
    if (removed !== null && names.get(removed) === file) names.delete(removed);
    if (added !== null) names.set(added, file);
  }
}
