/** Sets: schedules that one command declares together, each under a name. */
import { bool, type Format, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';

/** The place of a schedule in its set. */
export interface Membership {
  readonly set: string;
  readonly name: string;
  /** The declared pause. It takes effect only when it changes, so that an operator can pause and resume the schedule. */
  readonly paused: boolean;
}

export const MEMBERSHIP: Format<Membership> = record({ set: text, name: text, paused: bool });

/** The effect of `scheduleApply`, by the names of the schedules. */
export interface SetReport {
  readonly created: readonly string[];
  readonly changed: readonly string[];
  readonly removed: readonly string[];
  readonly unchanged: readonly string[];
  /** Names and ids of the declared schedules that exist. */
  readonly ids: readonly (readonly [name: string, id: string])[];
}
