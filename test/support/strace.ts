import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

export const NO_STRACE = 'strace is not installed';

/** Returns the reason why nodes cannot be traced, null if they can. */
export function whyNoStrace(): string | null {
  const probe = spawnSync('strace', ['-f', '-e', 'trace=fdatasync', 'true'], { encoding: 'utf8' });
  if (probe.error !== undefined) return NO_STRACE;
  if (probe.status !== 0) return `tracing is not permitted: ${probe.stderr.trim().split('\n').at(-1)}`;
  return null;
}

/** Returns the command prefix that traces the writes and syncs of a program to a file. The program keeps its pid. */
export function straceTo(file: string): string[] {
  const calls = 'trace=fdatasync,fsync,write,writev,pwrite64,pwritev,pwritev2';
  return ['strace', '-D', '-f', '-ttt', '-T', '-y', '-qq', '-s', '65536', '-e', calls, '-o', file];
}

/** A write to a file below `wal`, or its sync. Times are wall-clock milliseconds. */
export interface Traced {
  readonly kind: 'write' | 'sync';
  readonly file: string;
  readonly begunMs: number;
  /** Time at which the call returned. */
  readonly doneMs: number;
  /** Content of a write, as printed by strace. */
  readonly shown: string;
}

const LINE = /^(\d+) +(\d+\.\d+) (.*)$/;
const CALL = /^(fdatasync|fsync|write|writev|pwrite64|pwritev|pwritev2)\(\d+<([^>]*)>/;
const RESUMED = /^<\.\.\. (\w+) resumed>/;
/** End of the line of a successful call: its result, and its duration in seconds. */
const SUCCEEDED = /\) += \d+ <(\d+\.\d+)>$/;

/** Returns the successful calls on log segments, ordered by the time of their return. */
export function readTrace(file: string): Traced[] {
  const begun = new Map<string, Omit<Traced, 'doneMs'>>();
  const done: Traced[] = [];
  for (const line of readFileSync(file, 'latin1').split('\n')) {
    const parts = LINE.exec(line);
    if (parts === null) continue;
    const [, thread, seconds, text] = parts as unknown as [string, string, string, string];
    const nowMs = Number(seconds) * 1_000;
    const call = CALL.exec(text);
    const success = SUCCEEDED.exec(text);
    if (call !== null) {
      const kind = call[1]!.endsWith('sync') ? 'sync' : 'write';
      const one = { kind, file: call[2]!, begunMs: nowMs, shown: kind === 'write' ? text : '' } as const;
      if (text.endsWith('<unfinished ...>')) begun.set(thread, one);
      else if (success !== null) done.push({ ...one, doneMs: nowMs + Number(success[1]) * 1_000 });
    } else if (RESUMED.test(text)) {
      const one = begun.get(thread);
      begun.delete(thread);
      if (one !== undefined && success !== null) done.push({ ...one, doneMs: nowMs });
    }
  }
  return done.filter((one) => one.file.includes('/wal/'));
}
