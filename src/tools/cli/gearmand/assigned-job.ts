import { createHash } from 'node:crypto';
import { argumentsOf, PACKET_TYPE } from '../../../server/api/gearman/packets.js';
import { functionName, REDUCER_KEY, uniqueKeyOf } from '../../../server/api/gearman/submissions.js';
import { NO_BYTES } from '../../../shared/base/bytes.js';
import { ulidFromBytes } from '../../../shared/common/ulid.js';

/** Job that a gearmand assigned to this worker. */
export interface AssignedJob {
  readonly handle: string;
  readonly function: Buffer;
  readonly unique: Buffer;
  readonly reducer: Buffer;
  readonly payload: Buffer;
}

/** Reads a JOB_ASSIGN, JOB_ASSIGN_UNIQ or JOB_ASSIGN_ALL packet. Returns null for other types and invalid packets. */
export function assignedJob(type: number, body: Buffer): AssignedJob | null {
  const count = type === PACKET_TYPE.JOB_ASSIGN ? 3 : type === PACKET_TYPE.JOB_ASSIGN_UNIQ ? 4 : 5;
  if (count === 5 && type !== PACKET_TYPE.JOB_ASSIGN_ALL) return null;
  const args = argumentsOf(body, count);
  if (args === null) return null;
  const [handle, fn] = args as [Buffer, Buffer];
  return {
    handle: handle.toString('latin1'),
    function: fn,
    unique: count > 3 ? args[2]! : NO_BYTES,
    reducer: count > 4 ? args[3]! : NO_BYTES,
    payload: args.at(-1)!,
  };
}

/** Fields with which an assigned job is submitted to this cluster. */
export interface Submission {
  readonly function: string;
  readonly uniqueKey: string;
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * Converts a job to a submission by the rules of the Gearman port of a node, so that an imported job equals a job that a Gearman
 * client submits to the cluster.
 * Returns an error message if the job cannot be submitted.
 */
export function toSubmission(job: AssignedJob): Submission | string {
  const fn = functionName(job.function);
  if (typeof fn !== 'string') return fn.text;
  const uniqueKey = uniqueKeyOf(job.unique, job.payload, null);
  if (job.reducer.length === 0) return { function: fn, uniqueKey, metadata: {} };
  const reducer = functionName(job.reducer);
  if (typeof reducer !== 'string') return `its reducer: ${reducer.text}`;
  return { function: fn, uniqueKey, metadata: { [REDUCER_KEY]: reducer } };
}

/**
 * The timestamp in an id is rounded to the nearest minute, so it can be up to half a minute in the future. The cluster accepts
 * ids that are up to a minute in the future. That leaves half a minute for clock differences.
 */
const ID_STEP_MS = 60_000;
const RANDOM_BYTES = 10;
/** Number of characters at the start of a ULID that contain the time. The other characters identify the job. */
const TIME_CHARACTERS = 10;

/**
 * Derives an id from the job. Two imports whose times round to the same minute give the same id, so the cluster creates the job
 * only once.
 *
 * `instance` identifies the process of the gearmand. It is needed because a restarted gearmand reuses its handles for other jobs.
 * `wallMs`: milliseconds since 1970-01-01 UTC.
 */
export function importId(instance: string, job: AssignedJob, wallMs: number): string {
  const hash = createHash('sha256');
  for (const part of [instance, job.handle, job.function, job.unique, job.reducer, job.payload]) {
    hash.update(`${part.length}:`).update(part);
  }
  const bytes = Buffer.alloc(6 + RANDOM_BYTES);
  bytes.writeUIntBE(Math.round(wallMs / ID_STEP_MS) * ID_STEP_MS, 0, 6);
  hash.digest().copy(bytes, 6, 0, RANDOM_BYTES);
  return ulidFromBytes(bytes);
}

/** Returns the part of an id that depends only on the job, not on the time of the import. */
export function jobPartOfId(id: string): string {
  return id.slice(TIME_CHARACTERS);
}
