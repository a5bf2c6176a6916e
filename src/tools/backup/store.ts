import { BackupError } from './errors.js';

export interface StoredFile {
  /** Path below the store, for example `log/…`. */
  readonly name: string;
  readonly bytes: number;
  /** Wall ms of the write, by the clock of the store. */
  readonly modified: number;
  /** Only in S3. It changes when a lifecycle rule archives the object. */
  readonly storageClass?: string | undefined;
}

/** A folder, or a prefix in an S3 bucket. All methods reject with BackupError. */
export interface Store {
  /** The store as the user has named it, without a final slash. */
  readonly location: string;
  /** The file is durable when the promise resolves, and never exists with partial content. */
  put(name: string, content: Uint8Array): Promise<void>;
  /** Returns null if the file does not exist. Rejects with UnreadableFile if other files may be readable. */
  get(name: string): Promise<Buffer | null>;
  /** Returns the files whose names begin with `prefix`, which has the form `FOLDER/` or `FOLDER/START`, and sort after `after`. */
  list(prefix: string, after?: string): Promise<StoredFile[]>;
  /** Deletes files durably. A file need not exist. */
  remove(names: readonly string[]): Promise<void>;
}

export interface StoreLimits {
  /** Fails all running and later calls. */
  readonly signal?: AbortSignal;
  /** Time without progress after which a request fails, ms. Each kind of store has a default. */
  readonly stallMs?: number;
}

/** Runs a call that cannot be cancelled. Rejects without waiting for it after `ms` without `progress`, or when the signal is aborted. */
export function limited<T>(
  action: string,
  ms: number,
  signal: AbortSignal | undefined,
  run: (progress: () => void) => Promise<T>,
): Promise<T> {
  let release = (): void => {};
  return new Promise<T>((resolve, reject) => {
    const fail = (reason: string): void =>
      reject(new BackupError('STORE_FAILED', `cannot ${action}: ${reason}`));
    const stop = (): void => fail('the command was stopped');
    if (signal?.aborted) return stop();
    const timer = setTimeout(fail, ms, `no answer for ${Math.ceil(ms / 1000)} s`);
    signal?.addEventListener('abort', stop);
    release = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', stop);
    };
    run(() => timer.refresh()).then(resolve, reject);
  }).finally(() => release());
}
