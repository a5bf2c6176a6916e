import type { Settings as ProtoSettings } from '../../../../../proto/gen/gearmesh/v1/cluster.js';
import type { Duration } from '../../../../../proto/gen/google/protobuf/duration.js';
import { SETTING_BOUNDS } from '../../../../cluster/state/settings/setting-bounds.js';
import type { Settings } from '../../../../cluster/state/types.js';
import type { Checker } from '../../common/checks/validate.js';
import { toDuration } from '../../common/convert/time.js';

type DurationKey = {
  [K in keyof ProtoSettings]-?: Duration extends NonNullable<ProtoSettings[K]> ? K : never;
}[keyof ProtoSettings];
type NumberKey = Exclude<keyof ProtoSettings, DurationKey>;

interface DurationSetting {
  readonly stateKey: keyof Settings;
  readonly field: string;
  readonly min: number;
  readonly max: number;
}

interface NumberSetting extends DurationSetting {
  /** Factor from the value in the API to the value in the state: 1000 if the state stores it in per mille. */
  readonly scale: 1 | 1000;
}

const duration = (stateKey: keyof Settings, field: string): DurationSetting => ({
  stateKey,
  field,
  ...SETTING_BOUNDS[stateKey],
});
const number = (stateKey: keyof Settings, field: string, scale: 1 | 1000 = 1): NumberSetting => {
  const { min, max } = SETTING_BOUNDS[stateKey];
  return { stateKey, field, min: min / scale, max: max / scale, scale };
};

const DURATIONS: { readonly [K in DurationKey]: DurationSetting } = {
  sessionGrace: duration('sessionGraceMs', 'session_grace'),
  ackTimeout: duration('ackTimeoutMs', 'ack_timeout'),
  cancelGrace: duration('cancelGraceMs', 'cancel_grace'),
  retention: duration('retentionMs', 'retention'),
  failedRetention: duration('failedRetentionMs', 'failed_retention'),
  dedupeWindow: duration('dedupeWindowMs', 'dedupe_window'),
  dedupeWindowMin: duration('dedupeWindowMinMs', 'dedupe_window_min'),
  initialBackoff: duration('initialBackoffMs', 'initial_backoff'),
  erasureDeadline: duration('erasureDeadlineMs', 'erasure_deadline'),
  maxBackoff: duration('maxBackoffMs', 'max_backoff'),
};

const NUMBERS: { readonly [K in NumberKey]: NumberSetting } = {
  dedupeEntriesMax: number('dedupeEntriesMax', 'dedupe_entries_max'),
  maxAttempts: number('maxAttempts', 'max_attempts'),
  multiplier: number('multiplierPermille', 'multiplier', 1000),
  jitter: number('jitterPermille', 'jitter', 1000),
  jobsMax: number('jobsMax', 'jobs_max'),
  jobsPerFunctionMax: number('jobsPerFunctionMax', 'jobs_per_function_max'),
  retainedJobsMax: number('retainedJobsMax', 'retained_jobs_max'),
  payloadBytesMax: number('payloadBytesMax', 'payload_bytes_max'),
  functionsMax: number('functionsMax', 'functions_max'),
  sessionsMax: number('sessionsMax', 'sessions_max'),
  functionsPerSessionMax: number('functionsPerSessionMax', 'functions_per_session_max'),
  creditsPerSessionMax: number('creditsPerSessionMax', 'credits_per_session_max'),
  sweepSteps: number('sweepSteps', 'sweep_steps'),
  schedulesMax: number('schedulesMax', 'schedules_max'),
  blobBytesMax: number('blobBytesMax', 'blob_bytes_max'),
  blobsTotalBytesMax: number('blobsTotalBytesMax', 'blobs_total_bytes_max'),
  attemptsKept: number('attemptsKept', 'attempts_kept'),
  retainedBytesMax: number('retainedBytesMax', 'retained_bytes_max'),
  keysMax: number('keysMax', 'keys_max'),
  groupsMax: number('groupsMax', 'groups_max'),
  keptJobsMax: number('keptJobsMax', 'kept_jobs_max'),
  cohortsMax: number('cohortsMax', 'cohorts_max'),
  windowsMax: number('windowsMax', 'windows_max'),
  journalStepsMax: number('journalStepsMax', 'journal_steps_max'),
  journalBytesMax: number('journalBytesMax', 'journal_bytes_max'),
};

const DURATION_KEYS = Object.keys(DURATIONS) as DurationKey[];
const NUMBER_KEYS = Object.keys(NUMBERS) as NumberKey[];

export function toSettings(settings: Settings): ProtoSettings {
  const out: Partial<ProtoSettings> = {};
  for (const key of DURATION_KEYS) out[key] = toDuration(settings[DURATIONS[key].stateKey]);
  for (const key of NUMBER_KEYS) out[key] = settings[NUMBERS[key].stateKey] / NUMBERS[key].scale;
  return out as ProtoSettings;
}

/** Checks and converts the requested changes. Also checks that related settings remain consistent with `current`. */
export function fromSettings(
  checker: Checker,
  wanted: ProtoSettings | undefined,
  current: Settings,
): Partial<Settings> {
  const changes: { -readonly [K in keyof Settings]?: number } = {};
  if (wanted === undefined) {
    checker.add('settings', 'is required');
    return changes;
  }
  checker.within('settings');
  for (const key of DURATION_KEYS) {
    const { stateKey, field, min, max } = DURATIONS[key];
    if (wanted[key] !== undefined) changes[stateKey] = checker.duration(field, wanted[key], min, max, 0);
  }
  for (const key of NUMBER_KEYS) {
    const { stateKey, field, min, max, scale } = NUMBERS[key];
    const value = wanted[key];
    if (value === undefined) continue;
    changes[stateKey] =
      scale === 1 ? checker.count(field, value, min, max) : checker.permille(field, value, min, max);
  }
  const after = { ...current, ...changes };
  if (after.dedupeWindowMinMs > after.dedupeWindowMs) {
    checker.add('dedupe_window_min', 'must not be longer than dedupe_window');
  }
  if (after.initialBackoffMs > after.maxBackoffMs) {
    checker.add('max_backoff', 'must not be shorter than initial_backoff');
  }
  checker.within('');
  if (Object.keys(changes).length === 0) checker.add('settings', 'must have at least one field');
  return changes;
}
