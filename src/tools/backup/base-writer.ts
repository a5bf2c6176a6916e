import { ReadStateResponse, type StatePage } from '../../../proto/gen/gearmesh/v1/backup.js';
import type { BlobRef } from '../../cluster/state/types.js';
import type { Archive } from './archive.js';
import { writeBlob } from './blobs.js';
import type { Manifest } from './catalog.js';
import { BackupError } from './errors.js';
import { baseBlobName, HEADER, manifestName, newBaseName, partName } from './names.js';

/** A file of pages is closed when it has reached this size before compression. */
const PART_BYTES = 8 * 1024 * 1024;

export type BaseHead = Omit<Manifest, 'parts' | 'files' | 'lostBlobs'>;

export interface WrittenBase extends Manifest {
  readonly name: string;
  /** Size in the store. */
  readonly bytes: number;
}

/** Writes one base: first its pages, then its blobs. Calls must not overlap. The base exists only after `finish`. */
export class BaseWriter {
  readonly #archive: Archive;
  readonly #head: BaseHead;
  readonly #name: string;
  readonly #lostBlobs: string[] = [];
  #pages: StatePage[] = [];
  #pageBytes = 0;
  #parts = 0;
  #blobFiles = 0;
  #bytes = 0;

  constructor(archive: Archive, head: BaseHead) {
    this.#archive = archive;
    this.#head = head;
    this.#name = newBaseName(head.time);
  }

  /** Keeps a reference to the data of the page. */
  async page(page: StatePage): Promise<void> {
    this.#pages.push(page);
    this.#pageBytes += page.data.length;
    if (this.#pageBytes >= PART_BYTES) await this.#writePart();
  }

  async blob(ref: BlobRef, content: AsyncIterable<Uint8Array>): Promise<void> {
    const { files, bytes } = await writeBlob(this.#archive, baseBlobName(this.#name, ref.id), ref, content);
    this.#blobFiles += files;
    this.#bytes += bytes;
  }

  lostBlob(id: string): void {
    this.#lostBlobs.push(id);
  }

  async finish(): Promise<WrittenBase> {
    const [archive, name] = [this.#archive, this.#name];
    if (this.#pages.length > 0) await this.#writePart();
    const files = this.#parts + this.#blobFiles;
    // `prune` deletes the files of a process that was suspended for a day.
    if ((await archive.store.list(`${name}.`)).length < files) {
      throw new BackupError(
        'STORE_FAILED',
        `files of ${archive.store.location}/${name} were deleted during the backup`,
      );
    }
    // All backups need the header, so a lifecycle rule must not find it older than the newest base. A store may forbid overwriting.
    await archive.writeHeader().catch(async (error: unknown) => {
      if ((await archive.store.get(HEADER)) === null) throw error;
    });
    const manifest: Manifest = { ...this.#head, parts: this.#parts, files, lostBlobs: this.#lostBlobs };
    const bytes =
      this.#bytes + (await archive.write(manifestName(name), Buffer.from(JSON.stringify(manifest))));
    return { ...manifest, name, bytes };
  }

  /** Deletes the files of a failed base. If the store fails too, they are left to `prune`. */
  async discard(): Promise<void> {
    const { store } = this.#archive;
    try {
      await store.remove([manifestName(this.#name)]);
      await store.remove((await store.list(`${this.#name}.`)).map((file) => file.name));
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
    }
  }

  async #writePart(): Promise<void> {
    const content = ReadStateResponse.encode({ head: undefined, pages: this.#pages, blobs: [] }).finish();
    this.#pages = [];
    this.#pageBytes = 0;
    this.#bytes += await this.#archive.write(partName(this.#name, ++this.#parts), content);
  }
}
