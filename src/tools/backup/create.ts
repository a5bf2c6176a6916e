import { setTimeout as sleep } from 'node:timers/promises';
import type { StateHead } from '../../../proto/gen/gearmesh/v1/backup.js';
import type { BlobRef } from '../../cluster/state/types.js';
import { fromTimestamp } from '../../shared/model/jobs/convert.js';
import { Archive, type Place } from './archive.js';
import { BaseWriter, type WrittenBase } from './base-writer.js';
import { refOf } from './blobs.js';
import { readCatalog } from './catalog.js';
import { ClusterSource, isGone, type SourceOptions } from './cluster-source.js';
import { checkHistory, otherHistory } from './history.js';

/** Number of times that a base is begun before its error ends the command. */
const ATTEMPTS = 5;
const RETRY_MS = 500;

export interface BackupOptions extends SourceOptions, Place {
  /** Receives messages for the operator. */
  readonly log: (line: string) => void;
}

/** Writes a base from a running cluster, and records its time in the cluster. */
export async function createBackup(options: BackupOptions): Promise<WrittenBase> {
  const source = new ClusterSource(options);
  try {
    return await takeBase(source, options);
  } finally {
    source.close();
  }
}

/** As `createBackup`. If the node fails, the base is begun again at another one. */
export async function takeBase(source: ClusterSource, options: BackupOptions): Promise<WrittenBase> {
  const { log, signal } = options;
  await Archive.probe(options);
  const missing = new Set<string>();
  for (let attempt = 1; ; attempt++) {
    const { node, cluster } = await source.connect();
    // A wrong store is reported before the node takes a snapshot.
    const archive = await Archive.claim(options, cluster);
    try {
      const catalog = await readCatalog(archive);
      await checkHistory(source, archive, catalog);
      const stored = [...catalog.bases.filter((base) => !base.isOffline), ...catalog.runs];
      const storedIndex = stored.reduce((index, { last }) => Math.max(index, last), 0);
      const base = await copyState(source, archive, storedIndex, missing);
      const problem = await source.note(base.time);
      if (problem !== null) log(problem);
      return base;
    } catch (error) {
      if (attempt === ATTEMPTS || !source.canRetry(error)) throw error;
      log(`reading from ${node} failed, so the base is begun again: ${(error as Error).message}`);
      await sleep(RETRY_MS * attempt, undefined, { signal });
    }
  }
}

/**
 * `missing`: the blobs that earlier attempts did not find. A blob that is still referred to and missing in a later attempt
 * was not deleted with its job. The cluster has lost it, which must not prevent the backup of all other jobs.
 */
async function copyState(
  source: ClusterSource,
  archive: Archive,
  storedIndex: number,
  missing: Set<string>,
): Promise<WrittenBase> {
  let writer: BaseWriter | null = null;
  try {
    const blobs: BlobRef[] = [];
    for await (const message of source.state()) {
      writer ??= beginBase(archive, message.head!, storedIndex);
      for (const page of message.pages) await writer.page(page);
      for (const blob of message.blobs) blobs.push(refOf(blob));
    }
    let firstMiss: unknown = null;
    for (const ref of blobs) {
      try {
        await writer!.blob(ref, source.blob(ref));
      } catch (error) {
        if (!isGone(error)) throw error;
        if (missing.has(ref.id)) writer!.lostBlob(ref.id);
        else firstMiss ??= error;
        missing.add(ref.id);
      }
    }
    if (firstMiss !== null) throw firstMiss;
    return await writer!.finish();
  } catch (error) {
    await writer?.discard();
    throw error;
  }
}

function beginBase(archive: Archive, head: StateHead, storedIndex: number): BaseWriter {
  const { clusterId, index, featureLevel: level, stateHash, jobs } = head;
  if (clusterId !== archive.cluster.id || index < storedIndex) throw otherHistory(archive);
  const time = fromTimestamp(head.completeAt)!.getTime();
  return new BaseWriter(archive, { index, time, level, stateHash, jobs, isOffline: false });
}
