import { isUlid, ULID_BYTES, ulidToBytes } from '../../../shared/common/ulid.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import { type JobId, mixId } from '../tables/hash.js';

const idBytes = Buffer.alloc(ULID_BYTES);

export function jobId(ulid: string): JobId {
  ulidToBytes(ulid, idBytes);
  return {
    a: idBytes.readUInt32LE(0),
    b: idBytes.readUInt32LE(4),
    c: idBytes.readUInt32LE(8),
    d: idBytes.readUInt32LE(12),
  };
}

/** The record of the job with this id, in any namespace. Null if the text is not the id of a job. */
export function recordById(state: State, text: string): JobRecord | null {
  const ulid = text.toUpperCase();
  if (!isUlid(ulid)) return null;
  const id = jobId(ulid);
  const job = findRecord(state, state.ids.find(mixId(id.a, id.b, id.c, id.d), id, state.idMatches));
  return job === null || job.fn.dropped ? null : job;
}
