import { ULID_BYTES } from '../../../shared/common/ulid.js';
import { ulidOf } from '../encoding/ulid-words.js';
import { type JobId, mix32 } from '../tables/hash.js';

const bytes = Buffer.alloc(ULID_BYTES);

export function idText({ a, b, c, d }: JobId): string {
  const words = [a, b, c, d];
  return ulidOf((at) => words[at]!);
}

/** Id of the job for a regular time: the id of the schedule, with the nominal time as its timestamp. */
export function idAt({ b, c, d }: JobId, nominalWall: number): JobId {
  bytes.writeUIntBE(nominalWall, 0, 6);
  return { a: bytes.readUInt32LE(0), b: (bytes.readUInt16LE(4) | (b & 0xffff0000)) >>> 0, c, d };
}

/** Id of a job of a trigger or backfill. It always differs from the id of the request, which has a tombstone of its own. */
export function requestedIdAt({ a, b, c, d }: JobId, nominalWall: number): JobId {
  return idAt({ a, b, c: flipped(a, b, c), d }, nominalWall);
}

/** Id of a request whose jobs get the ids of the regular jobs of this schedule: `requestedIdAt` undoes the change of `c`. */
export function regularRequestId({ a, b, c, d }: JobId): JobId {
  return { a, b, c: flipped(a, b, c), d };
}

function flipped(a: number, b: number, c: number): number {
  return (c ^ (mix32(a ^ mix32(b)) | 1)) >>> 0;
}
