/** The sums of a journal that its limits depend on. A step adds to them, so it need not read the earlier entries. */
import { type Entry, isStep } from './types.js';

export interface Size {
  /** Bytes in the attachment, and in blobs. */
  readonly inlineBytes: number;
  readonly blobBytes: number;
}

export interface Tally extends Size {
  readonly steps: number;
  /** The parts of `inlineBytes` that the steps and the records of the order have. */
  readonly stepBytes: number;
  readonly orderBytes: number;
  /** The size of what was sent while no step waited for it. */
  readonly early: Size;
  /** True if the children of a step have a timeout. */
  readonly hasTimeouts: boolean;
}

export const NO_TALLY: Tally = {
  inlineBytes: 0,
  blobBytes: 0,
  steps: 0,
  stepBytes: 0,
  orderBytes: 0,
  early: { inlineBytes: 0, blobBytes: 0 },
  hasTimeouts: false,
};

/** `before` is the tally of the preceding entries. No message of `entries` may belong to a step among those. */
export function tallyOf(entries: readonly Entry[], before = NO_TALLY): Tally {
  if (entries.length === 0) return before;
  const sum = { ...before, early: { ...before.early } };
  let receivers: Set<string | null> | undefined;
  for (const entry of entries) {
    const { kind, message, stored, blob } = entry;
    sum.inlineBytes += stored.length;
    sum.blobBytes += blob?.size ?? 0;
    sum.hasTimeouts ||= entry.timeoutMs !== undefined;
    if (isStep(entry)) {
      sum.steps++;
      sum.stepBytes += stored.length;
    }
    if (kind === 'order') sum.orderBytes += stored.length;
    if (kind === 'receive') receivers = (receivers ?? new Set()).add(entry.name);
    if (message === undefined ? kind === 'signal' || kind === 'start' : !receivers?.has(message.takenBy)) {
      sum.early.inlineBytes += stored.length;
      sum.early.blobBytes += blob?.size ?? 0;
    }
  }
  return sum;
}
