import {
  Fold,
  Gap,
  Overlap,
  type Timing as ProtoTiming,
} from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import { CronError, parseCron } from '../../../../shared/base/time/cron-parser.js';
import {
  DEFAULT_TIMING,
  EVERY_MS_MIN,
  type Recurrence,
  SPAN_MS_MAX,
  type Timing,
} from '../../../../shared/base/time/cron-timing.js';
import { toDurationIfSet, toTimestampIfSet } from '../convert/time.js';
import type { Checker } from './validate.js';

const JITTER_MS_MAX = 86_400_000;
const CATCH_UP_MAX = 1_000;
/** Excludes plain offsets such as `+01:00`, which only some versions of Node.js accept. */
const ZONE_NAME = /^[a-z][\w+/-]{0,63}$/i;

const GAPS = { 'run-after': Gap.RUN_AFTER, skip: Gap.SKIP } as const;
const FOLDS = { first: Fold.FIRST, both: Fold.BOTH } as const;
const OVERLAPS = { allow: Overlap.ALLOW, skip: Overlap.SKIP, replace: Overlap.REPLACE } as const;

/** Checks and converts the field `timing` of a request. Returns null if it is absent. */
export function checkTiming(checker: Checker, wire: ProtoTiming | undefined): Timing | null {
  if (wire === undefined) return null;
  checker.within('timing');
  const timing: Timing = {
    ...checkRecurrence(checker, wire),
    timeZone: wire.timeZone || DEFAULT_TIMING.timeZone,
    gap: checkPolicy(checker, 'gap', GAPS, wire.gap) ?? DEFAULT_TIMING.gap,
    fold: checkPolicy(checker, 'fold', FOLDS, wire.fold) ?? DEFAULT_TIMING.fold,
    jitterMs: checker.duration('jitter', wire.jitter, 0, JITTER_MS_MAX, 0),
    startWall: checkStart(checker, wire.startAt),
    endWall: checker.timestamp('end_at', wire.endAt),
    overlap: checkPolicy(checker, 'overlap', OVERLAPS, wire.overlap) ?? DEFAULT_TIMING.overlap,
    catchUpMax: checker.count('catch_up_max', wire.catchUpMax ?? DEFAULT_TIMING.catchUpMax, 0, CATCH_UP_MAX),
    catchUpWindowMs: checker.duration('catch_up_window', wire.catchUpWindow, 1_000, SPAN_MS_MAX, 0),
  };
  if (!ZONE_NAME.test(timing.timeZone))
    checker.add('time_zone', 'must be an IANA name such as Europe/Berlin');
  if (timing.endWall !== 0 && timing.endWall < timing.startWall) checker.add('end_at', 'is before start_at');
  checker.within('');
  return timing;
}

/** The checker turns earlier times into 1 ms, which would shift the times of an interval. */
function checkStart(checker: Checker, startAt: ProtoTiming['startAt']): number {
  const wall = checker.timestamp('start_at', startAt);
  if (wall === 1) checker.add('start_at', 'must be after 1970-01-01T00:00:00Z');
  return wall;
}

function checkRecurrence(checker: Checker, { cron, every }: ProtoTiming): Recurrence {
  if (cron === '' && every === undefined) checker.add('cron', 'is required, unless every is set');
  if (cron !== '' && every !== undefined) checker.add('every', 'cannot be combined with cron');
  try {
    if (cron !== '') return parseCron(cron);
  } catch (error) {
    if (!(error instanceof CronError)) throw error;
    checker.add('cron', error.message);
  }
  return {
    expression: '',
    cron: null,
    everyMs: checker.duration('every', every, EVERY_MS_MIN, SPAN_MS_MAX, 0),
  };
}

/** Returns undefined for an unspecified policy. */
function checkPolicy<Name extends string>(
  checker: Checker,
  field: string,
  policies: Readonly<Record<Name, number>>,
  value: number,
): Name | undefined {
  const names = Object.keys(policies) as Name[];
  const name = names.find((one) => policies[one] === value);
  if (name === undefined && value !== 0)
    checker.add(field, `is not a known policy: expected ${names.join(' or ')}`);
  return name;
}

export function toTiming(timing: Timing): ProtoTiming {
  return {
    cron: timing.expression,
    every: toDurationIfSet(timing.everyMs),
    timeZone: timing.timeZone,
    gap: GAPS[timing.gap],
    fold: FOLDS[timing.fold],
    jitter: toDurationIfSet(timing.jitterMs),
    startAt: toTimestampIfSet(timing.startWall),
    endAt: toTimestampIfSet(timing.endWall),
    overlap: OVERLAPS[timing.overlap],
    catchUpMax: timing.catchUpMax,
    catchUpWindow: toDurationIfSet(timing.catchUpWindowMs),
  };
}
