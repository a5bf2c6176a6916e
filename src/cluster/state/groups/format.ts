/** Formats of relations, in submissions and in cohorts. */
import { bool, count, type Format, f64, list, oneOf, optional, text, u8 } from '../encoding/format.js';
import { bit, flags, record, unless } from '../encoding/record-format.js';
import { type After, ALL_ON, type Reach, type Relations } from './types.js';

export const REACH: Format<Reach> = optional(list(text), null);

const AFTER = record({ isGroup: bool, id: text, on: oneOf('condition', ALL_ON) });
const UNIQUE = record({ waiting: bool, replace: bool, maxDelayMs: count, windowMs: count, fromEnd: bool });

/** The part that a repetition of a submission must share with it. */
export const CHOSEN_RELATIONS = record({
  groupId: text,
  after: list(AFTER, u8),
  unique: optional(UNIQUE, null),
});

export const RELATIONS: Format<Relations> = record(CHOSEN_RELATIONS, { readable: REACH, writable: REACH });

export const GROUP_OPTIONS = record({
  name: text,
  keep: bool,
  failFast: bool,
  idleTimeoutMs: count,
  retentionMs: count,
  fingerprint: optional(text, undefined),
});

/** A condition with the seq of its predecessor. The id of a group can be used again, its seq cannot. */
export interface Condition extends After {
  readonly seq: number;
}

/** `Ties.windowMs` for a window whose end is known from the start. */
export const FROM_ACCEPTANCE = -1;

/** The relations of the jobs of a cohort. */
export interface Ties {
  /** 0 and '': none. The group may have been deleted. */
  readonly groupSeq: number;
  readonly groupId: string;
  readonly after: readonly Condition[];
  /** Delay after the conditions are met. */
  readonly delayMs: number;
  /** Duration of the window after the end of a job, or `FROM_ACCEPTANCE`; 0: no window. */
  readonly windowMs: number;
  /** Limits the inputs of the jobs to what their submitter may read. */
  readonly readable: Reach;
  /** Number of enclosing groups, from the outermost one down, in which the jobs clean up. See `roles.ts`, also for `isStep`. */
  readonly cleanUpDepth: number;
  readonly isStep: boolean;
  /** The jobs never run, but create the jobs of a fan-out. */
  readonly isTemplate: boolean;
  /** True for the jobs of a durable step. Unlike the owner of their group, this outlasts the group. */
  readonly isChild: boolean;
  /** See `ancestors.ts`. Null for other jobs than children and fan-outs, and below `SINCE.ancestorKeys`. */
  readonly ancestorKeys: readonly string[] | null;
}

export const TIES: Format<Ties> = record(
  {
    groupSeq: f64,
    groupId: text,
    after: list(record(AFTER, { seq: f64 }), u8),
    delayMs: f64,
    windowMs: f64,
  },
  flags({
    readable: unless(null, list(text)),
    cleanUpDepth: unless(0, u8),
    isStep: bit,
    isTemplate: bit,
    isChild: bit,
    ancestorKeys: unless(null, list(text, u8)),
  }),
);
