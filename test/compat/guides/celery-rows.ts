import type { Comparison } from './comparison.js';

const REVOKE = '`revoke`';

/** The comparisons, by their names in celery_rows.py. A pair is the end of the task and the number of its runs. */
export const CELERY: Readonly<Record<string, Comparison>> = {
  death: {
    rows: { 'a worker dies during a task': 'runs again' },
    theirs: ['failed', 1],
    ours: ['succeeded', 2],
  },
  exception: { rows: { 'an exception': 'retries for about a day' }, theirs: ['failed', 1], ours: 'retried' },
  max_retries: { rows: { '`max_retries=3`': '`attempts=4`' }, both: ['failed', 4] },
  'default delay': {
    rows: { '`default_retry_delay`, by default 180 seconds': 'Backoff(initial=180, multiplier=1, jitter=0)' },
    both: [180, 180, 180],
  },
  backoff: {
    rows: { '`retry_backoff`, `retry_backoff_max`, `retry_jitter`': 'Backoff(initial=…, max=…, jitter=…)' },
    both: [100, 200, 400],
  },
  autoretry_for: { rows: { '`autoretry_for`': '`PermanentError`' }, both: ['failed', 1] },
  retry: {
    rows: {
      '`self.retry(countdown=…)`': 'Set `attempts=4`',
      '`bind=True`, `self.request.id`, `self.request.retries`': '`ctx.attempt - 1`',
    },
    both: ['0', '1', '2', '3'],
  },
  soft_time_limit: {
    rows: { '`soft_time_limit`': 'is retried' },
    theirs: ['failed', 1],
    ours: ['succeeded', 2],
  },
  time_limit: { rows: { '`time_limit`': 'is retried' }, theirs: ['failed', 1], ours: ['succeeded', 2] },
  expires: { rows: { '`expires`': 'only the first attempt' }, both: ['not run', 0] },
  task_id: { rows: { '`task_id` against duplicates': 'Celery itself runs both' }, theirs: 2, ours: 1 },
  ignore_result: {
    rows: { '`result_expires`, `ignore_result`': 'raises `NOT_FOUND`' },
    theirs: 'PENDING',
    ours: 'NOT_FOUND',
  },
  'revoke waiting': { rows: { [REVOKE]: '`cancel`' }, both: ['not run', 0] },
  'revoke running': {
    rows: { [REVOKE]: 'also interrupts a running job' },
    theirs: ['succeeded', 1],
    ours: ['cancelled', 1],
  },
};

/** Rows that delete, retry or deduplicate. */
export const CELERY_NEEDS_TEST = /retr[yi]|attempts|again\]|duplicates|expires|revoke|retention|time_limit/;
