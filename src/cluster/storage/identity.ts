/** The file `identity` of a data directory: its formats, and how it is read at the start. */
import type { Disk } from './disk.js';
import { readJson, writeJson } from './durable-file.js';
import { diskError, newerFormat, StorageError } from './errors.js';
import type { Identity } from './types.js';

/** A release refuses to start with a format whose first feature level it does not have. */
const FORMATS = [
  { format: 1, firstLevel: 0 },
  { format: 2, firstLevel: 2 },
  { format: 3, firstLevel: 5 },
  { format: 4, firstLevel: 6 },
  { format: 5, firstLevel: 7 },
  { format: 6, firstLevel: 8 },
  { format: 7, firstLevel: 9 },
  { format: 8, firstLevel: 10 },
  { format: 9, firstLevel: 11 },
];
/** First format with the fields `setAside` and `unfinished`. Later formats have the same fields. */
export const SET_ASIDE_FORMAT = 2;
const IDENTITY = 'identity';

/** Returns the lowest format that all versions without this feature level refuse. */
export function formatOfLevel(level: number): number {
  return FORMATS.findLast(({ firstLevel }) => firstLevel <= level)!.format;
}

/** Remaining steps of `DataDirectory.setAside`, stored in the identity until all are done. */
export interface Unfinished {
  /** True after the old data was moved to its folder. */
  readonly moved: boolean;
  /** Notes to write for the new disk. */
  readonly notes: Readonly<Record<string, unknown>>;
}

export interface StoredIdentity {
  readonly identity: Identity;
  readonly unfinished: Unfinished | null;
}

/** Writes the identity file to `folder`, durably. In format 1 the bytes equal those of version 0.1.0. */
export async function writeIdentity(
  disk: Disk,
  folder: string,
  identity: Identity,
  unfinished: Unfinished | null = null,
): Promise<void> {
  const { formatVersion, diskId, nodeName, cluster, setAside } = identity;
  const first = { formatVersion, diskId, nodeName, cluster };
  const value = formatVersion < SET_ASIDE_FORMAT ? first : { ...first, setAside, unfinished };
  try {
    await writeJson(disk, folder, IDENTITY, value);
  } catch (error) {
    throw diskError(`writing ${folder}/${IDENTITY}`, error);
  }
}

/**
 * Returns null if the file does not exist. Throws `FORMAT` for a newer format and `DAMAGED` for any other invalid content.
 */
export async function readIdentity(disk: Disk, folder: string): Promise<StoredIdentity | null> {
  const path = `${folder}/${IDENTITY}`;
  let value: unknown;
  try {
    value = await readJson(disk, path);
  } catch (error) {
    if (!(error instanceof StorageError && error.code === 'DAMAGED')) throw error;
    throw damagedIdentity(path);
  }
  if (value === null) return null;
  const fields = asRecord(value);
  const formatVersion = fields?.formatVersion;
  if (typeof formatVersion === 'number' && formatVersion > FORMATS.at(-1)!.format) throw newerFormat(folder);
  const stored = fields === null ? null : readFields(fields);
  if (stored === null) throw damagedIdentity(path);
  return stored;
}

function readFields(fields: Record<string, unknown>): StoredIdentity | null {
  const { diskId, nodeName, setAside = null } = fields;
  const formatVersion = FORMATS.find(({ format }) => format === fields.formatVersion)?.format;
  if (formatVersion === undefined) return null;
  if (typeof diskId !== 'string' || typeof nodeName !== 'string') return null;
  if (setAside !== null && typeof setAside !== 'string') return null;
  let cluster: Identity['cluster'] = null;
  if (fields.cluster !== null) {
    const { id, name } = asRecord(fields.cluster) ?? {};
    if (typeof id !== 'string' || typeof name !== 'string') return null;
    cluster = { id, name };
  }
  const identity = { formatVersion, diskId, nodeName, cluster, setAside };
  const rest = asRecord(fields.unfinished);
  const unfinished = rest === null ? null : { moved: rest.moved === true, notes: asRecord(rest.notes) ?? {} };
  return { identity, unfinished };
}

function asRecord(value: unknown): Record<string, unknown> | null {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : null;
}

/** Throws `FOREIGN` if the directory belongs to another node or to a cluster with another name. */
export function checkOwner(
  path: string,
  { nodeName, cluster }: Identity,
  own: { readonly nodeName: string; readonly clusterName: string },
): void {
  if (nodeName !== own.nodeName) {
    throw new StorageError(
      'FOREIGN',
      `${path} belongs to the node "${nodeName}", but this node is "${own.nodeName}": start this node with ` +
        `--id ${nodeName}, or give ${own.nodeName} its own data directory`,
    );
  }
  if (cluster !== null && cluster.name !== own.clusterName) {
    throw new StorageError(
      'FOREIGN',
      `${path} belongs to the cluster "${cluster.name}", but this node is started for the cluster ` +
        `"${own.clusterName}": start it with --cluster-name ${cluster.name}. The data is intact: do not empty the directory`,
    );
  }
}

function damagedIdentity(path: string): StorageError {
  return damagedFile(path, 'the node cannot start without its identity');
}

/**
 * Creates the error for damage in a small file that the node needs in order to run. `why` names the consequence of the damage.
 */
export function damagedFile(path: string, why: string): StorageError {
  return new StorageError(
    'DAMAGED',
    `${path} is damaged, and ${why}: only if the other nodes have a leader, move the directory away, start with an empty one, and bring the node back with: ` +
      'gearmesh cluster replace NODE',
  );
}
