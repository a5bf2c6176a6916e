/** A step from its call until the handler gets its end. */
import { EntryKind, type JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import type { StepRecord } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { timestampMs } from '../../../shared/model/jobs/convert.js';
import type { Place } from './order.js';
import type { StepError } from './types.js';

/** While an action runs, the attempt asks this often whether a parallel step has ended, and sooner in a race, or if a step is due. */
export const ASK_MS = 1_000;
const RACE_MS = 500;
const OVERDUE_MS = 100;

/** How a step continues the handler. `record`: a failure that is not stored yet. Null: the step waits. */
export type Resumption =
  | { readonly value: unknown }
  | { readonly error: StepError; record?: Partial<StepRecord> | undefined }
  | null;

export interface Step extends Place {
  /** Undefined until a step other than an action is recorded. */
  entry: JournalEntry | undefined;
  resumption: Resumption;
  isAwaited: boolean;
  /** Number of steps that had continued the handler before this one began. */
  readonly since: number;
  act(step: Step): Promise<Resumption>;
  /** Asks a running action to end. */
  abort: ((reason: Error) => void) | null;
  /** Resolves when `act` has ended. */
  performed: Promise<void> | undefined;
  resolve(value: unknown): void;
  reject(error: Error): void;
}

type Given = 'kind' | 'name' | 'racers' | 'entry' | 'since' | 'act' | 'resolve' | 'reject';

export function newStep({ kind, name, racers, entry, since, act, resolve, reject }: Pick<Step, Given>): Step {
  return {
    kind,
    name,
    racers,
    entry,
    since,
    act,
    resolve,
    reject,
    phase: 'deferred',
    side: null,
    endMs: -1,
    position: 0,
    resumption: null,
    isAwaited: false,
    abort: null,
    performed: undefined,
  };
}

/** Time until the attempt asks whether this waiting step has ended. */
export function askMs({ kind, entry, racers }: Step): number {
  const leftMs = entry?.dueAt && kind !== EntryKind.CALL ? timestampMs(entry.dueAt) - Date.now() : ASK_MS;
  return Math.min(leftMs > 0 ? leftMs + 1 : OVERDUE_MS, racers.length > 0 ? RACE_MS : ASK_MS);
}
