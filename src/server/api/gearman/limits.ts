export interface GearmanLimits {
  /** Largest number of connections. Further ones are closed at once. */
  readonly connectionsMax: number;
  /** Largest text command, bytes. */
  readonly lineBytesMax: number;
  /**
   * Maximum number of unanswered requests of one connection. Above it, the connection is not read until some are
   * answered.
   */
  readonly answersWaitingMax: number;
  /**
   * Maximum number of submissions of one connection that wait for an earlier large payload. Above it, the connection
   * is not read.
   */
  readonly submissionsHeldMax: number;
  /** Unsent bytes above which a connection is not read until the client has received some of them. */
  readonly outBytesSoftMax: number;
  /** Time after which a connection with unsent bytes is closed if the client reads nothing, milliseconds. */
  readonly slowReaderMs: number;
  /** Time after which a connection is closed if nothing arrives in the middle of a large packet, milliseconds. */
  readonly slowWriterMs: number;
  /**
   * Idle time after which an upload may be ended to make room for a new one, milliseconds. Applies only while the
   * node accepts no more uploads.
   */
  readonly idleUploadMs: number;
  /** Time for which a submission or another change waits for a leader, milliseconds. */
  readonly submitWaitMs: number;
  /** Time for which a large result waits for a leader or a free upload, milliseconds. After it, the job runs again. */
  readonly resultWaitMs: number;
  /** Time for which a read waits for a leader, milliseconds. */
  readonly readWaitMs: number;
  /** Time after which an unanswered GRAB_JOB gets NO_JOB, milliseconds. Some workers close the connection after 500 ms. */
  readonly grabTimeoutMs: number;
  /** Time for which a job stays reserved for a worker before the other workers are woken, milliseconds. */
  readonly reserveMs: number;
  /** Delay of NO_JOB after a worker was woken to take over the reserved job of another worker, milliseconds. */
  readonly wokenGrabMs: number;
  /** Largest number of jobs that `show jobs` and `show unique jobs` list. */
  readonly showJobsMax: number;
  /** Time after which a connection is closed if its caller is not authenticated and sends no request, milliseconds. */
  readonly unauthenticatedMs: number;
  /**
   * Time between an access error and the end of its connection, milliseconds. A worker that retries without a delay waits for
   * this time before it connects again.
   */
  readonly refusedCloseMs: number;
}

export const DEFAULT_GEARMAN_LIMITS: GearmanLimits = {
  connectionsMax: 50_000,
  lineBytesMax: 8 << 10,
  answersWaitingMax: 1_024,
  submissionsHeldMax: 64,
  outBytesSoftMax: 1 << 20,
  slowReaderMs: 30_000,
  slowWriterMs: 60_000,
  idleUploadMs: 1_000,
  submitWaitMs: 10_000,
  resultWaitMs: 300_000,
  readWaitMs: 5_000,
  grabTimeoutMs: 400,
  reserveMs: 10,
  wokenGrabMs: 100,
  showJobsMax: 100_000,
  unauthenticatedMs: 10_000,
  refusedCloseMs: 1_000,
};

/** Largest function name, bytes. Clients may rely on this value. */
export const FUNCTION_BYTES_MAX = 255;
/**
 * Largest function name that is not UTF-8 text, bytes. The cluster keeps it as two hexadecimal digits for each byte.
 */
export const BINARY_FUNCTION_BYTES_MAX = 125;
/** Largest unique id, bytes. */
export const UNIQUE_BYTES_MAX = 64;
/** Largest client id, bytes. */
export const CLIENT_ID_BYTES_MAX = 255;
/** Largest size of all arguments of a packet except its payload, bytes. */
export const ARGUMENTS_BYTES_MAX = 2_048;
/**
 * Largest WORK_WARNING text, bytes. Longer text is truncated. The text is sent as the message of a progress report.
 */
export const WARNING_BYTES_MAX = 4_096;
/** Shortest retention of a foreground job after its end, milliseconds. Its client must be able to read the result. */
export const FOREGROUND_RETENTION_MS_MIN = 10_000;
/** Namespace of all jobs and workers that use the Gearman protocol. */
export const NAMESPACE = 'default';
/** Prefix of the name of a worker without a client id. The rest of the name is the address of the worker. */
export const UNNAMED_PREFIX = 'gearman-';

/**
 * Time in which a woken worker must send a packet to keep its credit, milliseconds. A worker that stays silent is assumed to be
 * running a job of another server.
 */
export const WAKE_GRACE_MS = 4;

/**
 * Replaces `reserveMs` for a job that began for a GRAB_JOB, but arrived after the NO_JOB of `grabTimeoutMs`. Applies to a worker
 * that has missed such a job: in a slow cluster, a worker with a longer round trip than `reserveMs` would miss every job.
 */
export const BEGUN_RESERVE_MS = 1_000;

/** Age at which a reserved job goes to another worker of the node that asks for a job, milliseconds. A free worker is quicker. */
export const TAKE_OVER_MS = 2;

/** Room for the answer to a text command that lists jobs, queues or workers. */
export const LIST_BYTES = 1 << 20;
