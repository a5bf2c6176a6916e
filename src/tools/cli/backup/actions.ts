import { OPTIONS } from '../../../server/config/index.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { roughSize } from '../../../shared/base/text/phrases.js';
import { isoTime } from '../../../shared/base/time/date-time.js';
import { Archive, type Place } from '../../backup/archive.js';
import type { WrittenBase } from '../../backup/base-writer.js';
import { windowsOf } from '../../backup/catalog.js';
import { type BackupOptions, createBackup } from '../../backup/create.js';
import { type BackupError, lostBlobsOf } from '../../backup/errors.js';
import { Follower } from '../../backup/follow.js';
import { BASES } from '../../backup/names.js';
import { prune as pruneStore } from '../../backup/prune.js';
import { restore as restoreStore } from '../../backup/restore.js';
import { checkEmpty, isRestored } from '../../backup/restore-directory.js';
import { backUpStoppedNode } from '../../backup/stopped-node.js';
import { type Survey, survey } from '../../backup/survey.js';
import { type Window, windowText } from '../../backup/windows.js';
import { type ClusterFlags, REFUSED_MS } from '../cluster/cluster-client.js';
import { connectionOf } from '../cluster/connection.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { counted } from '../output/plural.js';
import type { CreateFlags, FollowFlags, PruneFlags, RestoreFlags, SurveyFlags } from './flags.js';
import { asCliError, jobsMemoryBytes, withPlace, withSpill } from './place.js';

const TIMEOUT_MS = 30_000;
const FLUSH_MS = 5_000;
const BASE_MS = 86_400_000;

const logOf = (context: CliContext) => (line: string) => printNotice(context, line);

function baseJson({ name, time, jobs, level, bytes, lostBlobs }: WrittenBase) {
  return { name, time: isoTime(time), jobs, feature_level: level, bytes, lost_blobs: lostBlobs.length };
}

const windowsJson = (windows: readonly Window[]) =>
  windows.map(({ from, until }) => ({ from: isoTime(from), until: isoTime(until) }));

function reportDamage(context: CliContext, damage: readonly BackupError[]): void {
  for (const { message, hint } of damage) printNotice(context, `gearmesh: ${message}`, hint);
  if (damage.length > 0) context.exitCode = EXIT_CODES.FAILED.code;
}

function printTimes(context: CliContext, windows: readonly Window[], lost: readonly Window[]): void {
  for (const window of windows) print(context, `can restore ${windowText(window)}`);
  for (const window of lost) print(context, `cannot restore ${windowText(window)}`);
}

function surveyOf(
  context: CliContext,
  archive: Archive,
  { since }: SurveyFlags,
  replaysAll: boolean,
): Promise<Survey> {
  return survey(archive, {
    since: since?.getTime() ?? 0,
    replaysAll,
    withSpill: (use) => withSpill(context, use),
  });
}

function backupOptions(context: CliContext, flags: ClusterFlags, place: Place): BackupOptions {
  return {
    ...place,
    connection: connectionOf(context, flags),
    timeoutMs: flags.timeout ?? TIMEOUT_MS,
    refusedMs: flags.timeout === undefined ? REFUSED_MS : undefined,
    signal: context.signal,
    log: logOf(context),
  };
}

export function create(context: CliContext, flags: CreateFlags): Promise<void> {
  const { dataDir } = flags;
  return withPlace(context, flags.to, flags, async (place) => {
    const base = await (dataDir === undefined
      ? createBackup(backupOptions(context, flags, place))
      : withSpill(context, (spill) => backUpStoppedNode({ ...place, ...spill, dataDir })));
    reportDamage(context, lostBlobsOf(base, base.lostBlobs.length));
    if (flags.json) return printJson(context, baseJson(base));
    print(
      context,
      `backed up ${counted(base.jobs, 'job')} as of ${isoTime(base.time)} (${roughSize(base.bytes)})`,
    );
  });
}

export function follow(context: CliContext, flags: FollowFlags): Promise<void> {
  const { flushEvery: flushMs = FLUSH_MS, baseEvery: baseMs = BASE_MS } = flags;
  return withPlace(context, flags.to, flags, async (place) => {
    const until = await new Follower({ ...backupOptions(context, flags, place), flushMs, baseMs }).run();
    printNotice(context, until === 0 ? 'stopped' : `stopped; the backup reaches ${isoTime(until)}`);
  });
}

export function list(context: CliContext, location: string, flags: SurveyFlags): Promise<void> {
  return withPlace(context, location, flags, async (place) => {
    const archive = await Archive.open(place);
    const { bases, windows, lost, damage } = await surveyOf(context, archive, flags, false);
    const { id, name } = archive.cluster;
    if (flags.json) {
      printJson(context, {
        cluster: name,
        cluster_id: id,
        bases: bases.map(baseJson),
        windows: windowsJson(windows),
        lost: windowsJson(lost),
        damage: damage.map((error) => error.message),
      });
    } else {
      const rows = bases.map((base) => [isoTime(base.time)!, base.jobs, roughSize(base.bytes)]);
      print(context, `cluster ${name} (${id})\n\n${table(['base', 'jobs', 'size'], rows)}\n`);
      printTimes(context, windows, lost);
    }
    reportDamage(context, damage);
  });
}

export function verify(context: CliContext, location: string, flags: SurveyFlags): Promise<void> {
  return withPlace(context, location, flags, async (place) => {
    const archive = await Archive.open(place);
    const { bases, entries, blobs, windows, lost, damage } = await surveyOf(context, archive, flags, true);
    const end = windows.at(-1)?.until ?? Number.POSITIVE_INFINITY;
    if (end < (flags.since?.getTime() ?? 0))
      damage.push(archive.damaged(BASES, `and the log end at ${isoTime(end)}, before --since`));
    if (flags.json) {
      printJson(context, {
        bases: bases.length,
        log_entries: entries,
        blobs,
        windows: windowsJson(windows),
        lost: windowsJson(lost),
        damage: damage.map((error) => error.message),
      });
    } else if (damage.length === 0) {
      const log = counted(entries, 'log entry', 'log entries');
      print(
        context,
        `verified ${counted(bases.length, 'base')}, ${log} and ${counted(blobs, 'payload file')}`,
      );
    }
    if (!flags.json) printTimes(context, windows, lost);
    reportDamage(context, damage);
  });
}

export function prune(context: CliContext, location: string, flags: PruneFlags): Promise<void> {
  const { dryRun = false } = flags;
  return withPlace(context, location, flags, async (place) => {
    const { bases, files, bytes, kept, damage } = await pruneStore(
      await Archive.open(place),
      Date.now() - flags.keep,
      dryRun,
    );
    reportDamage(context, damage);
    if (flags.json)
      return printJson(context, {
        bases,
        files,
        bytes,
        dry_run: dryRun,
        windows: windowsJson(windowsOf(kept)),
      });
    print(
      context,
      `${dryRun ? 'would delete' : 'deleted'} ${counted(bases, 'base')} (${counted(files, 'file')}, ${roughSize(bytes)}); ` +
        `the oldest remaining base is from ${isoTime(kept[0]!.time)}`,
    );
  });
}

export async function restore(context: CliContext, location: string, flags: RestoreFlags): Promise<void> {
  const { dataDir, id, toTime } = flags;
  const origin = location.replace(/\/+$/, '') + (toTime ? ` with --to-time ${toTime.text}` : '');
  // A restored node must start even if the store or its key is no longer available.
  if (
    flags.ifEmpty &&
    (await isRestored(dataDir, origin).catch((error) => Promise.reject(asCliError(error))))
  ) {
    if (flags.json) return printJson(context, { restored: false });
    return print(context, `${dataDir} was already restored from ${origin}`);
  }
  await withPlace(context, location, flags, async (place) => {
    await checkEmpty(dataDir);
    const archive = await Archive.open(place);
    const peer = OPTIONS['listen-peer'];
    const { clusterId, time, jobs, accessTime, damage } = await restoreStore(archive, {
      dataDir,
      node: { name: id, peer: peer.show(peer.default) },
      time: toTime?.date.getTime(),
      origin,
      tokens: flags.dropTokens ? 'drop' : flags.keepTokens ? 'keep' : undefined,
      jobsMemoryBytes: jobsMemoryBytes(context),
      segmentBytes: OPTIONS['segment-bytes'].default,
      signal: context.signal,
      log: logOf(context),
    });
    reportDamage(context, damage);
    const { name } = archive.cluster;
    if (flags.json) {
      const times = { time: isoTime(time), access_time: isoTime(accessTime) };
      return printJson(context, { restored: true, cluster: name, cluster_id: clusterId, jobs, ...times });
    }
    const named = name === OPTIONS['cluster-name'].default ? '' : ` and --cluster-name ${name}`;
    print(context, `restored ${counted(jobs, 'job')} as of ${isoTime(time)} to ${dataDir}`);
    print(
      context,
      `start the node with --id ${id}${named}, check the jobs, then run: gearmesh queues resume --restored`,
    );
  });
}
