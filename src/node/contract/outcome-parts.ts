import { outcomeBytes, type ReportedOutcome } from '../../state/batch-outcome.js';
import type { BlobRef } from '../../state/types.js';
import type { SessionOutcome } from './interface.js';

/** Byte limit for the outcomes of one proposal. It leaves space for other commands in the same log entry. */
const SETTLE_BYTES_MAX = 512 * 1024;

export function resultBlob(outcome: SessionOutcome): BlobRef | null {
  return outcome.kind === 'complete' ? outcome.resultBlob : null;
}

export function pausesKey(outcome: ReportedOutcome): boolean {
  return (outcome.pauseKeyMs ?? 0) > 0;
}

/** Splits outcomes, in order, into parts that fit one proposal. An outcome above the limit forms its own part. */
export function splitOutcomes(outcomes: readonly SessionOutcome[]): SessionOutcome[][] {
  const parts: SessionOutcome[][] = [[]];
  let bytes = 0;
  for (const outcome of outcomes) {
    const size = outcomeBytes(outcome);
    if (bytes > 0 && bytes + size > SETTLE_BYTES_MAX) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)!.push(outcome);
    bytes += size;
  }
  return parts;
}
