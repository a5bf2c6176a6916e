import type { Figures } from '../limits.js';
import type { Places } from '../places.js';
import type { Shape } from './shape.js';

/** Another system that is compared with Gearmesh. */
export interface Peer {
  /** Name for `--peers`, such as `beanstalkd`. */
  readonly name: string;
  /** Where an acknowledged job is stored, in one line. */
  readonly durability: string;
  /** Returns the reason why the system cannot be measured on this machine; null if it can. */
  missing(): Promise<string | null>;
  /** Starts the servers, and runs a load as warm-up. `places` has no effect with a single server. Only a store supports `isSecure`. */
  start(places: Places, isSecure?: boolean): Promise<ShapedPeer>;
  /** True if the system is no job server. It runs only the loads that name it. */
  readonly isStore?: boolean;
}

/** A system whose loads can have any shape. The default is `PIPELINED`. */
export interface ShapedPeer extends RunningPeer {
  submitFor(seconds: number, shape?: Shape): Promise<Load>;
  cyclesFor(seconds: number, shape?: Shape): Promise<Load>;
  /** Fills the queue, and lets workers of this shape empty it. Their driver must have `Consumer.go`. */
  drainFor(seconds: number, shape: Shape): Promise<Load>;
}

export interface RunningPeer {
  readonly version: string;
  /** Process ids of the servers. They change when `purge` or `failover` restarts a server. */
  readonly pids: readonly number[];
  /** Description of how `submitManyFor` sends 100 jobs together, in one line. */
  readonly batches: string;
  /**
   * Submits one job per call, with 8 connections and 64 pending calls on each. Rejects if the servers do not have all accepted
   * jobs afterwards.
   */
  submitFor(seconds: number): Promise<Load>;
  /** Like `submitFor`, but in batches of 100 jobs, with 4 pending batches on each connection. */
  submitManyFor(seconds: number): Promise<Load>;
  /**
   * Runs whole cycles: jobs are submitted as by `submitFor`, and completed by 8 workers that hold up to 64 jobs each. Rejects if
   * the numbers of accepted and completed jobs differ, or if a job is left.
   */
  cyclesFor(seconds: number): Promise<Load>;
  /** Submits single jobs one after the other. Returns the time from each submission to the start of the job, in milliseconds. */
  starts(options: StartsOptions): Promise<readonly number[]>;
  /**
   * Kills the leader `times` times. Returns the times from kill(2) to the reply of a submission sent afterwards, in milliseconds.
   * Absent for systems with a single server.
   */
  failover?(times: number): Promise<readonly number[]>;
  /** Removes all jobs. */
  purge(): Promise<void>;
  /** Stops the servers and removes their data. */
  stop(): Promise<void>;
}

export interface StartsOptions {
  readonly count: number;
  /** Pause before the next submission, after a job was acknowledged and has reached its handler. */
  readonly paceMs: number;
  /**
   * Background load: jobs per second that are submitted and completed in another queue of the same servers. Absent or 0: none.
   */
  readonly background?: number;
}

/** Result of a load. */
export interface Load {
  readonly jobs: number;
  readonly seconds: number;
  /** CPU time of the clients and workers per job, in microseconds. */
  readonly clientUs: number;
  /** Share of a core that the busiest client process used. Near 1, the client was the bottleneck. */
  readonly busiestClient: number;
  /** Latency of each call, in milliseconds. Absent if it was not measured. */
  readonly waits?: readonly number[];
  /** As in `LoadResult`. */
  readonly firstMs?: number;
  /** Work of the servers, without that for opening and closing the connections: see `perJob`. */
  readonly counts?: { readonly figures: Figures; readonly text: string };
}
