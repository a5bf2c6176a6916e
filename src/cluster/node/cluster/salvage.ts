import type { LogEntry } from '../../consensus/types.js';
import { ForeignStateError, NewerStateError, UnknownCommandError } from '../../state/encoding/codec.js';
import type { Core } from '../../state/interface.js';
import { type OpenSpill, openBlobs, openSalvage, readOnlyDisk, StorageError } from '../../storage/index.js';
import type { SalvagedLog } from '../../storage/salvage.js';
import type { RecoverableData } from '../contract/interface.js';
import { decodeMembers, type Member } from '../known/members.js';
import { DamagedDiskError } from '../replication/restore-snapshot.js';
import { type OfflineOptions, OfflineState } from './offline-state.js';

/** Size of the log entries that are read at once. */
const READ_BYTES = 1024 * 1024;

/** A state machine with everything that could be read from a node's data. */
export interface Salvaged {
  readonly remains: RecoverableData;
  /** True if log entries or pages are lost. */
  readonly isDamaged: boolean;
  /** True if tokens or grants of this state may have been revoked in entries that are lost, or that only other members had. */
  readonly mayLackRevocations: boolean;
  readonly core: Core;
  readonly spill: OpenSpill;
  readonly members: readonly Member[];
  /** Higher than every log index in the data. */
  readonly nextIndex: number;
  /** Higher than every term in the data. */
  readonly nextTerm: number;
  /** Returns undefined if the log does not have this entry. */
  entryAt(index: number): LogEntry | undefined;
  /** Closes the files and deletes the spilled jobs. */
  close(): Promise<void>;
}

/** Folders of the data to recover. */
export interface DataFolders {
  readonly wal: string;
  readonly snapshots: string;
  readonly blobs: string;
  /** Folder for jobs that do not fit into memory. Its present content is not used. */
  readonly spill: string;
}

/**
 * Restores the data in these folders into a new state machine: the newest snapshot without its damaged pages, then the log up to
 * its first damage, including uncommitted entries. Does not change the data. Throws DamagedDiskError if nothing is usable.
 */
export async function salvage(options: OfflineOptions, folders: DataFolders): Promise<Salvaged> {
  const { disk } = options;
  const data = await openSalvage(disk, folders);
  const state = await OfflineState.open(options, folders.spill);
  const { core } = state;
  const close = async (): Promise<void> => {
    await data.close();
    await state.close();
  };
  try {
    const { store, log } = data;
    if (store.newest === null) throw new DamagedDiskError('it has no readable snapshot');
    await state.load(store, true);
    const snapshotWall = core.wall;
    while (core.appliedIndex < log.last.index) {
      for (const entry of log.read(core.appliedIndex + 1, READ_BYTES)) await state.apply(entry);
    }
    const blobStore = await openBlobs(readOnlyDisk(disk), folders.blobs);
    const lostBlobs = Array.from(core.blobs()).filter(
      ({ id }) => !blobStore.has(id) || blobStore.shortened.has(id),
    ).length;
    const found = {
      jobs: core.counts().jobs,
      wall: core.wall,
      index: core.appliedIndex,
      lostEntries: log.newest - log.last.index,
      lostJobsMax: core.lostData?.jobsMax ?? 0,
      lostSchedulesMax: core.lostData?.schedulesMax ?? 0,
    };
    const losses = lossesOf(found, {
      log,
      repeatsFrom: core.lostData === null ? null : snapshotWall,
      lostBlobs,
    });
    const losesEntries = log.isGone || log.isDamaged;
    const members = decodeMembers(core.members) ?? [];
    const hasRules = core.lostData?.access !== true && (core.access.hasTokens || core.access.grants.size > 0);
    const mayLackRevocations = hasRules && (losesEntries || members.length > 1);
    losses.push(...accessLosses(core, mayLackRevocations));
    return {
      remains: { ...found, losses },
      isDamaged: losesEntries || core.lostData !== null,
      core,
      spill: state.spill,
      mayLackRevocations,
      members,
      nextIndex: log.newest + 1,
      nextTerm: log.term + 1,
      entryAt: (index) => (index >= log.first && index <= log.last.index ? log.read(index, 1)[0] : undefined),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

const formatNumber = (value: number): string => value.toLocaleString('en-US');
const countOf = (value: number, one: string, more: string): string =>
  `${formatNumber(value)} ${value === 1 ? one : more}`;
const isoTime = (wall: number): string => new Date(wall).toISOString().replace(/\.\d+Z$/, 'Z');

/** For example `1,204 jobs as of 2026-01-02T03:04:05Z (log entry 5,012)`. */
export function summaryOf({ jobs, wall, index }: RecoverableData): string {
  return `${countOf(jobs, 'job', 'jobs')} as of ${isoTime(wall)} (log entry ${formatNumber(index)})`;
}

/**
 * Describes the losses. After the recovery, jobs would run again if they were running at `repeatsFrom` (wall ms) or were
 * submitted later. `repeatsFrom` is null if no job would run again.
 */
function lossesOf(
  found: Omit<RecoverableData, 'losses'>,
  more: { readonly log: SalvagedLog; readonly repeatsFrom: number | null; readonly lostBlobs: number },
): string[] {
  const losses: string[] = [];
  const { lostEntries, lostJobsMax, lostSchedulesMax } = found;
  if (lostEntries > 0) {
    losses.push(`at least ${countOf(lostEntries, 'later log entry', 'later log entries')} would be lost`);
  }
  if (more.log.isGone) losses.push('all later log entries would be lost: the log is gone');
  else if (more.log.isDamaged && lostEntries === 0)
    losses.push('an unknown number of later log entries would be lost: the end of the log is damaged');
  if (lostJobsMax > 0) {
    losses.push(
      `up to ${countOf(lostJobsMax, 'job', 'jobs')} would be lost with damaged pages of the snapshot`,
    );
  }
  if (lostSchedulesMax > 0) {
    losses.push(
      `up to ${countOf(lostSchedulesMax, 'schedule', 'schedules')} would be lost with damaged pages`,
    );
  }
  if (more.repeatsFrom !== null) {
    losses.push(`jobs that were running at ${isoTime(more.repeatsFrom)} or submitted later would run again`);
  }
  if (more.lostBlobs > 0) {
    const [blobs, it] = [
      countOf(more.lostBlobs, 'payload or result', 'payloads or results'),
      more.lostBlobs === 1 ? 'it' : 'them',
    ];
    losses.push(`${blobs} outside the log would be missing until another node has ${it}`);
  }
  return losses;
}

export const REVOCATIONS_LOST =
  'tokens and grants that were revoked after the last log entry would be valid again';

/** Describes the losses of tokens, grants and audit records. */
function accessLosses({ lostData }: Core, mayLackRevocations: boolean): string[] {
  const losses: string[] = [];
  if (lostData?.access === true) {
    losses.push(
      'all API tokens and grants would be lost with damaged pages, and access control would be enforced: create them again ' +
        'with a token from admin-token-file',
    );
  }
  if (mayLackRevocations) losses.push(REVOCATIONS_LOST);
  if (lostData !== null && lostData.auditRecordsMax > 0) {
    losses.push(
      `up to ${formatNumber(lostData.auditRecordsMax)} audit records would be lost with damaged pages`,
    );
  }
  return losses;
}

/** The reason why data cannot be restored; null for other errors, for example of the disk. */
export function reasonUnusable(error: unknown): string | null {
  if (error instanceof StorageError && error.code !== 'DAMAGED' && error.code !== 'FORMAT') return null;
  const isKnown = [
    StorageError,
    DamagedDiskError,
    ForeignStateError,
    NewerStateError,
    UnknownCommandError,
  ].some((kind) => error instanceof kind);
  return isKnown ? (error as Error).message : null;
}
