import type { Timing } from '../../../shared/base/time/cron-timing.js';
import type { ScheduleChange, ScheduleRequest } from '../../state/schedules/types.js';
import type { Disposition, JobSpec } from '../../state/types.js';

export type { ScheduleRequest };
export type ScheduleUpdate = ScheduleChange<JobSpec>;

export interface ScheduleResult {
  /** Id of the schedule. It differs from the requested id if the call was coalesced. */
  readonly id: string;
  readonly seq: number;
  readonly disposition: Disposition;
}

export interface TriggerResult {
  readonly jobId: string;
  readonly disposition: Disposition;
}

export interface PreviewQuery {
  readonly timing: Timing;
  /** True for the timing of an existing schedule. */
  readonly isStored?: boolean;
  /** See `Times.anchorWall`. */
  readonly anchorWall: number;
  readonly afterWall: number;
  readonly count: number;
}

export interface Preview {
  /** Nominal times, each with the UTC offset of the time zone. */
  readonly times: readonly { readonly wall: number; readonly offsetMs: number }[];
  readonly zoneDataVersion: string;
}
