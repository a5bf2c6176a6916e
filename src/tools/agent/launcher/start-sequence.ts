/** The programs through which a command starts. Each replaces itself with the next; only the command of a single job is a child of the last. */

import { type Account, asUser } from './accounts.js';
import type { CommandEntry, Limits } from './file-format.js';
import { scriptFileOf } from './interpreters.js';
import { messageOf } from './log.js';
import type { FunctionPlan } from './messages.js';
import { IGNORE_REAL_TIME_SIGNALS, observing } from './real-time-signals.js';
import { outputOf, SYSTEM_PATH, tool } from './tools.js';

/** A function or program whose entry has passed all checks. */
export interface Definition<
  Plan = Pick<FunctionPlan, 'name' | 'user' | 'killAfterMs'>,
  Entry = CommandEntry,
> {
  readonly plan: Plan;
  readonly entry: Entry;
  /** Only for a copy of a program. A log is '' if the agent process reads the output. */
  readonly program?: {
    readonly log: string;
    readonly errorLog: string;
    readonly stopSignal: NodeJS.Signals;
    readonly stopsGroup: boolean;
  };
  /** Only for a command that runs one job: the exit codes with which the job succeeds. */
  readonly successCodes?: readonly number[];
  /** Number of the user at the time of the checks. */
  readonly uid: number;
  /** Numbers of `groups`. */
  readonly groups: readonly number[];
  /** Variables of `environment-file` and `environment`. */
  readonly environment: Readonly<Record<string, string>>;
  /** True if root wrote the entry. Only then are limits set with the rights of root, which can also raise them. */
  readonly isByRoot: boolean;
  /** The limits that no cgroup enforces. */
  readonly processLimits: Limits;
}

/** Bytes that the start script writes: before it reads the environment, and before it runs the command. */
export const WAITING = '\u0001';
export const STARTING = '\u0002';

/**
 * Arguments: umask, directory ('' for the home), script file, log, error log ('' for none), standard input ('' for the pipe),
 * program. An interpreter without its script exits with an ordinary code, which would fail one job after another.
 */
const ENTER = `
umask "$1"
if [ -z "$2" ]; then cd "$HOME" 2>/dev/null
elif ! cd "$2" 2>/dev/null; then printf 'cannot enter the directory %s' "$2" >&2; exit 1
fi
unset OLDPWD
if [ -n "$3" ] && [ ! -r "$3" ]; then printf 'cannot read the script %s' "$3" >&2; exit 1; fi
for gearmesh_log in "$4" "$5"; do
  if [ -z "$gearmesh_log" ] || { [ -w "$gearmesh_log" ] && [ ! -d "$gearmesh_log" ]; }; then continue; fi
  if [ ! -e "$gearmesh_log" ] && [ -w "\${gearmesh_log%/*}/." ]; then continue; fi
  printf 'cannot write the log %s' "$gearmesh_log" >&2; exit 1
done
gearmesh_log=$4 gearmesh_errors=$5 gearmesh_input=$6
shift 6
if [ ! -f "$1" ] || [ ! -x "$1" ]; then printf 'cannot execute %s' "$1" >&2; exit 1; fi`;

/**
 * Runs as the user, and evaluates no text of the job or the file. Descriptor 2 is a socket to the launcher until the command
 * starts; descriptor 4 then takes its place. If the launcher ends before the last line of the environment, nothing is started.
 */
const START = `
printf '\\001' >&2
gearmesh_entry=PATH
while :; do
  IFS= read -r gearmesh_line || exit 1
  case $gearmesh_line in
    +*) gearmesh_entry="$gearmesh_entry
\${gearmesh_line#+}" ;;
    .) export "$gearmesh_entry"; break ;;
    *) export "$gearmesh_entry"; gearmesh_entry=$gearmesh_line ;;
  esac
done <&2
${ENTER}
if [ -n "$gearmesh_log" ]; then exec >>"$gearmesh_log"; fi
if [ -n "$gearmesh_errors" ]; then exec 4>>"$gearmesh_errors"; fi
if [ -n "$gearmesh_input" ]; then exec <"$gearmesh_input"; fi
printf '\\002' >&2`;
const START_COPY = `${IGNORE_REAL_TIME_SIGNALS}${START}\nexec "$@" 2>&4 4>&-`;

/** Checks what `START` checks, and also the interpreter of a script. The last argument is the PATH of the command. */
const PROBE = `${ENTER}
[ "$(head -c 2 "$1" 2>/dev/null)" = '#!' ] || exit 0
IFS= read -r line <"$1"
PATH=$2
set -f
set -- \${line#??}
case $1:$2 in
  */env:-*|:) exit 0 ;;
  */env:?*) shift; command -v "$1" >/dev/null && exit 0 ;;
  *) [ -x "$1" ] && exit 0 ;;
esac
printf 'cannot execute the interpreter "%s" of the program' "$1" >&2
exit 1`;

/** Encodes variables for `START`. A line that begins with "+" continues a value. */
export function environmentText(variables: Readonly<Record<string, string>>): string {
  const lines = Object.entries(variables).map(([name, value]) =>
    `${name}=${value}`.replaceAll('\0', '').replaceAll('\n', '\n+'),
  );
  return `${lines.join('\n')}\n.\n`;
}

export function startLine(definition: Definition, account: Account, command: readonly string[]): string[] {
  // A child does not inherit the signal for the end of the parent.
  const script =
    definition.successCodes === undefined
      ? START_COPY
      : START + observing(`exec ${tool('setpriv')} --pdeathsig=KILL -- "$@"`);
  return [...scriptLine(definition, account, script), ...command];
}

/** Returns why the user cannot start the program; null if no obstacle is found. The program does not run. */
export async function startProblem(definition: Definition, account: Account): Promise<string | null> {
  const { entry, environment, processLimits } = definition;
  // The probe needs more processes than the command may have.
  const probed = { ...definition, processLimits: { ...processLimits, processes: undefined } };
  try {
    await outputOf([...scriptLine(probed, account, PROBE), entry.run[0]!, environment.PATH ?? SYSTEM_PATH]);
    return null;
  } catch (error) {
    const message = messageOf(error);
    const advice = message.includes('\r') ? ': save the program with Unix line ends' : '';
    return `as ${account.name}: ${message.replace('\r', '\\r')}${advice}`;
  }
}

function scriptLine(definition: Definition, account: Account, script: string): string[] {
  const { entry, groups, isByRoot, processLimits, program } = definition;
  const limit = limitWords(processLimits);
  const drop = asUser({ ...account, groups: [...account.groups, ...groups] }, entry['new-privileges']);
  const before = isByRoot ? [...limit, ...drop] : [...drop, ...limit];
  const args = [entry.umask ?? '022', entry.directory ?? '', scriptFileOf(entry.run)];
  // Under supervisord, standard input stays open. Some programs exit at its end.
  const hasInput = entry.emulate === undefined ? program === undefined : entry.emulate === 'supervisord';
  const streams = [program?.log ?? '', program?.errorLog ?? '', hasInput ? '' : '/dev/null'];
  return [...before, '/bin/sh', '-c', script, 'gearmesh-agent', ...args, ...streams];
}

function limitWords(limits: Limits): string[] {
  const resources = Object.entries({
    nofile: limits['open-files'],
    fsize: limits['file-size'],
    // A limit of the address space would stop runtimes that only reserve memory, such as Java and Node.js.
    data: limits.memory,
    nproc: limits.processes,
  }).flatMap(([name, value]) => (value === undefined ? [] : `--${name}=${value}`));
  return [
    ...(limits.nice === undefined ? [] : [tool('nice'), '-n', String(limits.nice)]),
    ...(limits.io === undefined
      ? []
      : [tool('ionice'), ...(limits.io === 'idle' ? ['-c3'] : ['-c2', '-n7'])]),
    ...(resources.length === 0 ? [] : [tool('prlimit'), ...resources, '--']),
  ];
}
