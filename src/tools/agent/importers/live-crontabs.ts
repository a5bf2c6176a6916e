/** Finds the crontabs that the cron of this host reads. A schedule for one of their lines would run it a second time. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { IS_ROOT } from '../launcher/accounts.js';
import { ifPossible } from '../launcher/tools.js';
import { type CronLine, readCrontab } from './crontab.js';
import { Findings } from './types.js';

const SPOOLS = ['/var/spool/cron', '/var/spool/cron/crontabs', '/var/spool/cron/tabs', '/etc/crontabs'];
/** cron ignores other names in /etc/cron.d, such as backups of editors and of dpkg. */
export const ACTIVE_NAME = /^[\w-]+$/;

/** Returns the role that a path has for cron; undefined if cron does not read it. */
export function kindOf(path: string): 'drop-in' | 'system' | 'spool' | undefined {
  const folder = dirname(resolve(path));
  if (basename(folder) === 'cron.d') return 'drop-in';
  if (resolve(path).endsWith('/etc/crontab')) return 'system';
  return SPOOLS.includes(folder) ? 'spool' : undefined;
}

/** Returns a line of the host's crontabs that equals one of `lines`. This finds the origin of a copy or of standard input. */
export function liveTwinOf(lines: readonly CronLine[]): CronLine | undefined {
  const keyOf = ({ times, user, command, input }: CronLine): string =>
    JSON.stringify([times, user, command, input]);
  const keys = new Set(lines.map(keyOf));
  return liveLines().find((line) => keys.has(keyOf(line)));
}

function liveLines(): CronLine[] {
  const filesIn = (folder: string): string[] =>
    (ifPossible(() => readdirSync(folder)) ?? []).map((name) => join(folder, name));
  const read = (file: string, user?: string, text = () => readFileSync(file, 'utf8')): CronLine[] =>
    readCrontab(file, ifPossible(text) ?? '', user, new Findings());
  const system = [
    '/etc/crontab',
    ...filesIn('/etc/cron.d').filter((file) => ACTIVE_NAME.test(basename(file))),
  ];
  // Only root may read the spool.
  const own = (): CronLine[] =>
    read('crontab -l', userInfo().username, () =>
      execFileSync('crontab', ['-l'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }),
    );
  return [
    ...system.flatMap((file) => read(file)),
    ...(IS_ROOT
      ? SPOOLS.flatMap(filesIn).flatMap((file) => read(file, basename(file)))
      : (ifPossible(own) ?? [])),
  ];
}
