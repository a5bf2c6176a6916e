/** Metrics of groups, conditions and the rules for unique keys. */
import { labelled, ofState, type ScrapedMetric } from './scraped-metric.js';

export const GROUP_METRICS: readonly ScrapedMetric[] = [
  labelled(
    'gearmesh_groups',
    'Stored groups, including nested ones, by state: open, closed, succeeded, failed or cancelled.',
    'state',
    ({ state }) => Object.entries(state?.counts.groups ?? {}),
  ),
  ofState(
    'gearmesh_jobs_blocked',
    'Scheduled jobs that wait for other jobs or for groups.',
    (s) => s.counts.blockedJobs,
  ),
  ofState(
    'gearmesh_jobs_kept_by_groups',
    'Members of groups with keep, including workflows. limits.kept-jobs-max limits them.',
    (s) => s.counts.keptJobs,
  ),
  ofState(
    'gearmesh_cohorts',
    'Combinations of function, key, group and conditions among unfinished jobs, each counted once for each condition. limits.cohorts-max limits them.',
    (s) => s.counts.cohorts,
  ),
  ofState(
    'gearmesh_unique_windows',
    'Open windows of throttles and idempotency keys. limits.windows-max limits them.',
    (s) => s.counts.windows,
  ),
  labelled(
    'gearmesh_jobs_skipped_total',
    'Jobs that the cluster has cancelled by a rule, by their code. SKIPPED: a predecessor or the group has not succeeded. NOT_NEEDED: the job was meant for a failure that did not occur. SUPERSEDED: a newer job with the same unique key took its place.',
    'code',
    ({ state }) => {
      if (state === null) return [];
      const { jobsSkipped, jobsNotNeeded, jobsSuperseded } = state.counts;
      const byCode = { SKIPPED: jobsSkipped, NOT_NEEDED: jobsNotNeeded, SUPERSEDED: jobsSuperseded };
      return Object.entries(byCode);
    },
  ),
  ofState(
    'gearmesh_jobs_replaced_total',
    'Submissions that replaced the payload of a waiting job, as with debounce. They also count in gearmesh_jobs_coalesced_total.',
    (s) => s.counts.jobsReplaced,
  ),
];
