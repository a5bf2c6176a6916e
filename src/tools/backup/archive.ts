import { createHash } from 'node:crypto';
import { BackupError, Damage, orDamage, UnreadableFile } from './errors.js';
import { BASES, HEADER, LOG, UNFINISHED } from './names.js';
import { keyCheck, seal, unseal } from './seal.js';
import type { Store, StoredFile } from './store.js';

/** Version of the names, the envelope and the content of all files: see docs/internals/backup-format.md. */
const FORMAT = 1;

export interface ClusterName {
  readonly id: string;
  readonly name: string;
}

/** A store and its key. Without a key, the backups are not encrypted. */
export interface Place {
  readonly store: Store;
  readonly key: Buffer | null;
}

/** The backups of one cluster in a store. Compresses, encrypts and checks the files. */
export class Archive {
  readonly store: Store;
  readonly cluster: ClusterName;
  readonly #key: Buffer | null;

  private constructor({ store, key }: Place, cluster: ClusterName) {
    this.store = store;
    this.#key = key;
    this.cluster = cluster;
  }

  /** Returns null for a store without backups. Throws BackupError for a wrong key, a newer format or a damaged header. */
  static async find(place: Place): Promise<Archive | null> {
    const { store, key } = place;
    let bytes = await store.get(HEADER);
    if (bytes === null) {
      if ((await filesOf(store)).length === 0) return null;
      // Another process may have begun the first backup meanwhile.
      bytes = await store.get(HEADER);
      if (bytes === null) throw headerDamage(store, 'is missing');
    }
    const header = readHeader(store, bytes);
    if (header.key_check === (key && keyCheck(key, header.cluster_id))) {
      return new Archive(place, { id: header.cluster_id, name: header.cluster_name });
    }
    const [problem, hint] =
      key === null
        ? ['are encrypted', 'name their key with --key-file']
        : header.key_check === null
          ? ['are not encrypted', 'omit --key-file, or use a new store for encrypted backups']
          : ['are encrypted with another key', 'check --key-file; a new key needs a new store'];
    throw new BackupError('INVALID', `the backups in ${store.location} ${problem}`, hint);
  }

  /** As `find`, but throws for a store without backups. */
  static async open(place: Place): Promise<Archive> {
    const archive = await Archive.find(place);
    if (archive === null) throw noBackup(place.store);
    return archive;
  }

  /**
   * Opens the store for the backups of a cluster. The first cluster becomes its owner, and all others are refused. A lost header is
   * replaced if the files belong to this cluster and key.
   */
  static async claim(place: Place, cluster: ClusterName): Promise<Archive> {
    const { store } = place;
    const archive = new Archive(place, cluster);
    const found = await Archive.find(place).catch(async (error: unknown) => {
      if (isOfHeader(error) && (await archive.#ownsFiles())) return null;
      throw error;
    });
    if (found?.cluster.id === cluster.id) return found;
    if (found !== null) {
      throw new BackupError(
        'CONFLICT',
        `${store.location} has the backups of the cluster "${found.cluster.name}" (${found.cluster.id}), not of ` +
          `"${cluster.name}" (${cluster.id})`,
        'use a new folder or prefix: a restored or recovered cluster has a new id',
      );
    }
    await archive.writeHeader();
    return archive;
  }

  /** Reports a wrong key or address before the cluster is known. */
  static async probe(place: Place): Promise<void> {
    await Archive.find(place).catch((error: unknown) => isOfHeader(error) || Promise.reject(error));
  }

  async #ownsFiles(): Promise<boolean> {
    const newest = (await filesOf(this.store)).sort((a, b) => b.modified - a.modified).slice(0, 8);
    for (const { name } of newest) if (!((await orDamage(this.read(name))) instanceof Damage)) return true;
    return false;
  }

  async writeHeader(): Promise<void> {
    const [{ store, cluster }, key] = [this, this.#key];
    const fields = {
      format: FORMAT,
      cluster_id: cluster.id,
      cluster_name: cluster.name,
      key_check: key && keyCheck(key, cluster.id),
    };
    await store.put(HEADER, Buffer.from(`${JSON.stringify({ ...fields, sha256: checksum(fields) })}\n`));
  }

  /** Returns the size of the file in the store, in bytes. */
  async write(name: string, content: Uint8Array): Promise<number> {
    const sealed = await seal(this.#key, `${this.cluster.id}/${name}`, content);
    await this.store.put(name, sealed);
    return sealed.length;
  }

  /** Throws Damage if the file is missing, has changed or cannot be read. */
  async read(name: string): Promise<Buffer> {
    const sealed = await this.store.get(name).catch((error: unknown) => {
      throw error instanceof UnreadableFile ? new Damage(name, error.message, error.hint) : error;
    });
    if (sealed === null) throw this.damaged(name, 'is missing');
    const content = await unseal(this.#key, `${this.cluster.id}/${name}`, sealed);
    if (content === null) throw this.damaged(name, 'is damaged, or belongs to another backup');
    return content;
  }

  damaged(name: string, problem: string): Damage {
    return new Damage(name, `${this.store.location}/${name} ${problem}`);
  }
}

export function noBackup(store: Store): BackupError {
  return new BackupError('NOT_FOUND', `${store.location} contains no complete backup`);
}

async function filesOf(store: Store): Promise<StoredFile[]> {
  return [...(await store.list(BASES)), ...(await store.list(LOG))].filter(
    ({ name }) => !UNFINISHED.test(name),
  );
}

/** True for an error of `find` that a new header can correct. */
const isOfHeader = (error: unknown): boolean =>
  error instanceof Damage || (error instanceof UnreadableFile && error.code !== 'DENIED');

function headerDamage({ location }: Store, problem: string): Damage {
  return new Damage(
    HEADER,
    `${location}/${HEADER} ${problem}`,
    'copy it from another version of the store, or run "gearmesh backup create" with the same cluster and key',
  );
}

interface Header {
  readonly format: number;
  readonly cluster_id: string;
  readonly cluster_name: string;
  readonly key_check: string | null;
}

function checksum({ format, cluster_id, cluster_name, key_check }: Header): string {
  return createHash('sha256')
    .update(JSON.stringify([format, cluster_id, cluster_name, key_check]))
    .digest('hex');
}

function readHeader(store: Store, bytes: Buffer): Header {
  let header: (Header & { readonly sha256: string }) | null = null;
  try {
    header = JSON.parse(bytes.toString());
  } catch {
    // Reported below.
  }
  if (header !== null && header.format > FORMAT) {
    throw new BackupError(
      'NEWER',
      `${store.location} has the format ${header.format}, and this version reads formats up to ${FORMAT}`,
      'use a newer version of gearmesh',
    );
  }
  if (header !== null && header.sha256 === checksum(header)) return header;
  throw headerDamage(store, 'is damaged');
}
