/** The names of the files in a store. Indexes and times have a fixed width, so that names sort like their numbers. */
import { randomBytes } from 'node:crypto';

export const HEADER = 'gearmesh-backup.json';
export const BASES = 'bases/';
export const LOG = 'log/';
export const LOG_BLOBS = 'log-blobs/';
/** End of the name of a file that is being written to a folder. */
export const UNFINISHED = /\.[\da-f]{8}\.tmp$/;

const indexText = (index: number): string => String(index).padStart(16, '0');
const timeText = (wall: number): string => new Date(wall).toISOString().replace(/[-:.]/g, '');
const timeOf = (text: string): number =>
  Date.parse(text.replace(/^(....)(..)(..)T(..)(..)(..)(...)Z$/, '$1-$2-$3T$4:$5:$6.$7Z'));

/** Returns the name of a new base. The names of its files consist of this name, a dot and a suffix. */
export function newBaseName(wall: number): string {
  return `${BASES}${timeText(wall)}-${randomBytes(4).toString('hex')}`;
}

/** Returns the name of the base to which a file belongs; null for other files. */
export function baseOfFile(name: string): string | null {
  return /^bases\/\d{8}T\d{9}Z-[\da-f]{8}(?=\.[\w.-]+$)/.exec(name)?.[0] ?? null;
}

export const timeOfBase = (base: string): number => timeOf(base.slice(BASES.length, base.indexOf('-')));
export const manifestName = (base: string): string => `${base}.manifest`;
export const partName = (base: string, part: number): string => `${base}.part-${part}`;

/** The name of a blob is followed by `-1`, `-2` and so on for its pieces. */
export const baseBlobName = (base: string, id: string): string => `${base}.blob-${id}`;
/** `index`: the log entry from which on a job refers to the blob. */
export const logBlobName = (index: number, id: string): string => `${LOG_BLOBS}${indexText(index)}-${id}`;

export function indexOfLogBlob(name: string): number | null {
  const index = /^log-blobs\/(\d{16})-[\da-f]{32}-\d+$/.exec(name)?.[1];
  return index === undefined ? null : Number(index);
}

/** Consecutive entries of the log. Without entries, `last` is `first` - 1. */
export interface LogRange {
  readonly first: number;
  readonly last: number;
  /** Wall ms. The log up to `last` contains all changes that were acknowledged before this time. */
  readonly until: number;
}

/** Sorts just before the log files that begin with this entry. */
export const logStart = (first: number): string => `${LOG}${indexText(first)}`;

export function logName({ first, last, until }: LogRange): string {
  return `${logStart(first)}-${indexText(last)}-${timeText(until)}`;
}

export function rangeOfLog(name: string): LogRange | null {
  const [, first, last, time = ''] = /^log\/(\d{16})-(\d{16})-(\d{8}T\d{9}Z)$/.exec(name) ?? [];
  const until = timeOf(time);
  return Number.isNaN(until) ? null : { first: Number(first), last: Number(last), until };
}
