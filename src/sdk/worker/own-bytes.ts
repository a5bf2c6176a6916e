/**
 * The payloads of a frame are views of one buffer. If a handler transferred that buffer to a thread, the other jobs would run with empty
 * payloads. A handler therefore gets bytes that it shares with no other job.
 */
import type { Assignment } from '../../../proto/gen/gearmesh/v1/worker.js';
import { ownCopy } from '../../shared/common/free-bytes.js';

/** A larger frame is joined from several reads of its socket, so it has a buffer of its own. */
export const READ_BYTES_MAX = 64 << 10;

/** Afterwards, no payload above `READ_BYTES_MAX` shares its buffer. Smaller ones are copied only if a handler asks for their bytes. */
export function separateLargePayloads(assignments: readonly Assignment[]): void {
  if (assignments.length < 2) return;
  for (const one of assignments) if (one.payload.length > READ_BYTES_MAX) one.payload = ownCopy(one.payload);
}
