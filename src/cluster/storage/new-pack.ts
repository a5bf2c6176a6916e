import { type Disk, type DiskFile, SYNC_BYTES } from './disk.js';
import { TEMPORARY } from './durable-file.js';

/** Small pages are buffered until this many bytes can be written at once. */
const BUFFER_BYTES = 256 * 1024;

/** A pack that is being written, under a temporary name. It has no file until it has bytes. */
export class NewPack {
  readonly number: number;
  readonly #disk: Disk;
  readonly #path: string;
  /** Size in bytes, including buffered bytes. */
  bytes = 0;
  /** Bytes that take no space on the disk yet. */
  buffered = 0;
  #file: DiskFile | null = null;
  #buffer: Buffer | null = null;
  #written = 0;
  #unsynced = 0;
  #isAborted = false;

  constructor(disk: Disk, path: string, number: number) {
    this.#disk = disk;
    this.#path = path;
    this.number = number;
  }

  /** Calls must not overlap. */
  async append(bytes: Uint8Array): Promise<void> {
    const { length } = bytes;
    this.bytes += length;
    if (this.buffered + length > BUFFER_BYTES) await this.#flush();
    if (length >= BUFFER_BYTES) return this.#write(bytes);
    this.#buffer ??= Buffer.allocUnsafeSlow(BUFFER_BYTES);
    this.#buffer.set(bytes, this.buffered);
    this.buffered += length;
  }

  /** Makes the content durable, and gives the file its name. The caller syncs the directory. */
  async finish(): Promise<void> {
    await this.#flush();
    const file = this.#file;
    if (file === null) return;
    await file.sync();
    await file.close();
    await this.#disk.rename(this.#path + TEMPORARY, this.#path);
    this.#file = null;
  }

  /** Closes the file. The caller deletes it. */
  async abort(): Promise<void> {
    this.#isAborted = true;
    const file = this.#file;
    this.#file = null;
    await file?.close().catch(() => {});
  }

  async #flush(): Promise<void> {
    if (this.buffered === 0) return;
    await this.#write(this.#buffer!.subarray(0, this.buffered));
    this.buffered = 0;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    this.#file ??= await this.#disk.open(this.#path + TEMPORARY, { create: true });
    const file = this.#file;
    await file.write([bytes], this.#written);
    this.#written += bytes.length;
    this.#unsynced += bytes.length;
    // After an abort the file is closed.
    if (this.#unsynced < SYNC_BYTES || this.#isAborted) return;
    this.#unsynced = 0;
    await file.sync();
  }
}
