import { readdirSync, readFileSync } from 'node:fs';
import { cpuOf } from './gauge.js';
import type { Figures } from './limits.js';
import { digits } from './report.js';

/** Counters that are reported for one job, with their texts. */
const PER_JOB = {
  leaderUs: "µs of the leader's main thread",
  syncs: 'syncs',
  reads: 'reads',
  writes: 'writes',
  switches: 'context switches',
  frames: 'peer frames',
  heapBytes: 'bytes allocated',
  fileBytesRead: 'bytes read from files',
  pageLoads: 'pages loaded',
} as const;

/** Totals of all servers so far, except `leaderUs`, `entries` and `fileBytesWritten`, which are those of one node. Absent: not known. */
export type Counters = Partial<
  Record<keyof typeof PER_JOB | 'serversUs' | 'entries' | 'fileBytesWritten' | 'snapshots', number>
>;

/** The counters that Linux keeps for all processes. */
export function kernelCounters(pids: readonly number[]): Counters {
  const io = pids.map((pid) => `/proc/${pid}/io`);
  const threads = pids.flatMap((pid) =>
    readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}/status`),
  );
  return {
    serversUs: cpuOf(pids),
    reads: sumIn(io, /^syscr: (\d+)/gm),
    writes: sumIn(io, /^syscw: (\d+)/gm),
    switches: sumIn(threads, /ctxt_switches:\s+(\d+)/g),
  };
}

export function mainThreadUs(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8'), 10) / 1_000;
}

function sumIn(files: readonly string[], pattern: RegExp): number {
  let sum = 0;
  for (const file of files) {
    try {
      for (const match of readFileSync(file, 'utf8').matchAll(pattern)) sum += Number(match[1]);
    } catch (error) {
      // A thread may have ended.
      if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) throw error;
    }
  }
  return sum;
}

/** Relates the growth of the counters to the jobs of a load. The text has all figures except `serversUs`. */
export function perJob(
  before: Counters,
  after: Counters,
  jobs: number,
  payloadBytes: number,
): { readonly figures: Figures; readonly text: string } {
  const grown = (name: keyof Counters): number => (after[name] ?? Number.NaN) - (before[name] ?? 0);
  const figures: Record<string, number> = { serversUs: grown('serversUs') / jobs };
  const shown = (name: string, value: number, text: string): string[] => {
    if (!Number.isFinite(value)) return [];
    figures[name] = value;
    return [`${value < 100 ? Number(value.toPrecision(3)) : digits(value)} ${text}`];
  };
  const each = Object.entries(PER_JOB).flatMap(([name, text]) =>
    shown(name, grown(name as keyof Counters) / jobs, text),
  );
  const parts = [
    `per job: ${each.join(', ')}`,
    ...shown('jobsPerEntry', jobs / grown('entries'), 'jobs per log entry'),
    ...shown(
      'writtenPerByte',
      grown('fileBytesWritten') / jobs / payloadBytes,
      'bytes written per payload byte and node',
    ),
    ...shown('snapshots', grown('snapshots'), 'snapshots'),
  ];
  return { figures, text: parts.join('; ') };
}
