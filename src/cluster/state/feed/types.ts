import { type Format, f64, list, repeated, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { JobState, JobView } from '../types.js';
import { END_STATES } from './end-index.js';

export interface FeedPosition {
  /** `JobRecord.endOrder` of the latest end that was read, or a later order. */
  readonly order: number;
  readonly ends: number;
}

export interface FeedQuery {
  readonly namespace: string;
  /** '': all. */
  readonly function: string;
  /** End states; none: all. */
  readonly states: readonly JobState[];
  /** `start` precedes the oldest stored end. */
  readonly after: FeedPosition | 'start' | 'now';
  readonly pageSize: number;
  /** As in `JobQuery`. */
  readonly budget: number;
}

export interface FeedPage {
  /** Number of the ends after `after` whose jobs were deleted or retried. Null if it is unknown. */
  readonly missed: number | null;
  /** As `after`, but it counts the missed ends as read. */
  readonly start: FeedPosition;
  readonly ends: readonly { readonly job: JobView; readonly position: FeedPosition }[];
  /** The position of the present, if no stored end follows the page. */
  readonly present: FeedPosition | null;
}

/** See `dropFunction`. */
export interface DroppedEnds {
  readonly namespace: string;
  /** Begins with the name '', and then has the functions in the order of their latest drops. */
  readonly functions: readonly { readonly name: string; readonly ends: readonly number[] }[];
}

export const DROPPED_ENDS: Format<DroppedEnds> = record({
  namespace: text,
  functions: list(record({ name: text, ends: repeated(f64, END_STATES) })),
});
