import { sendUnlessRefused } from '../../../shared/base/partial-batch.js';
import { outcomeBytes, type ReportedOutcome } from '../../state/encoding/batch-outcome.js';
import { SINCE } from '../../state/levels.js';
import type { BlobRef, Outcome } from '../../state/types.js';
import type { OutcomeResult, SessionOutcome } from '../contract/interface.js';
import { levelTooLow } from '../operations/answers.js';

/** Byte limit for the outcomes of one proposal. It leaves space for other commands in the same log entry. */
const SETTLE_BYTES_MAX = 512 * 1024;

export function resultBlob(outcome: SessionOutcome): BlobRef | null {
  return outcome.kind === 'complete' ? outcome.resultBlob : null;
}

/** The part of an outcome that a cluster with this feature level cannot apply; null: there is none. */
export function unsupported(
  outcome: ReportedOutcome,
  level: number,
): { feature: string; needed: number } | null {
  if (outcome.kind === 'snooze' && level < SINCE.attemptDetails)
    return { feature: 'a snooze', needed: SINCE.attemptDetails };
  if (outcome.kind === 'suspend' && level < SINCE.durableSteps)
    return { feature: 'a step', needed: SINCE.durableSteps };
  return (outcome.pauseKeyMs ?? 0) > 0 && level < SINCE.keysAndLimits
    ? { feature: 'pause_key', needed: SINCE.keysAndLimits }
    : null;
}

/** Adds the seq. Below `SINCE.attemptDetails`, a failure is reported without its stack. */
export function placeOutcome(outcome: ReportedOutcome, seq: number, level: number): Outcome {
  // A cluster below this level has no shared limit.
  const limitUse = level < SINCE.sharedLimits ? undefined : outcome.limitUse;
  if (outcome.kind === 'complete') {
    // In Node.js 20, `{ ...outcome, seq }` gives each object a hidden class of its own, which costs 1.5 µs for each job.
    const { kind, token, result, resultBlob, resultContentType, dataCount, pauseKeyMs } = outcome;
    return { kind, seq, token, result, resultBlob, resultContentType, dataCount, pauseKeyMs, limitUse };
  }
  if (outcome.kind !== 'fail' || level >= SINCE.attemptDetails) return { ...outcome, seq, limitUse };
  return { ...outcome, seq, limitUse, error: { ...outcome.error, stack: undefined } };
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

/** Passes the outcomes that a cluster with this feature level can apply to `settle`. Each of the others gets an error. */
export function settleSupported(
  outcomes: readonly SessionOutcome[],
  level: number,
  settle: (supported: SessionOutcome[]) => Promise<OutcomeResult[]>,
): Promise<OutcomeResult[]> {
  const refusal = (outcome: SessionOutcome): OutcomeResult | null => {
    const part = unsupported(outcome, level);
    const error = part && levelTooLow(part.feature, part.needed, level, 'send the outcome again without it');
    return error && { token: outcome.token, revision: 0, error };
  };
  return sendUnlessRefused(outcomes, refusal, settle);
}
