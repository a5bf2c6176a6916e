import type { Disk, DiskFile } from '../../src/cluster/storage/index.js';
import type { DiskOperation, MemoryDisk } from '../simulator/memory-disk.js';

/** Kind of a disk operation. */
export type Call = DiskOperation['kind'];

/**
 * Effect of a failed call.
 * `before`: the call has no effect. After a failed sync, it is unknown which writes are durable.
 * `after`: the call takes effect but returns an error.
 * `half`: half of the bytes of a write are written.
 * `lasting`: this call and all later ones fail without effect.
 * `full`: no file can grow any more; everything else works.
 * `passed over`: the call reports success although it has failed, which a real disk must never do.
 */
export type FailureMode = 'before' | 'after' | 'half' | 'lasting' | 'full' | 'passed over';

export interface Fault {
  /** Number of the failing call, starting at 1. */
  readonly at: number;
  readonly code: 'EIO' | 'ENOSPC';
  readonly how: FailureMode;
}

/** A recorded call. */
export interface Counted {
  readonly kind: Call;
  readonly path: string;
}

/** Wraps a `MemoryDisk`. Records all calls except synchronous reads, and injects the given fault, if it is not null. */
export class FaultyDisk {
  readonly #memory: MemoryDisk;
  readonly #fault: Fault | null;
  /** All calls, in order. */
  readonly calls: Counted[] = [];
  /** The call at which the fault was first injected; null until then. */
  failedCall: Counted | null = null;

  constructor(memory: MemoryDisk, fault: Fault | null) {
    this.#memory = memory;
    this.#fault = fault;
  }

  /** Returns the disk as seen by one process. */
  mount(): Disk {
    const inner = this.#memory.mount();
    const call = <T>(kind: Call, path: string, effect: () => Promise<T>): Promise<T> =>
      this.#call(kind, path, effect);
    return {
      open: (path, options) => call('open', path, async () => this.#file(await inner.open(path, options))),
      exists: (path) => call('exists', path, () => inner.exists(path)),
      list: (path) => call('list', path, () => inner.list(path)),
      makeDirectory: (path) => call('makeDirectory', path, () => inner.makeDirectory(path)),
      rename: (from, to) => call('rename', from, () => inner.rename(from, to)),
      link: (from, to) => call('link', to, () => inner.link(from, to)),
      remove: (path) => call('remove', path, () => inner.remove(path)),
      syncDirectory: (path) => call('syncDirectory', path, () => inner.syncDirectory(path)),
      lock: (path) => call('lock', path, () => inner.lock(path)),
      freeBytes: (path) => call('freeBytes', path, () => inner.freeBytes(path)),
    };
  }

  #file(file: DiskFile): DiskFile {
    const { path } = file;
    const call = <T>(kind: Call, effect: () => Promise<T>, half?: () => Promise<unknown>): Promise<T> =>
      this.#call(kind, path, effect, half);
    return {
      path,
      write: (parts, position) =>
        call(
          'write',
          () => file.write(parts, position),
          () => {
            const bytes = Buffer.concat(parts as Uint8Array[]);
            return file.write([bytes.subarray(0, bytes.length >> 1)], position);
          },
        ),
      read: (position, length) => call('read', () => file.read(position, length)),
      readSync: (position, target) => file.readSync(position, target),
      sync: () =>
        call(
          'sync',
          () => file.sync(),
          async () => {
            this.#memory.failSync((one) => one === path);
            await file.sync().catch(() => {});
            this.#memory.failSync(null);
          },
        ),
      truncate: (length) => call('truncate', () => file.truncate(length)),
      size: () => call('size', () => file.size()),
      close: () => call('close', () => file.close()),
    };
  }

  /** `half` produces the partial effect of a failed call. */
  async #call<T>(
    kind: Call,
    path: string,
    effect: () => Promise<T>,
    half?: () => Promise<unknown>,
  ): Promise<T> {
    const counted = { kind, path };
    this.calls.push(counted);
    const fault = this.#fault;
    const number = this.calls.length;
    const hit = fault !== null && (number === fault.at || (fault.how === 'lasting' && number > fault.at));
    if (!hit) return effect();
    this.failedCall ??= counted;
    if (fault.how === 'full') {
      this.#memory.fullAfter(0);
      return effect();
    }
    if (fault.how === 'after') await effect();
    // In the remaining modes, a failed sync always leaves it unknown which writes are durable.
    else if (fault.how === 'half' || kind === 'sync') await half?.();
    if (fault.how === 'passed over') return undefined as T;
    throw Object.assign(new Error(`${fault.code}: ${path}`), { code: fault.code });
  }
}
