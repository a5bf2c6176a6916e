import { isoTime } from '../../shared/base/time/date-time.js';
import type { Archive } from './archive.js';
import { drain } from './blobs.js';
import { type Base, type Catalog, windowsOf } from './catalog.js';
import { BackupError, Damage, orDamage } from './errors.js';
import { LOG, LOG_BLOBS } from './names.js';
import { Replay, type ReplayOptions } from './replay.js';
import { windowText } from './windows.js';

const SEE_LIST = '"gearmesh backup list" shows the values that --to-time can restore';

/** Returns the latest wall ms of which the store has a file, whether or not it can be restored. */
export function endOf({ bases, losses }: Catalog): number {
  return [...bases, ...losses].reduce((end, { until }) => Math.max(end, until), 0);
}

/**
 * Runs `use` with the state at `time` (wall ms; undefined: the end of the store). If the newest base before that time is damaged,
 * or `use` finds damage, the next older base is tried.
 */
export async function withStateAt<T>(
  archive: Archive,
  catalog: Catalog,
  time: number | undefined,
  options: ReplayOptions & { readonly log: (line: string) => void },
  use: (replay: Replay) => Promise<T>,
): Promise<T> {
  const wall = time ?? endOf(catalog);
  let isLogBroken = false;
  /** Returns null if the replay had to pass the time to find the state hash that proves its history. */
  const attempt = (base: Base, isProven: boolean) =>
    Replay.of(archive, catalog, base, options, async (replay) => {
      const { chain } = replay;
      await drain(replay.entries(time));
      if (isProven) chain.confirm();
      if (chain.doubt !== null) {
        for await (const _ of replay.entries()) if (chain.doubt === null) return null;
        throw chain.end;
      }
      if (chain.until >= wall) return { value: await use(replay) };
      isLogBroken = chain.index > base.index;
      throw new Damage(LOG, chain.end.message, chain.end.hint || before(chain.until));
    });
  let first: Damage | undefined;
  for (const base of basesAt(catalog, wall)) {
    const found = (await orDamage(attempt(base, false))) ?? (await orDamage(attempt(base, true)))!;
    if (!(found instanceof Damage)) {
      if (first !== undefined) options.log(`warning: ${first.message}, so an older base was used`);
      return found.value;
    }
    first ??= found;
    // Each older base needs the same file.
    if (isLogBroken || found.part.startsWith(LOG_BLOBS)) break;
  }
  const { part, message, hint } = first!;
  throw new Damage(part, message, hint || SEE_LIST);
}

/** Returns the bases whose files may reach `wall`, newest first. Throws BackupError if there is none. */
export function basesAt(catalog: Catalog, wall: number): Base[] {
  const bases = catalog.bases.filter(({ time, until }) => time <= wall && wall <= until);
  if (bases.length === 0) throw noState(catalog, wall);
  return bases.reverse();
}

const before = (until: number): string =>
  `to restore the state before the damage, add --to-time ${isoTime(until)}`;

function noState({ bases, losses }: Catalog, wall: number): BackupError {
  const error = losses.find(({ from, until }) => from <= wall && wall <= until)?.error;
  if (error !== undefined) {
    // The log lacks its base if the manifest before it is damaged.
    const manifest = losses.findLast((loss) => loss.error.part !== LOG && loss.from <= wall)?.error ?? error;
    return new Damage(error.part, [...new Set([manifest.message, error.message])].join(', and '), SEE_LIST);
  }
  const windows = windowsOf(bases);
  const nearest = [windows.findLast(({ until }) => until < wall), windows.find(({ from }) => from > wall)];
  const texts = nearest.flatMap((window) => (window ? [windowText(window)] : []));
  return new BackupError(
    'NOT_FOUND',
    `the store has no state of ${new Date(wall).toISOString()}`,
    texts.length === 0 ? SEE_LIST : `the nearest values for --to-time: ${texts.join(', and ')}`,
  );
}
