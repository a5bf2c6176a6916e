/** The limits of groups, conditions, windows and durable steps, and the deadline for erasures. */
import { SETTING_BOUNDS } from '../../cluster/state/settings/setting-bounds.js';
import { DEFAULT_SETTINGS } from '../../cluster/state/types.js';
import { bytes, count, ms } from './option.js';

export const RELATION_OPTIONS = {
  'jobs.erasure-deadline-ms': ms(DEFAULT_SETTINGS.erasureDeadlineMs, {
    section: 'Jobs',
    ...SETTING_BOUNDS.erasureDeadlineMs,
    help: 'Time within which the bytes of a deleted job are removed from the disks of all nodes. The nodes erase as for "gearmesh cluster erase", twice in this time. Choose at least an hour. 0: no deadline.',
  }),
  'limits.groups-max': count(DEFAULT_SETTINGS.groupsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.groupsMax,
    help: 'Maximum number of groups, including ended ones. Above 90 % of it, the groups that ended first are deleted before their retention is over. Each group needs about 1 KiB of heap on every node.',
  }),
  'limits.kept-jobs-max': count(DEFAULT_SETTINGS.keptJobsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.keptJobsMax,
    help: 'Maximum number of members of all groups that keep their results, such as workflows. Above 90 % of it, those that ended first are deleted before their retention is over.',
  }),
  'limits.cohorts-max': count(DEFAULT_SETTINGS.cohortsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.cohortsMax,
    help: 'Maximum number of cohorts of unfinished jobs with a group, a condition or a window. Jobs share a cohort if they have the same function, key, group and conditions. A cohort counts once for each condition, and needs about 1 KiB of heap on every node.',
  }),
  'limits.windows-max': count(DEFAULT_SETTINGS.windowsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.windowsMax,
    help: 'Maximum number of open windows of unique keys, which throttles and idempotency keys use. Imports can open as many again. Each window needs about 65 bytes of memory on every node.',
  }),
  'limits.journal-steps-max': count(DEFAULT_SETTINGS.journalStepsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.journalStepsMax,
    help: 'Maximum number of durable steps of a job since its latest restart, and of its messages. Each step takes longer in a long journal.',
  }),
  'limits.journal-bytes-max': bytes(DEFAULT_SETTINGS.journalBytesMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.journalBytesMax,
    help: 'Size of the durable steps and messages of a job from which no further step begins. Values beyond the first 256 KiB are stored as large payloads. Each replay reads all values.',
  }),
};
