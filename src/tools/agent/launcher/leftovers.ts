/** Finds and kills the processes of runs without a cgroup. A process is never chosen by its name or its user alone. */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { doubledMs } from '../../../shared/common/doubling.js';
import { IS_ROOT } from './accounts.js';
import { log } from './log.js';
import { ifPossible } from './tools.js';

export const MARKER_VARIABLE = 'GEARMESH_RUN';

/** What identifies the processes of one or more runs. Their descendants belong to the runs too. */
export interface Traces {
  /** Values of `GEARMESH_RUN`. Each contains random digits. */
  readonly markers: readonly string[];
  /** Users whose processes may have a marker. */
  readonly uids: readonly number[];
  /** Sessions of the commands. The kernel does not reuse such a number while the session has a process. */
  readonly sessions: readonly number[];
  /** For a run that began a moment ago: its first process. Only later process ids are examined. */
  readonly after?: number;
  /** True for the session of another run, whose processes need no examination. */
  readonly isForeign?: (session: number) => boolean;
}

interface Search {
  readonly pids: Set<number>;
  /** True if a process was inside `execve`, where its environment cannot be read. */
  readonly isUnsure: boolean;
}

/** Largest range of process ids that is examined one by one, instead of listing all processes. */
const RANGE_MAX = 256;
/** Number of times that a search continues with the processes that were created meanwhile. */
const CATCH_UPS = 4;
const UNSURE_ROUNDS_MAX = 8;
const PAUSE_MS_MAX = 500;
/** After this number of rounds, about 5 s, the delay is logged. */
const SLOW_ROUNDS = 18;
/** Positions in /proc/PID/stat, counted from the field after the name. */
export const STAT = { state: 0, parent: 1, session: 3, threads: 17, size: 20, environmentEnd: 48 } as const;

/** Repeats `kill` until it finds no process. There is no time limit: a job must not end while one of its processes can write. */
export async function untilGone(kill: (round: number) => boolean): Promise<void> {
  for (let round = 0; kill(round); round++) {
    if (round === SLOW_ROUNDS)
      log('warning: killed processes have not ended yet; they may be waiting for a disk');
    await sleep(doubledMs(1, round, PAUSE_MS_MAX));
  }
}

/** Adds the names of processes to a map by process id. */
export function addNames(names: Map<number, string>, pids: Iterable<number>): void {
  for (const pid of pids) {
    const name = names.get(pid) ?? ifPossible(() => readFileSync(`/proc/${pid}/comm`, 'utf8').trim());
    if (name !== undefined) names.set(pid, name);
  }
}

/** Adds the processes that it finds to `names`. */
export function killLeftovers(traces: Traces, names = new Map<number, string>()): Promise<void> {
  return untilGone((round) => {
    const { pids, isUnsure } = search(traces);
    addNames(names, pids);
    const killed = [...pids].filter((pid) => ifPossible(() => process.kill(pid, 'SIGKILL')));
    return killed.length > 0 || (isUnsure && round < UNSURE_ROUNDS_MAX);
  });
}

/** Returns the processes of the runs. */
export async function findLeftovers(traces: Traces): Promise<number[]> {
  for (let round = 0; ; round++) {
    const { pids, isUnsure } = search(traces);
    if (pids.size > 0 || !isUnsure || round === UNSURE_ROUNDS_MAX) return [...pids];
    await sleep(doubledMs(1, round));
  }
}

/** Returns undefined for a process that has ended. */
export function sessionOf(pid: number): number | undefined {
  const fields = statFields(pid);
  return fields === undefined || hasEnded(fields) ? undefined : Number(fields[STAT.session]);
}

function hasEnded(fields: readonly string[]): boolean {
  return /[ZX]/.test(fields[STAT.state]!) && Number(fields[STAT.threads]) <= 1;
}

function search(traces: Traces): Search {
  const pids = new Set<number>();
  const parents = new Map<number, number>();
  let isUnsure = false;
  for (const pid of candidates(traces.after)) {
    const owner = ifPossible(() => statSync(`/proc/${pid}`, { throwIfNoEntry: false }));
    const fields = owner && statFields(pid);
    if (owner === undefined || fields === undefined || pid === process.pid) continue;
    if (hasEnded(fields)) continue;
    const session = Number(fields[STAT.session]);
    if (traces.isForeign?.(session)) continue;
    parents.set(pid, Number(fields[STAT.parent]));
    if (traces.sessions.includes(session)) pids.add(pid);
    else if (traces.uids.includes(owner.uid) && fields[STAT.size] !== '0') {
      const variables = readOfProcess(owner, () =>
        ifPossible(() => readFileSync(`/proc/${pid}/environ`, 'latin1')),
      );
      if (traces.markers.some((marker) => variables?.includes(`${MARKER_VARIABLE}=${marker}\0`)))
        pids.add(pid);
      else if (variables === '') isUnsure ||= hasNewImage(pid, fields);
    }
  }
  // The iteration also visits the entries that it adds.
  for (const pid of pids) for (const [child, parent] of parents) if (parent === pid) pids.add(child);
  return { pids, isUnsure };
}

/** Distinguishes a process inside `execve` from one whose environment is really empty. */
function hasNewImage(pid: number, before: readonly string[]): boolean {
  const now = statFields(pid);
  if (now === undefined) return false;
  return (
    now[STAT.state] !== 'S' ||
    now[STAT.size] !== before[STAT.size] ||
    now[STAT.environmentEnd] !== before[STAT.environmentEnd]
  );
}

/** Also yields processes that are created during the search, because their parents may have ended before they were examined. */
function* candidates(after: number | undefined): Generator<number> {
  let from = after;
  for (let round = 0; round <= CATCH_UPS; round++) {
    const last = ifPossible(() => Number(readFileSync('/proc/sys/kernel/ns_last_pid', 'latin1')));
    if (last === from && (round > 0 || last !== undefined)) return;
    if (from !== undefined && last !== undefined && last > from && last - from <= RANGE_MAX) {
      for (let pid = from + 1; pid <= last; pid++) yield pid;
    } else yield* readdirSync('/proc').map(Number).filter(Number.isInteger);
    from = last;
  }
}

export function statFields(pid: number): string[] | undefined {
  const text = ifPossible(() => readFileSync(`/proc/${pid}/stat`, 'latin1'));
  return text?.slice(text.lastIndexOf(')') + 2).split(' ');
}

/** In most containers, root may read the environment and descriptors of a process only with the effective ids of that process. */
export function readOfProcess<T>(
  { uid, gid }: { uid: number; gid: number },
  read: () => T | undefined,
): T | undefined {
  const value = read();
  if (value !== undefined || !IS_ROOT || uid === 0) return value;
  // The ids apply to all threads. That is safe because the launcher uses files only synchronously.
  try {
    process.setegid!(gid);
    process.seteuid!(uid);
    return read();
  } finally {
    process.seteuid!(0);
    process.setegid!(process.getgid!());
  }
}
