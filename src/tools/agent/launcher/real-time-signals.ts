/**
 * A command of `sh` on Linux. Node.js reports an end by a real-time signal as exit code 0, which would turn a partial output into a
 * result. Commands therefore ignore these signals, unless they install a handler. The C library does not let a program ignore 32
 * and 33.
 */
export const IGNORE_REAL_TIME_SIGNALS = `trap '' ${Array.from({ length: 31 }, (_, index) => 34 + index).join(' ')}`;
