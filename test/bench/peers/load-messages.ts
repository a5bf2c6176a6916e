import type { Queue } from './driver.js';
import type { DriverName } from './shape.js';

export interface SubmitConfig {
  readonly kind: 'submit';
  readonly driver: DriverName;
  readonly queue: Queue;
  /** Servers. The connections are spread over them. */
  readonly addresses: readonly string[];
  readonly connections: number;
  /** Number of pending calls on each connection. */
  readonly inFlight: number;
  readonly payloadBytes: number;
  /** True: each connection submits two jobs before the load. */
  readonly sendsFirst: boolean;
  /** Number of jobs in each call. 1 uses the call for single jobs. */
  readonly batch: number;
  /** Duration of the load; null: until the command `stop`. */
  readonly seconds: number | null;
  /** Largest number of submitted jobs that are not completed yet, to keep the queue short; null: no limit. */
  readonly backlog: number | null;
  /** Rate of the submissions; null: as many as possible. */
  readonly perSecond: number | null;
}

export interface WorkConfig {
  readonly kind: 'work';
  readonly driver: DriverName;
  readonly queue: Queue;
  readonly addresses: readonly string[];
  readonly connections: number;
  /** Number of jobs that each connection may hold at the same time. */
  readonly credits: number;
  /** If not null, the process also submits single jobs and measures the time until each starts. */
  readonly probe: {
    /** Number of unmeasured jobs at the beginning. They follow each other without delay. */
    readonly warm: number;
    /** Number of measured jobs. */
    readonly count: number;
    /** Time between a measured job and the next submission. */
    readonly paceMs: number;
  } | null;
}

export type LoadConfig = SubmitConfig | WorkConfig;

/** Messages to a load process. */
export type LoadCommand =
  | { readonly type: 'open'; readonly config: LoadConfig }
  | { readonly type: 'go' }
  /** For a process that submits: the number of jobs completed so far in this load, divided by the number of such processes. */
  | { readonly type: 'worked'; readonly jobs: number }
  /** Ends the load. The process still waits for pending calls. */
  | { readonly type: 'stop' }
  /**
   * Closes the connections. Sent only after the servers have confirmed that no job is left: if a connection closes too early, a
   * server may lose its last messages.
   */
  | { readonly type: 'close' };

/** Messages from a load process. */
export type LoadReport =
  /** The connections are open. */
  | { readonly type: 'ready' }
  /** Number of jobs that this process has completed so far. */
  | { readonly type: 'worked'; readonly jobs: number }
  /** Time until each measured job started, in milliseconds. Sent after the last of them has ended. */
  | { readonly type: 'probed'; readonly times: Float64Array }
  | { readonly type: 'done'; readonly result: LoadResult }
  /** The connections are closed. */
  | { readonly type: 'closed' };

export interface LoadResult {
  /** Number of accepted or, for workers, completed jobs. */
  readonly jobs: number;
  /** Time from `go` to the last reply. */
  readonly seconds: number;
  /** CPU time of the process in this time, in microseconds. */
  readonly cpuUs: number;
  /** Latency of each call, in milliseconds. Empty for workers. */
  readonly waits: Float64Array;
  /** With `sendsFirst`: the median time by which the first submission of a connection exceeds its second, in milliseconds. */
  readonly firstMs?: number;
}

/** Longest wait of a load process for a reply. After this time the process exits with an error, and the measurement fails. */
export const STUCK_MS = 60_000;

/** One load inside a load process. The methods are called for the commands with the same names. */
export interface Task {
  open(): Promise<void>;
  go(): void;
  worked(jobs: number): void;
  stop(): void;
  close(): Promise<void>;
}
