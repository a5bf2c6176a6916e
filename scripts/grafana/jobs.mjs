// The rows of the dashboard for Grafana about jobs and workers.
import { graph, row } from './panels.mjs';
import { chosen, current, growth, ofFunctions, peak, perSecond } from './queries.mjs';

export const JOBS = [
  row(12, 'Queues'),
  graph({
    id: 13,
    title: 'Waiting jobs',
    description:
      'Number of waiting jobs in the twenty longest queues. If a queue keeps growing, it has too few workers or is paused. Each point is the highest value of its interval.',
    width: 8,
    stacked: true,
    lines: {
      '{{namespace}}/{{function}}': `topk(20, sum by (namespace, function) (max by (namespace, function, priority) (${peak(chosen('gearmesh_queue_waiting_jobs'))})))`,
    },
  }),
  graph({
    id: 14,
    title: 'Oldest waiting job',
    description:
      'Age of the oldest job that waits for a worker. Each point is the highest value of its interval.',
    width: 8,
    unit: 's',
    lines: {
      '{{namespace}}/{{function}}': `topk(20, max by (namespace, function) (${peak(chosen('gearmesh_queue_oldest_age_seconds'))}))`,
    },
  }),
  graph({
    id: 15,
    title: 'Scheduled and running',
    description:
      'Jobs that wait for their start time or for the next attempt, and jobs that workers are running. The demand adds to the running jobs those that could start now.',
    width: 8,
    lines: {
      scheduled: `sum(${ofFunctions('gearmesh_queue_scheduled_jobs')})`,
      running: `sum(${ofFunctions('gearmesh_queue_running_jobs')})`,
      demand: `sum(${ofFunctions('gearmesh_queue_demand_slots')})`,
      'of the scheduled: in backoff': `sum(${ofFunctions('gearmesh_queue_backoff_jobs')})`,
    },
  }),
  graph({
    id: 16,
    title: 'Failed jobs',
    description:
      'Jobs that ended as failed, without another attempt. Every node counts the same jobs, so the values of the nodes are not added. A restart of a node causes no jump.',
    width: 6,
    unit: 'ops',
    interval: '1m',
    lines: { '{{namespace}}/{{function}}': `topk(20, ${perSecond(chosen('gearmesh_jobs_failed_total'))})` },
  }),
  graph({
    id: 17,
    title: 'Failed attempts and lost leases',
    description:
      'A lease is lost if its worker disappears or stalls while it runs the job. If the job has attempts left, it then runs again. Every node counts the same jobs, so the values of the nodes are not added. A restart of a node causes no jump.',
    width: 6,
    unit: 'ops',
    interval: '1m',
    lines: {
      'attempts failed': `sum(${perSecond(chosen('gearmesh_attempts_failed_total'))})`,
      retried: `sum(${perSecond(chosen('gearmesh_jobs_retried_total'))})`,
      'leases lost': `sum(${perSecond(chosen('gearmesh_leases_lost_total'))})`,
      expired: `sum(${perSecond(chosen('gearmesh_jobs_expired_total'))})`,
    },
  }),
  graph({
    id: 18,
    title: 'Rejected and failed requests',
    description:
      'Errors by their reason, which docs/reference/errors.md explains. For LIMIT_REACHED, see "Use of limits". For NO_LEADER, see "Replication".',
    width: 6,
    unit: 'reqps',
    lines: { '{{reason}}': 'sum by (reason) (rate(gearmesh_errors_total[$__rate_interval]))' },
  }),
  graph({
    id: 42,
    title: 'Schedules',
    description:
      'Firings of schedules: a job was created, an existing job had the same unique key (coalesced), a limit prevented the job (skipped), the time was too long ago (missed), or an earlier job had not ended (overlapped). gearmesh schedules list shows the schedule and the limit.',
    width: 6,
    interval: '1m',
    lines: { '{{outcome}}': growth('gearmesh_schedule_firings_total', 'max by (outcome)') },
  }),
  graph({
    id: 67,
    title: 'Unacknowledged failed jobs',
    description:
      'Failed jobs that have not been retried, deleted or acknowledged. "gearmesh jobs failures" groups them by their errors.',
    width: 8,
    lines: { '{{namespace}}/{{function}}': `topk(20, ${ofFunctions('gearmesh_queue_unacknowledged_jobs')})` },
  }),
  graph({
    id: 68,
    title: 'Evicted failed jobs',
    description:
      'Failed jobs that were deleted early because of limits.retained-jobs-max or limits.retained-bytes-max. They can no longer be retried.',
    width: 8,
    unit: 'ops',
    interval: '1m',
    lines: {
      '{{namespace}}/{{function}}': `topk(20, ${perSecond(chosen('gearmesh_jobs_failed_evicted_total'))})`,
    },
  }),
  graph({
    id: 117,
    title: 'Evictions',
    description:
      'Ended jobs that were deleted before the end of their retention, by cause. Their results can no longer be read.',
    width: 8,
    unit: 'ops',
    interval: '1m',
    lines: { '{{cause}}: {{state}}': perSecond('gearmesh_jobs_evicted_total', 'max by (cause, state)') },
  }),
  graph({
    id: 60,
    title: 'Jobs held by limits',
    description:
      'Waiting jobs that more workers would not start. Those with the reason key-failed wait until a failed job is retried or deleted. gearmesh jobs explain ID names the limit of one job.',
    width: 8,
    lines: {
      '{{reason}}': `sum by (reason) (max by (namespace, function, reason) (${current(chosen('gearmesh_queue_held_jobs'))}))`,
    },
  }),
  graph({
    id: 61,
    title: 'Use of concurrency limits',
    description: 'Running jobs relative to the concurrency limit of their function.',
    width: 8,
    unit: 'percentunit',
    lines: {
      '{{namespace}}/{{function}}': `topk(10, ${ofFunctions('gearmesh_queue_running_jobs')} / (${ofFunctions('gearmesh_queue_running_max')} > 0))`,
    },
  }),
  graph({
    id: 62,
    title: 'Keys',
    description: 'Keys in use. gearmesh queues keys FUNCTION lists them.',
    width: 8,
    lines: { '{{namespace}}/{{function}}': `topk(10, ${ofFunctions('gearmesh_queue_keys')})` },
  }),
  graph({
    id: 63,
    title: 'Lateness of schedules',
    description: 'Time by which the latest firing of a schedule was late.',
    width: 8,
    unit: 's',
    lines: { late: 'max(gearmesh_schedule_late_seconds)' },
  }),
  graph({
    id: 64,
    title: 'Time zone data',
    description:
      'Nodes by version of the time zone data: the data that schedules use (cluster), and that of Node.js (node).',
    width: 8,
    lines: { '{{of}} {{version}}': 'count by (of, version) (gearmesh_zone_data_info)' },
  }),
  graph({
    id: 65,
    title: 'Plain HTTP calls',
    description: 'Calls under /v1 per second, by status.',
    width: 8,
    unit: 'reqps',
    lines: { '{{status}}': 'sum by (status) (rate(gearmesh_http_calls_total[$__rate_interval]))' },
  }),

  row(69, 'Groups and unique keys'),
  graph({
    id: 70,
    title: 'Groups',
    description: 'Stored groups of all namespaces by state. An ended group counts until it is deleted.',
    width: 12,
    lines: { '{{state}}': `max by (state) (${current('gearmesh_groups')})` },
  }),
  graph({
    id: 71,
    title: 'Blocked jobs, kept jobs, cohorts and windows',
    description:
      'For all namespaces: jobs that wait for other jobs or groups, members of groups with keep, cohorts, and open windows of throttles and idempotency keys. The panel "Use of limits" compares the last three with their limits.',
    width: 12,
    lines: {
      'blocked jobs': `max(${current('gearmesh_jobs_blocked')})`,
      'kept jobs': `max(${current('gearmesh_jobs_kept_by_groups')})`,
      cohorts: `max(${current('gearmesh_cohorts')})`,
      windows: `max(${current('gearmesh_unique_windows')})`,
    },
  }),
  graph({
    id: 72,
    title: 'Cancelled and skipped jobs',
    description:
      'For all functions. SKIPPED follows from the failure of a predecessor or a group. NOT_NEEDED and SUPERSEDED are normal results of workflows and debounce.',
    width: 12,
    unit: 'ops',
    interval: '1m',
    lines: {
      cancelled: `clamp_min(sum(${perSecond('gearmesh_jobs_cancelled_total')}) - (sum(${perSecond('gearmesh_jobs_skipped_total', 'max by (code)')}) or vector(0)), 0)`,
      '{{code}}': perSecond('gearmesh_jobs_skipped_total', 'max by (code)'),
    },
  }),
  graph({
    id: 73,
    title: 'Submissions that created no job',
    description:
      'For all functions: submissions that joined a job with the same unique key, and those among them that replaced its payload.',
    width: 12,
    unit: 'ops',
    interval: '1m',
    lines: {
      joined: `sum(${perSecond('gearmesh_jobs_coalesced_total')})`,
      replaced: perSecond('gearmesh_jobs_replaced_total', 'max'),
    },
  }),

  row(19, 'Workers'),
  graph({
    id: 20,
    title: 'Worker sessions',
    description:
      'Number of workers that are connected to each node. Workers that moved to another node usually stay there when their first node returns.',
    width: 8,
    stacked: true,
    lines: { '{{instance}}': 'gearmesh_node_sessions' },
  }),
  graph({
    id: 21,
    title: 'Credits and stuck slots',
    description:
      'Free credits: the number of jobs that can be assigned to the connected workers now. 0: all workers are busy. A slot is stuck if its handler still runs after the end of its attempt.',
    width: 8,
    stacked: true,
    lines: { '{{instance}}': 'gearmesh_node_credits', '{{instance}} stuck': 'gearmesh_node_stuck_slots' },
  }),
  graph({
    id: 22,
    title: 'Workers of each function',
    description:
      'Number of workers that offer each function. Without a worker, the jobs of a function do not start. Paused queues are shown as well.',
    width: 8,
    lines: {
      '{{namespace}}/{{function}}': `topk(20, ${ofFunctions('gearmesh_queue_workers')})`,
      '{{namespace}}/{{function}} paused': `${ofFunctions('gearmesh_queue_paused')} == 1`,
    },
  }),
];
