import { FIRST_LEVEL, SUPPORTED_LEVEL } from '../levels.js';
import { DEFAULT_SETTINGS, type Settings } from '../types.js';

type Key = keyof Settings;

/**
 * For each feature level, the settings that it introduced. Commands and snapshots identify a setting by its position in these
 * lists, taken together. So a released list never changes: new settings belong to the list of a new level.
 */
const INTRODUCED: Readonly<Record<number, readonly Key[]>> = {
  1: [
    'sessionGraceMs',
    'ackTimeoutMs',
    'cancelGraceMs',
    'retentionMs',
    'failedRetentionMs',
    'dedupeWindowMs',
    'dedupeWindowMinMs',
    'dedupeEntriesMax',
    'maxAttempts',
    'initialBackoffMs',
    'maxBackoffMs',
    'multiplierPermille',
    'jitterPermille',
    'jobsMax',
    'jobsPerFunctionMax',
    'retainedJobsMax',
    'payloadBytesMax',
    'functionsMax',
    'sessionsMax',
    'functionsPerSessionMax',
    'creditsPerSessionMax',
    'sweepSteps',
    'schedulesMax',
    'blobBytesMax',
    'blobsTotalBytesMax',
  ],
  2: ['attemptsKept', 'retainedBytesMax'],
  4: ['keysMax'],
  5: ['groupsMax', 'keptJobsMax', 'cohortsMax', 'windowsMax'],
  7: ['journalStepsMax', 'journalBytesMax'],
  10: ['erasureDeadlineMs'],
};

/** For each feature level: all settings that exist there, in the order of their numbers. */
const BY_LEVEL: readonly (readonly Key[])[] = Array.from({ length: SUPPORTED_LEVEL + 1 }, (_, level) => {
  const keys: Key[] = [];
  for (let from = FIRST_LEVEL; from <= level; from++) keys.push(...(INTRODUCED[from] ?? []));
  return keys;
});

/** The settings of a supported feature level, in the order of their numbers. */
export function settingKeys(level: number): readonly Key[] {
  return BY_LEVEL[level]!;
}

/** All settings of this version, in the order of their numbers. */
export const SETTING_KEYS = settingKeys(SUPPORTED_LEVEL);

/** The first feature level that has this setting. */
export function levelOfSetting(key: Key): number {
  return BY_LEVEL.findIndex((keys) => keys.includes(key));
}

/** Settings that must not be 0, because the cluster could not work. */
const AT_LEAST_ONE: ReadonlySet<Key> = new Set<Key>([
  'maxAttempts',
  'dedupeWindowMs',
  'dedupeWindowMinMs',
  'dedupeEntriesMax',
  'sweepSteps',
  'ackTimeoutMs',
]);

/** True if the setting accepts this value: a whole number, not negative, and not 0 if the setting excludes it. */
export function isValidSetting(key: Key, value: number): boolean {
  return Number.isSafeInteger(value) && value >= (AT_LEAST_ONE.has(key) ? 1 : 0);
}

/** The default settings with these changes. Ignores changes of settings that do not exist at this feature level. */
export function withDefaults(changes: Partial<Settings>, level: number): Settings {
  const settings = { ...DEFAULT_SETTINGS };
  for (const key of settingKeys(level)) {
    const value = changes[key];
    if (value !== undefined) (settings as Record<Key, number>)[key] = value;
  }
  return settings;
}
