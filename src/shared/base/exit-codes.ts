/** Exit codes of the commands. Scripts rely on them: the meaning of a number never changes. */
export const EXIT_CODES = {
  OK: { code: 0, meaning: 'success' },
  FAILED: {
    code: 1,
    meaning: 'the job or group failed, was cancelled or expired; or another error occurred',
  },
  USAGE: { code: 2, meaning: 'invalid command line, setting or field of a request' },
  NOT_FOUND: { code: 3, meaning: 'job, group, queue, schedule, node, token or grant not found' },
  UNAVAILABLE: {
    code: 4,
    meaning: 'no node is reachable, or the cluster has no leader; nothing was changed',
  },
  TIMEOUT: { code: 5, meaning: 'timed out (see --timeout)' },
  PERMISSION: { code: 6, meaning: 'permission denied or not authenticated' },
  CONFLICT: {
    code: 7,
    meaning: 'not possible in the present state of the job, group, queue, node or cluster',
  },
  LIMIT: { code: 8, meaning: 'limit reached, or payload too large' },
  UNKNOWN: {
    code: 9,
    meaning:
      'outcome unknown: the change may have been applied; repeat a submission with the same --id, unless the id is reported as too old',
  },
  DRIFT: { code: 10, meaning: '`apply --dry-run` has found differences between the file and the cluster' },
  DEFECT: { code: 70, meaning: 'internal error: a defect in Gearmesh' },
  INTERRUPTED: { code: 130, meaning: 'stopped by Ctrl-C or SIGTERM before the command was done' },
  TERMINATED: { code: 143, meaning: 'ended immediately by a second SIGTERM' },
} as const;

export type ExitName = keyof typeof EXIT_CODES;
