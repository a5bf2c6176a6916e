import { ofState, type ScrapedMetric } from './scraped-metric.js';

export const ERASURE_METRICS: readonly ScrapedMetric[] = [
  ofState(
    'gearmesh_erased_timestamp_seconds',
    'Unix time before which no deleted job has bytes in the files of this node. 0 before its first erasure.',
    ({ erasure }) => erasure.erasedWall / 1000,
  ),
  ofState(
    'gearmesh_erasure_deadline_seconds',
    'The setting jobs.erasure-deadline-ms. Absent without a deadline.',
    ({ erasure }) => erasure.deadlineMs / 1000 || null,
  ),
];
