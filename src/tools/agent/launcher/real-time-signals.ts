/** Node.js reports an end by a real-time signal of Linux as exit code 0, which would turn a partial output into a result. */
import { constants } from 'node:os';

/** A command of `sh`, for processes whose exit code completes no job. The C library does not let a program ignore 32 and 33. */
export const IGNORE_REAL_TIME_SIGNALS = `trap '' ${Array.from({ length: 31 }, (_, index) => 34 + index).join(' ')}`;

/** A shell reports an end by a signal as this number plus that of the signal. */
const SIGNAL_BASE = 128;
/** The status for the first real-time signal. The observer swaps it with 0, so its own end by such a signal is no success either. */
const SWAPPED = SIGNAL_BASE + 32;

/**
 * Returns the end of a script of `sh` that runs `commands` in a child, and exits with a code for `observedExit`. The script outlasts the
 * usual signals to its process group, and prints nothing. Its descriptor 4 must be the standard error for the child.
 */
export function observing(commands: string): string {
  return `
exec 2>/dev/null
trap 'gearmesh_signalled=1' HUP INT QUIT TERM USR1 USR2
[ -z "$gearmesh_signalled" ] || exit ${SIGNAL_BASE + constants.signals.SIGTERM}
(exec 2>&4 4>&-; ${commands})
case $? in 0) exit ${SWAPPED} ;; ${SWAPPED}) exit 0 ;; *) exit $? ;; esac`;
}

export interface Exit {
  /** Null if a signal is known to have ended the process. */
  readonly code: number | null;
  readonly signal: string | null;
}

/** Converts the exit of an `observing` script to that of its child. As in a shell, the code 137 and SIGKILL are the same. */
export function observedExit({ code, signal }: Exit): Exit {
  if (code === null) return { code, signal };
  if (code === 0 || code === SWAPPED) return { code: SWAPPED - code, signal: null };
  const named = Object.entries(constants.signals).find(([, number]) => number === code - SIGNAL_BASE);
  return { code, signal: named?.[0] ?? null };
}
