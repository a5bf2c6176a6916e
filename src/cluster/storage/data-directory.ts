import { invariant } from '../../shared/base/invariant.js';
import type { Random } from '../../shared/common/random.js';
import type { Disk, DiskLock } from './disk.js';
import { readJson, TEMPORARY, writeJson } from './durable-file.js';
import { diskError, StorageError } from './errors.js';
import {
  checkOwner,
  damagedFile,
  formatOfLevel,
  readIdentity,
  SET_ASIDE_FORMAT,
  type StoredIdentity,
  writeIdentity,
} from './identity.js';
import { clearSpill } from './spill-store.js';
import type { Identity } from './types.js';

const NOTES = 'notes';
const NOTE_DAMAGE_EFFECT = 'the node no longer knows what it agreed with other nodes';
const NOTE_NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;
/** Prefix of folders with data that was set aside. The first 12 digits of the old disk id follow. */
export const SET_ASIDE_PREFIX = 'damaged-';
const REMOVED_PREFIX = 'removed-';
/** Folders that `setAside` moves. Blobs stay, because each is checked when it is read. */
const SET_ASIDE_NAMES = [NOTES, 'wal', 'snapshots'];
const RECOVERY_SPILL = 'spill-recovery';

/** Folder in which `gearmesh backup restore` prepares the content of a data directory. */
export const RESTORING = 'restoring';

/** Data directory of a node, locked until `close`. */
export interface DataDirectory {
  readonly path: string;
  /** Folders for `openWal` and `openSnapshots`. */
  readonly walPath: string;
  readonly snapshotsPath: string;
  /** Folder for `openBlobs`. */
  readonly blobsPath: string;
  /** Folder for `openSpill`. Its content is deleted at each start. */
  readonly spillPath: string;
  /** The same for the jobs that a recovery reads. */
  readonly recoverySpillPath: string;
  /** A file for testing the speed of the disk. It is deleted at each start. */
  readonly probePath: string;
  readonly identity: Identity;
  /**
   * Records the cluster in the identity. This is possible once; later calls must name the same cluster. Clears
   * `Identity.setAside`. `level` is the feature level of the cluster, and has the effect of `raiseFormat`.
   */
  join(cluster: { readonly id: string; readonly name: string }, level?: number): Promise<void>;
  /** Returns a value stored by `writeNote`, or null. `name` consists of lower-case letters, digits and hyphens. */
  readNote(name: string): Promise<unknown>;
  /** Stores a value as JSON, durably. Null deletes the note. */
  writeNote(name: string, value: unknown): Promise<void>;
  /**
   * Makes versions without this feature level refuse the directory. The change is durable when the promise resolves, and must be
   * made before the first page of that level is written. Only for a directory that belongs to a cluster. Never lowers the format.
   */
  raiseFormat(level: number): Promise<void>;
  /**
   * Moves the log, the snapshots and the notes to a folder in this directory, named `damaged-` and 12 digits of the disk id,
   * together with a copy of the identity. The node continues as if on a new disk: with a new disk id, and with only the notes
   * given in the argument. Returns the path of the folder. The new disk never forms a cluster. If a power failure interrupts the
   * move, the next start completes it.
   *
   * To use the data again: stop the node, remove `notes`, and move `identity`, `notes`, `wal` and `snapshots` back from the
   * folder.
   */
  setAside(notes?: Readonly<Record<string, unknown>>): Promise<string>;
  /** As `setAside`, but names the folder `removed-…`, and deletes all files with the content of jobs. */
  discard(): Promise<void>;
  /** Returns the names of the folders that `setAside` has created. */
  setAsideFolders(): Promise<string[]>;
  close(): Promise<void>;
}

class OpenDirectory implements DataDirectory {
  readonly path: string;
  readonly #disk: Disk;
  readonly #lock: DiskLock;
  readonly #random: Random;
  #identity: Identity;
  #raising: Promise<void> | null = null;
  #closed = false;

  constructor(disk: Disk, path: string, lock: DiskLock, identity: Identity, random: Random) {
    this.#random = random;
    this.#disk = disk;
    this.path = path;
    this.#lock = lock;
    this.#identity = identity;
  }

  get walPath(): string {
    return `${this.path}/wal`;
  }

  get snapshotsPath(): string {
    return `${this.path}/snapshots`;
  }

  get blobsPath(): string {
    return `${this.path}/blobs`;
  }

  get probePath(): string {
    return `${this.path}/${NOTES}/probe${TEMPORARY}`;
  }

  get spillPath(): string {
    return `${this.path}/spill`;
  }

  get recoverySpillPath(): string {
    return `${this.path}/${RECOVERY_SPILL}`;
  }

  get identity(): Identity {
    return this.#identity;
  }

  async join(cluster: { readonly id: string; readonly name: string }, level = 1): Promise<void> {
    this.#checkOpen();
    const present = this.#identity.cluster;
    if (present !== null) {
      if (present.id === cluster.id) return;
      throw new StorageError(
        'FOREIGN',
        `${this.path} belongs to the cluster "${present.name}" (${present.id}) and cannot join ` +
          `"${cluster.name}" (${cluster.id}): give the node an empty directory for the other cluster`,
      );
    }
    await this.#writeIdentity({
      ...this.#identity,
      formatVersion: formatOfLevel(level),
      cluster: { id: cluster.id, name: cluster.name },
      setAside: null,
    });
  }

  async raiseFormat(level: number): Promise<void> {
    this.#checkOpen();
    const { cluster } = this.#identity;
    const formatVersion = formatOfLevel(level);
    invariant(cluster !== null, 'only a directory of a cluster has a feature level', { path: this.path });
    // Further calls, also for a higher level, may arrive while the first one writes the file.
    while (this.#identity.formatVersion < formatVersion) {
      this.#raising ??= this.#writeIdentity({ ...this.#identity, formatVersion }).finally(() => {
        this.#raising = null;
      });
      await this.#raising;
    }
  }

  async readNote(name: string): Promise<unknown> {
    this.#checkOpen();
    try {
      return await readJson(this.#disk, this.#notePath(name));
    } catch (error) {
      if (error instanceof StorageError && error.code === 'DAMAGED')
        throw damagedFile(this.#notePath(name), NOTE_DAMAGE_EFFECT);
      throw diskError(`reading the note ${name}`, error);
    }
  }

  async setAsideFolders(): Promise<string[]> {
    return (await this.#disk.list(this.path)).filter((name) => name.startsWith(SET_ASIDE_PREFIX));
  }

  async writeNote(name: string, value: unknown): Promise<void> {
    this.#checkOpen();
    const path = this.#notePath(name);
    const folder = `${this.path}/${NOTES}`;
    try {
      if (value !== null) {
        await writeJson(this.#disk, folder, name, value);
      } else if (await this.#disk.exists(path)) {
        await this.#disk.remove(path);
        await this.#disk.syncDirectory(folder);
      }
    } catch (error) {
      throw diskError(`writing the note ${name}`, error);
    }
  }

  async discard(): Promise<void> {
    await this.setAside({}, REMOVED_PREFIX);
  }

  async setAside(notes: Readonly<Record<string, unknown>> = {}, prefix = SET_ASIDE_PREFIX): Promise<string> {
    this.#checkOpen();
    await this.#raising;
    const [disk, { diskId, nodeName }] = [this.#disk, this.#identity];
    try {
      const folder = await freeFolder(disk, this.path, `${prefix}${diskId.slice(0, 12)}`);
      await disk.makeDirectory(`${this.path}/${folder}`);
      await writeIdentity(disk, `${this.path}/${folder}`, this.#identity);
      // The new identity is written before the moves, so that a restart cannot treat the remaining old data as data of the
      // new disk.
      const identity = {
        ...newIdentity(nodeName, this.#random),
        formatVersion: SET_ASIDE_FORMAT,
        setAside: folder,
      };
      const unfinished = { moved: false, notes };
      await writeIdentity(disk, this.path, identity, unfinished);
      this.#identity = await finishSetAside(disk, this.path, { identity, unfinished });
      await prepareNotes(disk, this.path);
      return `${this.path}/${folder}`;
    } catch (error) {
      throw diskError(`setting ${this.path} aside`, error);
    }
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#lock.release();
  }

  async #writeIdentity(identity: Identity): Promise<void> {
    await writeIdentity(this.#disk, this.path, identity);
    this.#identity = identity;
  }

  #notePath(name: string): string {
    if (!NOTE_NAME.test(name)) throw new TypeError(`invalid note name: ${name}`);
    return `${this.path}/${NOTES}/${name}`;
  }

  #checkOpen(): void {
    if (this.#closed) throw new StorageError('CLOSED', `${this.path} is closed`);
  }
}

/**
 * Returns `name`, with a number appended if that folder already contains data. This happens if data that was set aside is
 * copied back and set aside again.
 */
async function freeFolder(disk: Disk, path: string, name: string): Promise<string> {
  for (let number = 1; ; number++) {
    const folder = number === 1 ? name : `${name}-${number}`;
    const names = (await disk.exists(`${path}/${folder}`)) ? await disk.list(`${path}/${folder}`) : [];
    if (!SET_ASIDE_NAMES.some((part) => names.includes(part))) return folder;
  }
}

/** Completes `setAside` after the new identity is durable. Every step can be repeated. */
async function finishSetAside(
  disk: Disk,
  path: string,
  { identity, unfinished }: StoredIdentity,
): Promise<Identity> {
  if (unfinished === null) return identity;
  const asideFolder = `${path}/${identity.setAside}`;
  for (const name of unfinished.moved ? [] : SET_ASIDE_NAMES) {
    if (await disk.exists(`${path}/${name}`)) await disk.rename(`${path}/${name}`, `${asideFolder}/${name}`);
    await disk.syncDirectory(asideFolder);
    await disk.syncDirectory(path);
  }
  if (identity.setAside!.startsWith(REMOVED_PREFIX))
    for (const part of [`${asideFolder}/wal`, `${asideFolder}/snapshots`, `${path}/blobs`, `${path}/spill`]) {
      if (!(await disk.exists(part))) continue;
      for (const name of await disk.list(part)) await disk.remove(`${part}/${name}`);
      // After a power loss, the files would return.
      await disk.syncDirectory(part);
    }
  // From here on the folder of notes belongs to the new disk.
  await writeIdentity(disk, path, identity, { ...unfinished, moved: true });
  await disk.makeDirectory(`${path}/${NOTES}`);
  for (const [name, value] of Object.entries(unfinished.notes)) {
    await writeJson(disk, `${path}/${NOTES}`, name, value);
  }
  await writeIdentity(disk, path, identity);
  return identity;
}

export interface DirectoryOptions {
  readonly nodeName: string;
  readonly clusterName: string;
  readonly random: Random;
}

/**
 * Locks the directory, which is created if it is missing, and reads its identity. A new directory gets a random disk id.
 * Rejects with a `StorageError`, and changes nothing, if the directory belongs to another node or to a cluster with another
 * name, was written by a newer version, or has a damaged identity.
 */
export async function openDataDirectory(
  disk: Disk,
  path: string,
  options: DirectoryOptions,
): Promise<DataDirectory> {
  const lock = await createAndLock(disk, path);
  try {
    const identity = await loadIdentity(disk, path, options);
    return new OpenDirectory(disk, path, lock, identity, options.random);
  } catch (error) {
    await lock.release();
    throw diskError(`opening ${path}`, error);
  }
}

async function createAndLock(disk: Disk, path: string): Promise<DiskLock> {
  try {
    await disk.makeDirectory(path);
    return await disk.lock(`${path}/lock`);
  } catch (error) {
    throw diskError(`opening ${path}`, error);
  }
}

async function loadIdentity(disk: Disk, path: string, options: DirectoryOptions): Promise<Identity> {
  const stored = await readIdentity(disk, path);
  if (stored !== null) checkOwner(path, stored.identity, options);
  await removeTemporary(disk, path);
  const names = await disk.list(path);
  if (stored === null) checkNoOrphans(path, names, options.nodeName);
  // An erasure does not look into this folder.
  if (names.includes(RECOVERY_SPILL)) await clearSpill(disk, `${path}/${RECOVERY_SPILL}`);
  const found = stored === null ? null : await finishSetAside(disk, path, stored);
  await prepareNotes(disk, path);
  const identity = withSetAsideMark(found ?? newIdentity(options.nodeName, options.random), names);
  if (identity !== found) await writeIdentity(disk, path, identity);
  return identity;
}

function checkNoOrphans(path: string, names: readonly string[], nodeName: string): void {
  if (names.includes(RESTORING)) {
    throw new StorageError(
      'DAMAGED',
      `a restore to ${path} was interrupted: run "gearmesh backup restore" again`,
    );
  }
  const orphan = names.find((name) => name === 'wal' || name === 'snapshots');
  if (orphan === undefined) return;
  throw new StorageError(
    'DAMAGED',
    `${path} contains ${orphan} but no file "identity", so the owner of the data is unknown: restore that file, ` +
      `or, only if the other nodes have a leader, move the directory away, start with an empty one and run: gearmesh cluster replace ${nodeName}`,
  );
}

function newIdentity(nodeName: string, random: Random): Identity {
  const diskId = Buffer.from(random.bytes(16)).toString('hex');
  return { formatVersion: formatOfLevel(1), diskId, nodeName, cluster: null, setAside: null };
}

/**
 * Fills in a missing `setAside` if the disk belongs to no cluster and has a folder `damaged-…`. Version 0.1.0 created such
 * folders without recording them in the identity.
 */
function withSetAsideMark(identity: Identity, names: readonly string[]): Identity {
  const folder = names.findLast((name) => name.startsWith(SET_ASIDE_PREFIX));
  if (folder === undefined || identity.cluster !== null || identity.setAside !== null) return identity;
  return { ...identity, formatVersion: SET_ASIDE_FORMAT, setAside: folder };
}

/** Creates the folder of notes, durably, and removes the remains of interrupted writes. */
async function prepareNotes(disk: Disk, path: string): Promise<void> {
  const folder = `${path}/${NOTES}`;
  await disk.makeDirectory(folder);
  await disk.syncDirectory(path);
  await removeTemporary(disk, folder);
  // A killed process may have left a note unsynced. The note must be durable before this node acts on it.
  await disk.syncDirectory(folder);
}

async function removeTemporary(disk: Disk, folder: string): Promise<void> {
  for (const name of await disk.list(folder)) {
    if (name.endsWith(TEMPORARY)) await disk.remove(`${folder}/${name}`);
  }
}
