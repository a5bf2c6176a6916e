import type { JobInfo } from '../../../src/sdk/client/index.js';

/** The interfaces, with the share of each size that they get. Slow ones get less, so that all take about the same time. */
export const SHARES = {
  typescript: 1,
  python: 0.4,
  go: 1,
  java: 1,
  php: 0.3,
  http: 0.5,
  gearman: 1,
  command: 1,
} as const;
export type Via = keyof typeof SHARES;

/** Ratio of the large input to the small one. */
export const LARGE = 100;

/** What each driver does for a feature, and what the cluster must show afterwards. */
export interface Feature {
  readonly unit: string;
  /** Units of the small input. */
  readonly size: number;
  /** The count of the function's jobs that a scene raises: by one for each unit, or by one in total with `isOneJob`. */
  readonly raises?: 'succeeded' | 'cancelled' | 'waiting';
  readonly isOneJob?: boolean;
  /** True if the scene begins with a waiting job for each unit. */
  readonly needsJobs?: boolean;
  /** Must hold for the newest job of the function. */
  readonly shows?: (job: JobInfo) => boolean;
}

const jobs = (size: number, shows?: Feature['shows']): Feature => ({
  unit: 'job',
  size,
  raises: 'succeeded',
  shows,
});
const oneJob = (unit: string, size: number): Feature => ({ unit, size, raises: 'succeeded', isOneJob: true });

/** Unless a comment differs, a client submits each job with its own call, many at a time, and a worker runs it. */
export const FEATURES: Readonly<Record<string, Feature>> = {
  plain: jobs(50),
  /** Each job has its own key. */
  key: jobs(30, (job) => job.key !== ''),
  unique: jobs(30, (job) => job.uniqueKey !== ''),
  /** A delay of 1 ms. */
  delay: jobs(30),
  /** Five entries. */
  metadata: jobs(30, (job) => Object.keys(job.metadata).length >= 5),
  /** The first attempt throws. */
  retry: jobs(20, (job) => job.attempt === 2),
  /** Ten lines for each job. */
  log: jobs(10, (job) => job.log.includes('line 9')),
  /** Ten reports for each job. */
  progress: jobs(10, (job) => job.progress?.denominator === 10),
  checkpoint: jobs(10),
  /** Five steps for each job. */
  steps: jobs(10),
  /** Each job waits for a signal, which the client sends. */
  signal: jobs(10),
  /** The client waits for each result. */
  run: jobs(20),
  /** As `run`, one job at a time. */
  serial: jobs(5),
  /** The jobs are members of one group, for which the client waits. */
  group: jobs(20, (job) => job.groupId !== ''),
  /** The jobs are the steps of one workflow, each after the previous one. */
  workflow: jobs(5),
  /** The worker starts `cat` for each job. */
  process: jobs(3),
  /** Only submissions, one at a time. */
  submit: { unit: 'job', size: 10, raises: 'waiting' },
  /** Only submissions, as one list. */
  batch: { unit: 'job', size: 100, raises: 'waiting' },
  /** Each job is submitted and then cancelled. */
  cancel: { unit: 'job', size: 10, raises: 'cancelled' },
  'cancel-all': { unit: 'job', size: 100, raises: 'cancelled', needsJobs: true },
  list: { unit: 'job', size: 100, needsJobs: true },
  export: { unit: 'job', size: 100, needsJobs: true },
  /** The client submits one job, and reads its state many times. */
  get: { unit: 'read', size: 20, raises: 'waiting', isOneJob: true },
  /** A set is created and then removed. */
  schedules: { unit: 'schedule', size: 10 },
  /** The worker streams chunks of six bytes to the client. */
  data: oneJob('chunk', 50),
  /** Sequential steps of one job. */
  journal: oneJob('step', 9),
  /** Sequential children of one job. */
  calls: oneJob('child', 7),
  /** Parallel children of one job. */
  map: oneJob('child', 20),
  payload: oneJob('10 kB', 20),
  result: oneJob('10 kB', 20),
  /** A typed payload, with 250 records in each unit. */
  json: oneJob('10 kB', 4),
};
