export interface StoredFile {
  /** Path below the store, for example `log/…`. */
  readonly name: string;
  readonly bytes: number;
  /** Wall ms of the write, by the clock of the store. */
  readonly modified: number;
}

/** A folder, or a prefix in an S3 bucket. All methods reject with BackupError. */
export interface Store {
  /** The store as the user has named it, without a final slash. */
  readonly location: string;
  /** The file is durable when the promise resolves, and never exists with partial content. */
  put(name: string, content: Uint8Array): Promise<void>;
  /** Returns null if the file does not exist. */
  get(name: string): Promise<Buffer | null>;
  /** Returns the files whose names begin with `prefix`, which has the form `FOLDER/` or `FOLDER/START`. */
  list(prefix: string): Promise<StoredFile[]>;
  /** Deletes files durably. A file need not exist. */
  remove(names: readonly string[]): Promise<void>;
}
