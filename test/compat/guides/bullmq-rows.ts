import { FLOWS } from './bullmq-flows.js';
import { OPTIONS } from './bullmq-options.js';
import { QUEUE } from './bullmq-queue.js';
import { WORKER } from './bullmq-worker.js';

export const BULLMQ = [...QUEUE, ...OPTIONS, ...WORKER, ...FLOWS];

/** Rows that name an equivalent without an effect on jobs. Rows that begin with "none" or "not needed" need no entry. */
export const BULLMQ_NOT_RUN = [
  'objects',
  '`connection`',
  '`telemetry`',
  '`exportPrometheusMetrics`',
  '`ready`, `closed`, `error`',
  // These rows only link to limits that a job cannot set.
  '`keepLogs`, `stackTraceLimit`',
  '`sizeLimit`',
];
