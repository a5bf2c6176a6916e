/** Types and bounds of durable steps. `state/types.ts` exports them too. */

/**
 * Limits of a journal, for its steps and for its signals apart. A page of 256 jobs is loaded with all its journals. From `SINCE.longSteps`
 * on, the values of steps and messages beyond these sizes are blobs. Smaller journals have none, so that workers that read no blobs can use
 * them.
 */
export const JOURNAL_ENTRIES_MAX = 1_000;
export const JOURNAL_BYTES_MAX = 256 * 1024;
export const SIGNAL_BYTES_MAX = 64 * 1024;
/** Size of the payload for a job that a message starts. The journal stores it. */
export const START_BYTES_MAX = 64 * 1024;
export const STEP_VALUE_BYTES_MAX = 1024 * 1024;
/** Steps that a clean-up may take in a full journal. */
export const CLEAN_UP_STEPS = 100;
/** A suspension for this name ends a clean-up, which has no result that would fit the schema of its job. */
export const CLEANED_UP = 'gearmesh:cleaned-up';
/** Leaves room for the id of the job in the id of a step's group. */
export const STEP_NAME_BYTES_MAX = 200;

/** The positions are part of the format. */
export const ENTRY_KINDS = [
  'run',
  'sleep',
  'wait',
  'call',
  'signal',
  'receive',
  'message',
  'cancel',
  'order',
  'start',
] as const;
export type EntryKind = (typeof ENTRY_KINDS)[number];

export function isStep({ kind }: { readonly kind: string }): boolean {
  return kind !== 'signal' && kind !== 'message' && kind !== 'cancel' && kind !== 'order' && kind !== 'start';
}

/** A step as a worker reports it, or a signal. Signals have names of their own, apart from those of steps. */
export interface NewEntry {
  readonly kind: EntryKind;
  readonly name: string;
  /** JSON, or empty. */
  readonly value: Uint8Array;
  /** How long a `run` took, or how long a `sleep` or `wait` lasts. */
  readonly durationMs: number;
  /** Names of the signals that end a `wait`; null: its own name. */
  readonly signals: readonly string[] | null;
  /** Failure of a `run` or `call` that the handler has caught. */
  readonly error: { readonly code: string; readonly message: string } | null;
  /** Time after which the children of a `call` are cancelled. */
  readonly timeoutMs?: number | undefined;
  /** The value, if it is stored outside the journal. */
  readonly blob?: { readonly id: string; readonly size: number; readonly digest: Uint8Array } | undefined;
}

export interface Entry extends NewEntry {
  /** Time of the record. */
  readonly wall: number;
  readonly stored: Uint8Array;
  /** Set when the timeout of a `call` has cancelled its children. */
  readonly hasExpired?: true | undefined;
  /** `digest`: CRC-32 of the value. `takenBy`: name of the `receive`; '' for one of an earlier round; null: unread. */
  readonly message?:
    | { readonly id: string; readonly digest: number; readonly takenBy: string | null }
    | undefined;
  /**
   * Set for a message that goes to the next job with the unique key, which the entry `start` describes: if this job ends without
   * reading it, or always, because this job was already cancelled.
   */
  readonly passesOn?: 'ifUnread' | 'always' | undefined;
}

/** `open`: the group of a `call` lacks members. `ended`: the handler can continue. */
export type EntryState = 'open' | 'waiting' | 'ended';

export interface EntryView extends Omit<NewEntry, 'durationMs' | 'signals' | 'timeoutMs'> {
  readonly state: EntryState;
  readonly signals: readonly string[];
  /** The signal that has ended a `wait`; '' before its end and after its timeout. */
  readonly signal: string;
  /** Id of the group of a `call`, else ''. */
  readonly groupId: string;
  /** Wall ms; 0: none, or unknown. */
  readonly startedWall: number;
  readonly dueWall: number;
  readonly endedWall: number;
}

/** Number of steps that may still begin, and the setting that limits them. */
export interface JournalRoom {
  readonly steps: number;
  readonly limit: 'journalStepsMax' | 'journalBytesMax';
}

/** See `ReplayState` in common.proto. */
export interface ReplayView {
  readonly round: number;
  readonly order: readonly Uint8Array[];
  readonly cleansUp: boolean;
  readonly room: JournalRoom;
}

/** Some steps of a running job, and all its signals. `mayWait`: see `StepResult` in worker.proto. */
export interface StepsView {
  readonly entries: readonly EntryView[];
  readonly mayWait: boolean;
}
