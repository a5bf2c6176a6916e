import { setMaxListeners } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GearmeshError } from '../../../sdk/client/index.js';
import { OPTIONS } from '../../../server/config/index.js';
import { planMemory } from '../../../server/process/memory/memory-plan.js';
import { memoryPerNode } from '../../../server/process/memory/server-memory.js';
import type { ExitName } from '../../../shared/base/exit-codes.js';
import type { Place } from '../../backup/archive.js';
import { BackupError, type BackupErrorCode, knownError } from '../../backup/errors.js';
import { FolderStore } from '../../backup/folder-store.js';
import type { ReplayOptions } from '../../backup/replay.js';
import { S3Store } from '../../backup/s3-store.js';
import { parseKey } from '../../backup/seal.js';
import { CliError } from '../cli-error.js';
import { cliError } from '../cluster/cluster-client.js';
import type { CliContext } from '../context.js';
import { readTextFile } from '../text-file.js';
import type { StoreFlags } from './flags.js';

const EXITS: Readonly<Record<BackupErrorCode, ExitName>> = {
  INVALID: 'USAGE',
  NOT_FOUND: 'NOT_FOUND',
  CONFLICT: 'CONFLICT',
  DAMAGED: 'FAILED',
  NEWER: 'FAILED',
  DENIED: 'PERMISSION',
  STORE_FAILED: 'FAILED',
};

/** Time after a signal in which the store can complete its last writes. */
const GRACE_MS = 2_000;

/** Converts errors of backups, disks and clusters to CliError, and returns others unchanged. */
export function asCliError(error: unknown): unknown {
  if (error instanceof GearmeshError) return cliError(error);
  const known = knownError(error);
  return known === null ? error : new CliError(EXITS[known.code], known.message, known.hint);
}

/** Runs `use` with a store and its key. Converts errors with `asCliError`. */
export async function withPlace(
  context: CliContext,
  location: string,
  { keyFile }: StoreFlags,
  use: (place: Place) => Promise<void>,
): Promise<void> {
  const closed = new AbortController();
  setMaxListeners(0, closed.signal); // one listener per running call
  const limits = { signal: closed.signal };
  const folder = new FolderStore(location, limits);
  // Stalled calls of the file system can occupy all threads, so that `use` never ends.
  const stalled = new Promise<never>((_, reject) => {
    const stop = (): void => {
      setTimeout(() => closed.abort(), GRACE_MS).unref();
      setTimeout(() => folder.running > 0 && reject(context.signal.reason), 2 * GRACE_MS).unref();
    };
    if (context.signal.aborted) stop();
    else context.signal.addEventListener('abort', stop, limits);
  });
  try {
    const key = keyFile === undefined ? null : parseKey(keyFile, readTextFile('--key-file', keyFile));
    const isS3 = /^s3:/i.test(location);
    if (!isS3 && /^\w+:\/\//.test(location)) {
      throw new BackupError('INVALID', 'invalid store: expected a folder or s3://BUCKET/PREFIX');
    }
    const store = isS3 ? new S3Store(location, context.environment, limits) : folder;
    await Promise.race([use({ store, key }), stalled]);
  } catch (error) {
    if (context.signal.aborted) throw new CliError('INTERRUPTED', 'stopped');
    throw asCliError(error);
  } finally {
    closed.abort();
    for (let ms = 0; folder.running > 0 && ms < GRACE_MS / 2; ms += 10) await sleep(10);
    context.hasStalledCall = folder.running > 0;
  }
}

/** Memory for jobs, as in a node with the same memory limit, but at most the default. */
export function jobsMemoryBytes(context: CliContext): number {
  const limit = memoryPerNode(1, context.environment);
  return Math.min(
    OPTIONS['jobs-memory-bytes'].default,
    limit === null ? Number.POSITIVE_INFINITY : planMemory(limit).jobsBytes,
  );
}

/** Runs `use` with a temporary folder for the jobs that do not fit into memory. */
export async function withSpill<T>(
  context: CliContext,
  use: (options: ReplayOptions) => Promise<T>,
): Promise<T> {
  const spillFolder = await mkdtemp(join(tmpdir(), 'gearmesh-backup-'));
  try {
    return await use({ spillFolder, jobsMemoryBytes: jobsMemoryBytes(context), signal: context.signal });
  } finally {
    await rm(spillFolder, { recursive: true, force: true });
  }
}
