/** Limits of the gRPC server of one node. Limits of the cluster are in the replicated settings. */
export interface ApiLimits {
  /** Largest request message, bytes. A larger one is rejected as soon as its length is known. */
  readonly messageBytesMax: number;
  /** Largest request message of an open method, which needs no credential, bytes. */
  readonly openMessageBytesMax: number;
  /** Maximum number of concurrent calls of open methods on one connection, in the access mode `enforce`. */
  readonly openCallsPerConnectionMax: number;
  /** Time for a client to end its side of a rejected call, milliseconds. Then the stream is reset. */
  readonly rejectedCallMs: number;
  /** Maximum number of jobs in one call of SubmitJobs or one frame of SubmitStream. */
  readonly jobsPerCallMax: number;
  /** Maximum number of unanswered frames of one SubmitStream. At the limit, the stream is not read. */
  readonly submitFramesInFlightMax: number;
  /**
   * Maximum number of jobs that wait in the node to be sent over one Work stream. Further credit of the worker is passed to the
   * cluster only after these jobs have been sent.
   */
  readonly assignmentsWaitingMax: number;
  /** Size at which a frame to a worker is finished and the next one begins, bytes. A worker acknowledges only whole frames. */
  readonly serveFrameBytes: number;
  /** Longest time for which a client may leave waiting data unread, milliseconds. Then its call fails. */
  readonly slowReaderMs: number;
  /** Default interval between heartbeats on a Work stream, milliseconds. */
  readonly heartbeatMs: number;
  /** Maximum number of bytes that wait for a client that follows a job. Above it, data chunks are replaced by a gap. */
  readonly followBytesMax: number;
  /** Maximum number of jobs that one SubmitStream follows. The client follows further jobs with WatchJob. */
  readonly followedPerStreamMax: number;
  /** Maximum size of the unsent events of one SubmitStream, bytes. Above it, a job with a new event is no longer followed. */
  readonly followedBytesPerStreamMax: number;
  /** Approximate maximum size of one page of a list, bytes. */
  readonly pageBytes: number;
  /** Maximum number of records that are searched for one page of jobs or schedules. */
  readonly listBudget: number;
  /** Maximum number of connections to the gRPC port. */
  readonly connectionsMax: number;
  /** Maximum number of connections in the HTTP/2 handshake. If another one arrives, the oldest of them is closed. */
  readonly handshakesMax: number;
  /** Maximum duration of the HTTP/2 handshake of a new connection, milliseconds. */
  readonly handshakeMs: number;
  /** Idle timeout of connections, milliseconds. A connection without calls is closed after one to two times this value. */
  readonly connectionIdleMs: number;
  /** Longest wait for clients to confirm that their connection is closing, milliseconds. */
  readonly retireMs: number;
  /** Maximum number of concurrent calls on one connection. */
  readonly streamsPerConnectionMax: number;
  /** HTTP/2 window of an upload, bytes: the client sends at most one window per round trip. */
  readonly uploadWindowBytes: number;
  /** An upload fails after a period of this length without a byte, milliseconds. */
  readonly slowWriterMs: number;
  /** Maximum number of bytes of a download that wait for a slow client. Also the smallest `DownloadWindow`. */
  readonly downloadBytesWaiting: number;
  /** Interval between updates of the health status, milliseconds. */
  readonly healthPollMs: number;
  /** Time without a leader after which the health status is NOT_SERVING, milliseconds. */
  readonly leaderlessMs: number;
  /** Interval between HTTP/2 keepalive pings, milliseconds. */
  readonly keepaliveMs: number;
  /** Time for the answer to a keepalive ping, milliseconds. */
  readonly keepaliveTimeoutMs: number;
  /** A call is aborted this many milliseconds before its deadline, so that the answer still arrives in time. */
  readonly deadlineMarginMs: number;
}

export const DEFAULT_API_LIMITS: ApiLimits = {
  messageBytesMax: 4 << 20,
  openMessageBytesMax: 4 << 10,
  openCallsPerConnectionMax: 100,
  rejectedCallMs: 1_000,
  jobsPerCallMax: 10_000,
  submitFramesInFlightMax: 256,
  assignmentsWaitingMax: 256,
  serveFrameBytes: 56 << 10,
  slowReaderMs: 30_000,
  heartbeatMs: 5_000,
  followBytesMax: 1 << 20,
  followedPerStreamMax: 100_000,
  followedBytesPerStreamMax: 32 << 20,
  pageBytes: 1 << 20,
  listBudget: 10_000,
  connectionsMax: 50_000,
  handshakesMax: 1_024,
  handshakeMs: 5_000,
  connectionIdleMs: 30 * 60_000,
  retireMs: 1_000,
  streamsPerConnectionMax: 1_000,
  uploadWindowBytes: 1 << 20,
  slowWriterMs: 60_000,
  downloadBytesWaiting: 512 << 10,
  healthPollMs: 1_000,
  leaderlessMs: 3_000,
  keepaliveMs: 30_000,
  keepaliveTimeoutMs: 10_000,
  deadlineMarginMs: 100,
};

/** Maximum sizes of single fields, bytes of UTF-8. Part of the API, therefore not configurable. */
export const NAME_BYTES_MAX = 255;
export const METADATA_BYTES_MAX = 8 * 1024;
export const TEXT_BYTES_MAX = 4 * 1024;
export const UNIQUE_KEY_BYTES_MAX = 1024;

/** Maximum number of bytes in one message of an upload or download. Equals the chunk size of blobs, which avoids copies. */
export const CHUNK_BYTES_MAX = 128 * 1024;

const SECOND = 1_000;
const DAY = 86_400_000;
export const DURATION_MS_MAX = 365 * DAY;
export const DELAY_MS_MAX = 3_650 * DAY;
export const ATTEMPTS_MAX = 10_000;
export const MULTIPLIER_MAX = 1_000;
export const FAILURE_GROUPS_MAX = 1_000;
export const LEASE_MS_MIN = SECOND;
export const LEASE_MS_MAX = DAY;
export const LEASE_MS_DEFAULT = 60 * SECOND;
export const LEASE_WAIT_MS_MAX = 300 * SECOND;
export const LEASES_MAX = 1_000;
/** Default maximum size of an answer to LeaseJobs, bytes: the largest message that gRPC clients accept by default. */
export const LEASE_BYTES_DEFAULT = 4 << 20;
export const LEASE_BYTES_MAX = 64 << 20;
/** Part of the size of an answer to LeaseJobs that is reserved for the fields other than the assignments, bytes. */
export const LEASE_HEAD_BYTES = 128;
export const HEARTBEAT_MS_MIN = SECOND;
export const HEARTBEAT_MS_MAX = 600 * SECOND;
export const JOBS_PAGE_DEFAULT = 100;
export const JOBS_PAGE_MAX = 1_000;
export const SCHEDULES_PAGE_DEFAULT = 100;
export const SCHEDULES_PAGE_MAX = 1_000;
export const QUEUES_PAGE_DEFAULT = 1_000;
export const QUEUES_PAGE_MAX = 10_000;
export const KEYS_PAGE_DEFAULT = 100;
export const KEYS_PAGE_MAX = 1_000;
/** Functions of a shared limit. Each start compares the turns of all of them. */
export const SHARED_FUNCTIONS_MAX = 64;
export const ACCESS_PAGE_DEFAULT = 100;
export const ACCESS_PAGE_MAX = 1_000;
export const TOKEN_LIFETIME_MS_MAX = 3_650 * DAY;
export const WATCHED_FUNCTIONS_MAX = 1_000;

/** Size of the items of one set-up, which must fit into an entry of the log. */
export const SET_UP_BYTES_MAX = 512 << 10;
