import { CliError } from '../cli-error.js';
import { sendTextCommand } from './connection.js';

/** Status of a function in a gearmand. */
export interface FunctionStatus {
  readonly name: string;
  /** Number of jobs, including running ones. */
  readonly total: number;
  readonly running: number;
  readonly workers: number;
}

/** Jobs of a gearmand at the time of the request, with the handles of the jobs that need special treatment. */
export interface JobList {
  readonly count: number;
  /** Jobs with a waiting client. They are not in the persistent queue of the gearmand. */
  readonly foreground: ReadonlySet<string>;
  /** Jobs whose worker was lost. An earlier import may have submitted them to the cluster. */
  readonly lost: ReadonlySet<string>;
  /** Highest handle number; jobs with higher numbers were submitted later. Infinity if the gearmand cannot list its jobs. */
  readonly lastNumber: number;
}

export async function readStatus(address: string): Promise<FunctionStatus[]> {
  return parseStatus(await sendTextCommand(address, 'status', 'list'));
}

/** Parses lines with name, total, running and workers, separated by tabs. Names contain neither tabs nor line breaks. */
export function parseStatus(text: string): FunctionStatus[] {
  return lines(text).map((line) => {
    const [name, total, running, workers] = line.split('\t');
    const numbers = [total, running, workers].map(Number);
    if (name === undefined || numbers.some((n) => !Number.isSafeInteger(n))) {
      throw new CliError('FAILED', `invalid line in the status of gearmand: ${line.slice(0, 100)}`);
    }
    const [totalCount, runningCount, workerCount] = numbers as [number, number, number];
    return { name, total: totalCount, running: runningCount, workers: workerCount };
  });
}

export async function readJobs(address: string): Promise<JobList> {
  return parseJobs(await sendTextCommand(address, 'show jobs', 'list'));
}

/** Parses lines with four columns, separated by tabs: handle, number of lost attempts, cancelled, and background job (1 or 0). */
export function parseJobs(text: string): JobList {
  const foreground = new Set<string>();
  const lost = new Set<string>();
  let lastNumber = 0;
  const all = lines(text);
  for (const line of all) {
    const [handle, retries, , queued] = line.split('\t');
    if (handle === undefined || retries === undefined || queued === undefined) {
      // Versions before 1.1 do not support the command: treat all jobs as background jobs.
      if (line.startsWith('ERR ')) return { count: 0, foreground, lost, lastNumber: Infinity };
      throw new CliError('FAILED', `invalid line in the jobs of gearmand: ${line.slice(0, 100)}`);
    }
    if (queued === '0') foreground.add(handle);
    if (retries !== '0') lost.add(handle);
    lastNumber = Math.max(lastNumber, handleNumber(handle));
  }
  return { count: all.length, foreground, lost, lastNumber };
}

/** Returns the number at the end of a handle; 0 if there is none. */
export function handleNumber(handle: string): number {
  return Number(/:(\d+)$/.exec(handle)?.[1] ?? 0);
}

function lines(text: string): string[] {
  return text.split('\n').filter((line) => line !== '');
}
