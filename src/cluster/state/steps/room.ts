/** The limits of a journal. */

import { blobLimit, blobRefusal } from '../blobs/blob-claims.js';
import type { BlobClaim } from '../blobs/blob-refs.js';
import { limitRefusal } from '../commands/result.js';
import type { JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import { exceededByOutput, exceededQuota } from '../quotas/use.js';
import type { State } from '../state.js';
import type { CommandResult } from '../types.js';
import type { Entry } from './journal.js';
import { NO_TALLY, type Size, type Tally, tallyOf } from './tally.js';
import {
  CLEAN_UP_STEPS,
  JOURNAL_BYTES_MAX,
  JOURNAL_ENTRIES_MAX,
  type JournalRoom,
  SIGNAL_BYTES_MAX,
} from './types.js';

export type Refused = Partial<CommandResult> | null;

/** A value of up to this size is never a blob, whose reference would save nothing. */
const SMALL_BYTES = 128;
/** Bytes in the attachment for each permitted step, besides the inline values. */
const BYTES_PER_STEP = 512;
/** Bytes in the attachment of a full journal for the actions that have begun, and again for a clean-up. */
const SPARE_BYTES = 64 * 1024;

function inlineRefusal(bytes: number, limitValue: number): Refused {
  return bytes > limitValue ? { refusal: 'LIMIT_REACHED', limit: 'journalInlineBytesMax', limitValue } : null;
}

/** Checks the fixed limits: those of signals, and those of steps below `SINCE.longSteps`. */
export function fixedRefusal(entries: readonly Entry[], ofSignals: boolean): Refused {
  const counted = entries.filter(({ kind }) => (kind === 'signal') === ofSignals);
  if (counted.length > JOURNAL_ENTRIES_MAX)
    return { refusal: 'LIMIT_REACHED', limit: 'journalEntriesMax', limitValue: JOURNAL_ENTRIES_MAX };
  return inlineRefusal(tallyOf(counted).inlineBytes, ofSignals ? SIGNAL_BYTES_MAX : JOURNAL_BYTES_MAX);
}

/**
 * The room for steps. With `hasBegun`, the sizes have a margin, so that the values of running actions are not lost. What was sent early does
 * not count: the limits of the senders bound it, and it must not fail the job.
 */
export function roomOf(state: State, job: JobRecord, tally: Tally, hasBegun = false): JournalRoom {
  return roomBeside(state, job, tally, state.level < SINCE.unreadMessages ? NO_TALLY : tally.early, hasBegun);
}

function roomBeside(
  { settings }: State,
  job: JobRecord | null,
  tally: Tally,
  uncounted: Size,
  hasBegun: boolean,
): JournalRoom {
  const { journalStepsMax, journalBytesMax } = settings;
  const margins = Number(hasBegun) + (job?.hasBegunCleanUp ? 2 : 0);
  const inline = tally.inlineBytes - uncounted.inlineBytes;
  if (inline + tally.blobBytes - uncounted.blobBytes >= journalBytesMax * (1 + margins))
    return { steps: 0, limit: 'journalBytesMax' };
  const inlineMax =
    JOURNAL_BYTES_MAX + 2 * SIGNAL_BYTES_MAX + journalStepsMax * BYTES_PER_STEP + margins * SPARE_BYTES;
  const steps = journalStepsMax + (job?.hasBegunCleanUp ? CLEAN_UP_STEPS : 0) - tally.steps;
  return { steps: inline < inlineMax ? Math.max(0, steps) : 0, limit: 'journalStepsMax' };
}

/** Checks a new step. After the limit `journalInlineBytesMax`, the node sends the value again as a blob. */
export function stepRefusal(state: State, job: JobRecord, tally: Tally, entry: Entry): Refused {
  const { steps, limit } = roomOf(state, job, tally, true);
  if (steps === 0) return limitRefusal(state, limit);
  return entry.value.length > SMALL_BYTES
    ? inlineRefusal(tally.stepBytes + entry.stored.length, JOURNAL_BYTES_MAX)
    : null;
}

/** As `stepRefusal`. A message for which a step waits arrives also in a full journal. `job` is null before its creation. */
export function messageRefusal(
  state: State,
  job: JobRecord | null,
  entries: readonly Entry[],
  entry: Entry,
): Refused {
  const messages = [...entries.filter(({ message }) => message && message.takenBy !== ''), entry];
  if (!entry.message!.takenBy) {
    const stored = entries.filter(({ kind }) => kind !== 'start');
    const { steps, limit } = roomBeside(state, job, tallyOf(stored), NO_TALLY, false);
    if (steps === 0) return limitRefusal(state, limit);
    if (messages.length > state.settings.journalStepsMax) return limitRefusal(state, 'journalStepsMax');
  }
  return entry.value.length > SMALL_BYTES
    ? inlineRefusal(tallyOf(messages).inlineBytes, SIGNAL_BYTES_MAX)
    : null;
}

/** Checks the records of the order. They have room of their own, because the last permitted step can need one. */
export function orderRefusal(state: State, { orderBytes }: Tally): Refused {
  return orderBytes > SPARE_BYTES + (state.settings.journalStepsMax * BYTES_PER_STEP) / 2
    ? limitRefusal(state, 'journalStepsMax')
    : null;
}

/** Checks the blob of a step or a restart (`worker`), or of a message (`client`). */
export function claimRefusal(
  state: State,
  namespace: string,
  claim: BlobClaim | undefined,
  from: 'worker' | 'client',
): Refused {
  if (claim === undefined) return null;
  const quota =
    from === 'worker'
      ? exceededByOutput(state, namespace, claim.size)
      : exceededQuota(state, namespace, 0, claim.size);
  const [limit, refusal] = [quota ?? blobLimit(state, claim), blobRefusal(state, claim)];
  return limit === null ? refusal && { refusal } : limitRefusal(state, limit);
}
