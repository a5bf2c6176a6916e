import type { Figures, FunctionSort, Views } from '../../../server/dashboard-backend/view-types.js';
import { isoTime } from '../../../shared/base/time/date-time.js';

/** The views of the dashboard that `gearmesh top` shows. */
export interface Board extends Pick<Views, 'status' | 'overview' | 'functions'> {
  /** Absent until it has arrived, and if the caller may not see it. */
  readonly history?: Views['history'];
  readonly cluster: string;
  readonly node: string;
}

/** Selects the rows of the table. */
export interface Selection {
  /** Names are sorted in ascending order, and numbers in descending order. */
  readonly sort: FunctionSort;
  /** Text in the name; '' for all. */
  readonly find: string;
  /** Undefined: all namespaces. */
  readonly namespace: string | undefined;
  /** Number of skipped rows. */
  readonly from: number;
  readonly rows: number;
}

/** Output of `--json`. Unlike the views, it is stable: fields may be added, but never renamed or removed. */
export function boardJson({ status, overview, functions, cluster, node }: Board): object {
  const { nodes, workers, timeToStart } = overview;
  return {
    summary: status.problems[0]?.text ?? status.healthy,
    cluster,
    node,
    at: isoTime(status.now),
    problem_count: status.problemCount,
    problems: status.problems.map(({ kind, severity, text, since, target }) => ({
      kind,
      severity,
      text,
      since: isoTime(since),
      namespace: target?.namespace ?? null,
      function: target?.function ?? null,
    })),
    totals: figuresJson(overview),
    time_to_start_ms: timeToStart && { median: timeToStart.medianMs, p95: timeToStart.p95Ms },
    workers: workers && { count: workers.count, slots: workers.slots },
    nodes: nodes && { online: nodes.online, total: nodes.total, can_lose: nodes.canLose },
    functions: functions.rows.map((row) => ({
      namespace: row.namespace,
      function: row.function,
      ...figuresJson(row),
      workers: row.workers,
      paused: row.paused,
      problem: row.problem,
      unacknowledged: row.unacknowledged,
    })),
    more: functions.total > functions.rows.length,
  };
}

function figuresJson(figures: Figures): object {
  return {
    waiting: figures.waiting,
    held: figures.held,
    scheduled: figures.scheduled,
    in_backoff: figures.inBackoff,
    running: figures.running,
    oldest_waiting_since: isoTime(figures.oldestAt),
    accepted_per_second: figures.acceptedPerSecond,
    succeeded_per_second: figures.succeededPerSecond,
    failed_per_minute: figures.failedPerMinute,
  };
}
