/** Converts the lines of a crontab into entries of the agent's file, and into schedules. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import type { Zone } from '../../../shared/base/time/zone.js';
import { ICU_ZONE_DATA, sampleZone } from '../../../shared/base/time/zone-data.js';
import { decodeText } from '../../../shared/common/decode-text.js';
import type { DeclaredSchedule } from '../../../shared/model/schedules/schedule-types.js';
import { variablesIn } from '../launcher/environment-file.js';
import { ifPossible } from '../launcher/tools.js';
import { sharesGap, shortestInterval } from './cron-times.js';
import type { CronLine } from './crontab.js';
import { asFunctionText, asProgramText, mapValues } from './literal-text.js';
import { type Entry, type Findings, Rejection } from './types.js';

export interface CronEntry extends Entry {
  /** Absent for `@reboot`. */
  readonly schedule?: DeclaredSchedule;
}

export interface CronOptions {
  /** Name of the set of schedules, and the start of the name of each entry. */
  readonly set: string;
  readonly timeZone: string;
  readonly overlap: 'allow' | 'skip' | 'replace';
  readonly isPaused: boolean;
  readonly nowWall: number;
}

const HOST_VARIABLES = '/etc/environment';
const HOST_LOCALE = '/etc/default/locale';
/** cron also makes up for a delay of up to five minutes. */
const CATCH_UP_MS = 5 * 60_000;
const KEEP_MS = 7 * 86_400_000;
const OVERLAPPING_MAX = 10;
/** Words that say little about the purpose of a command line. */
const PLAIN_WORDS =
  /^(cd|test|export|if|then|else|fi|exec|command|env|nice|ionice|flock|timeout|nohup|sudo|chronic|sleep|null|(ba)?sh|(php|python|perl|ruby|node)[\d.]*)$/;
const DIFFERENCES: readonly (readonly [pattern: RegExp, text: string])[] = [
  [
    /(?<![&>|<\\])&(?![&>]|\s*$)(\s|\))|\b(setsid|screen|tmux|start-stop-daemon)\s/,
    'the run lasts until its background processes have ended, and a stop of the agent ends them',
  ],
  [
    /\bflock +(-\w+ +)*(-[a-z]*n|--nonblock|--nb)|\b(p?grep|pidof|mountpoint) [^|;]*$/,
    'cron ignores the exit code of a held lock or of a search without a match, but here it fails the job: add "|| true" to avoid that',
  ],
  [
    /^(\[|test |command -v )[^|;]*&&(?!.*\|\|)/,
    'if the test at its start is false, the job counts as failed: write "if …; then …; fi" to avoid that',
  ],
];

export function cronEntries(
  lines: readonly CronLine[],
  options: CronOptions,
  findings: Findings,
): CronEntry[] {
  const names = new Set<string>();
  const zones = new Map<string, Zone | null>();
  const host = hostVariables(findings);
  return lines.flatMap((line) => {
    const { place, times, command, user, variables } = line;
    const note = (text: string): void => findings.note(place, text);
    const first = nameOf(line);
    let name = first;
    for (let count = 2; names.has(name); count++) name = `${first}-${count}`;
    names.add(name);
    const entry = { name: `${options.set}/${name}`, place };
    const values = {
      as: user,
      // cron has no private TMPDIR, and programs keep their locks in the shared one.
      environment: { SHELL: '/bin/sh', TMPDIR: '/tmp', ...host.variables, ...variables },
      'environment-file': host.file,
      'new-privileges': true,
      emulate: 'cron',
    };
    const converted = findings.attempt(place, (): CronEntry => {
      const run = runOf(line);
      for (const [pattern, text] of DIFFERENCES) if (pattern.test(command)) note(text);
      if (times === '@reboot') {
        note('@reboot: the command runs at each start of the agent, and at the reload that adds it');
        return {
          ...entry,
          section: 'programs',
          values: {
            run: run.map(asProgramText),
            ...values,
            environment: mapValues(values.environment, asProgramText),
            autostart: options.isPaused ? false : undefined,
            restart: 'never',
            'ready-after': 0,
          },
        };
      }
      const timeZone = variables.CRON_TZ || options.timeZone;
      if (!zones.has(timeZone)) zones.set(timeZone, sampleZone(ICU_ZONE_DATA, timeZone, options.nowWall));
      const zone = zones.get(timeZone);
      if (!zone)
        throw new Rejection(`CRON_TZ: expected an IANA name such as Europe/Berlin, not "${timeZone}"`);
      if (sharesGap(times, zone, options.nowWall))
        note(
          'when the clocks go forward, the skipped times of this line share one job. cron runs each of them',
        );
      return {
        ...entry,
        section: 'functions',
        values: {
          run: run.map(asFunctionText),
          ...values,
          'content-type': 'text/plain',
          ...(options.overlap === 'allow' && {
            'at-once': OVERLAPPING_MAX,
            // After an outage of the host, the jobs of all its missed times would start together.
            'start-within': `${shortestInterval(times)}m`,
          }),
        },
        schedule: {
          name,
          function: entry.name,
          cron: times,
          timeZone,
          paused: options.isPaused,
          overlap: options.overlap,
          catchUpWindowMs: CATCH_UP_MS,
          retry: { maxAttempts: 1 },
          resultRetentionMs: KEEP_MS,
        },
      };
    });
    return converted ?? [];
  });
}

function runOf({ command, input, variables }: CronLine): string[] {
  const shell = variables.SHELL ?? '/bin/sh';
  if (!shell.startsWith('/')) throw new Rejection(`SHELL: expected an absolute path, not "${shell}"`);
  const run = [shell, '-c', /(?<![&\\])&\s*$/.test(command) ? `${command} wait` : command];
  // As a payload, the text would leave the host, and every submitter could replace it.
  return input === '' ? run : ['/bin/sh', '-c', 'printf %s "$0" | "$@"', input, ...run];
}

/** A word of a shell, with its quotes and substitutions. */
const WORD = /(?:'[^']*'?|"(?:\\.|[^"\\])*"?|\$\([^)]*\)?|\$\{[^}]*\}?|`[^`]*`?|\\.|[^\s;&|(){}>])+/;
/** A redirection, a command that only prepares another one, or a word, which is the first group. */
const TOKEN = new RegExp(
  String.raw`\d?>+ *\S+|(?:\[|test|cd|command -v)(?: +${WORD.source})+|(${WORD.source})`,
  'gs',
);

/**
 * Returns the name of the program of a command line, or "command". Names are public, so it never comes from the value of a variable
 * or from an argument of that program: both can be passwords.
 */
function programOf(command: string): string {
  for (const [, word] of command.matchAll(TOKEN)) {
    if (word === undefined) continue;
    const name = basename(word.replace(/^(["'])(\/\S*)\1$/, '$2'));
    if (/^(\w+=|-|\d+[smhd]?$|!$)/.test(word) || PLAIN_WORDS.test(name) || name.endsWith('.lock')) continue;
    return /^[A-Za-z_][\w.-]*$/.test(name) && !/[ '"`]/.test(word.slice(1, -1)) ? name : 'command';
  }
  return 'command';
}

/** The name does not depend on the position or the times of the line, so a schedule never starts the command of another line. */
function nameOf({ user, command, input }: CronLine): string {
  const digest = createHash('sha256')
    .update(JSON.stringify([user, command, input]))
    .digest('hex');
  return `${programOf(command)
    .replace(/\.\w+$/, '')
    .slice(0, 40)}-${digest.slice(0, 4)}`;
}

/** Returns what PAM adds to the environment of cron's commands, and the default of `PATH`. */
function hostVariables(findings: Findings): { file: string | undefined; variables: Record<string, string> } {
  const read = (path: string): Record<string, string> => {
    try {
      return variablesIn(decodeText(ifPossible(() => readFileSync(path)) ?? Buffer.of(), path), path);
    } catch (error) {
      findings.reject(
        { file: path, line: 1 },
        `the commands do not get these variables: ${(error as Error).message}`,
      );
      return {};
    }
  };
  const general = read(HOST_VARIABLES);
  return {
    file: Object.keys(general).length > 0 ? HOST_VARIABLES : undefined,
    variables: { ...(general.PATH === undefined && { PATH: '/usr/bin:/bin' }), ...read(HOST_LOCALE) },
  };
}
