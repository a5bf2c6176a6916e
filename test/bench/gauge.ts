import { closeSync, fdatasyncSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Returns the nearest-rank percentile of ascending numbers; NaN for an empty list. */
export function percentile(sorted: readonly number[], p: number): number {
  return (
    sorted[Math.min(sorted.length - 1, Math.max(0, Math.ceil((p / 100) * sorted.length) - 1))] ?? Number.NaN
  );
}

export function sorted(values: readonly number[]): number[] {
  return [...values].sort((a, b) => a - b);
}

/** Returns the median; NaN for an empty list. */
export function median(values: readonly number[]): number {
  const all = sorted(values);
  return (all[(all.length - 1) >> 1]! + all[all.length >> 1]!) / 2;
}

/** Measures the current speed of the machine: the duration of a fixed calculation, in milliseconds. */
export function spin(): number {
  const began = performance.now();
  let x = 1;
  for (let i = 0; i < 40_000_000; i++) x = (Math.imul(x, 1_103_515_245) + 12_345) | 0;
  // The result depends on `x`, so that the compiler cannot remove the loop.
  return performance.now() - began + (x === 0 ? 1e-9 : 0);
}

/**
 * Measures fdatasync of 4 KiB, in milliseconds, on a preallocated file on the same disk as the nodes' data. Makes `count` calls
 * with a pause of `paceMs` between them. Callers pass the pause between their jobs, because the latency of a disk depends on how
 * busy it is.
 */
export async function fdatasync(count: number, paceMs: number): Promise<{ p50: number; p99: number }> {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-gauge-'));
  const file = openSync(join(directory, 'file'), 'w+');
  try {
    const zeros = Buffer.alloc(1024 * 1024);
    for (let i = 0; i < 8; i++) writeSync(file, zeros, 0, zeros.length, i * zeros.length);
    fdatasyncSync(file);
    const page = Buffer.alloc(4096, 1);
    const times: number[] = [];
    for (let i = 0; i < count; i++) {
      writeSync(file, page, 0, page.length, (i % 2048) * 4096);
      const began = performance.now();
      fdatasyncSync(file);
      times.push(performance.now() - began);
      if (paceMs > 0) await new Promise((resolve) => setTimeout(resolve, paceMs));
    }
    const ascending = sorted(times);
    return { p50: percentile(ascending, 50), p99: percentile(ascending, 99) };
  } finally {
    closeSync(file);
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * Returns the user and system CPU time of a process so far, in microseconds. Fields 14 and 15 of /proc/PID/stat hold these times
 * in ticks of 10 ms.
 */
export function cpuUs(pid: number): number {
  return ticksUs(pid, 2);
}

/** As `cpuUs`, with the descendants of the main thread. Fields 16 and 17 hold the times of those that have ended. */
export function treeCpuUs(pid: number): number {
  for (;;) {
    const children = childrenOf(pid);
    try {
      return children.reduce((sum, child) => sum + treeCpuUs(child), ticksUs(pid, 4));
    } catch {
      // A child has just ended, so its time has moved to this process.
    }
  }
}

/** Returns the processes that the main thread of a process has started. */
export function childrenOf(pid: number): number[] {
  return (readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []).map(Number);
}

/** Returns the sum of `count` fields of /proc/PID/stat from field 14 on, in microseconds. */
function ticksUs(pid: number, count: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields.slice(11, 11 + count).reduce((sum, ticks) => sum + Number(ticks), 0) * 10_000;
}

/** CPU time of several processes in total, in microseconds. */
export function cpuOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + cpuUs(pid), 0);
}

/**
 * Processes are quiet if they used less than this share of a core in each of `QUIET_WINDOWS` consecutive periods of `QUIET_MS`.
 */
const QUIET_SHARE = 0.15;
const QUIET_WINDOWS = 3;
const QUIET_MS = 250;
const QUIET_TIMEOUT_MS = 30_000;

/**
 * Resolves when these processes are nearly idle, so that delayed work of one load (snapshots, removal of ended jobs) does
 * not count for the next one. Gives up after `timeoutMs`.
 */
export async function quiet(pids: readonly number[], timeoutMs = QUIET_TIMEOUT_MS): Promise<void> {
  const until = performance.now() + timeoutMs;
  for (let windows = 0; windows < QUIET_WINDOWS && performance.now() < until; ) {
    const [cpu, began] = [cpuOf(pids), performance.now()];
    await new Promise((resolve) => setTimeout(resolve, QUIET_MS));
    const part = (cpuOf(pids) - cpu) / 1_000 / (performance.now() - began);
    windows = part < QUIET_SHARE ? windows + 1 : 0;
  }
}

/** Resident memory of a process, in bytes. */
export function residentBytes(pid: number): number {
  return statusBytes(pid, 'VmRSS');
}

/** Peak resident memory of a process, in bytes. */
export function peakBytes(pid: number): number {
  return statusBytes(pid, 'VmHWM');
}

function statusBytes(pid: number, name: string): number {
  const line = new RegExp(`${name}:\\s+(\\d+) kB`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return Number(line?.[1] ?? 0) * 1024;
}
