import type { Refused } from '../launcher/messages.js';

/** The output of `gearmesh agent status --json`. Counters begin at the start of the agent process. */
export interface AgentStatus {
  readonly name: string;
  /** `running`: the agent has no functions, and therefore no session. */
  readonly state: 'connecting' | 'connected' | 'running' | 'stopping';
  /** Node of the session; '' without a connection. */
  readonly node: string;
  /** Latest error of the connection; '' if there is none. */
  readonly error: string;
  readonly launcher_pid: number;
  readonly agent_pid: number;
  /** Number of agent processes that the launcher has replaced. */
  readonly restarts: number;
  /** Problems of the latest reload; empty if it succeeded. */
  readonly reload_problems: readonly string[];
  readonly functions: readonly FunctionStatus[];
  readonly programs: readonly ProgramStatus[];
  readonly refused: readonly Refused[];
  /** Null without a local Gearman port. */
  readonly gearman: GearmanStatus | null;
}

export interface ProgramStatus {
  readonly name: string;
  readonly user: string;
  /** `crashing`: a copy has failed, and no successor is ready. `exited`: `restart` allows no further start. */
  readonly state: 'starting' | 'running' | 'crashing' | 'stopping' | 'stopped' | 'exited';
  /** Latest failure of a copy, or why the backlog is unknown; otherwise ''. */
  readonly problem: string;
  readonly min_copies: number;
  readonly max_copies: number;
  readonly wanted_copies: number;
  /** Includes old copies that have not ended yet. */
  readonly copies: readonly CopyStatus[];
  /** Numbers of copies that have exited normally, have failed, and were replaced for their memory or age. */
  readonly exits: number;
  readonly crashes: number;
  readonly recycled: number;
}

export interface CopyStatus {
  readonly number: number;
  /** 0 until the program is executed. */
  readonly pid: number;
  /** `draining`: the copy finishes a Gearman job. `stopping`: it has got the stop signal. */
  readonly state: 'starting' | 'running' | 'draining' | 'stopping';
  readonly age_ms: number;
}

export interface GearmanStatus {
  readonly address: string;
  readonly connections: number;
  /** Number of connections of users without permission. */
  readonly rejected: number;
  /** Latest error of a connection to a node; '' once a node has answered after it. */
  readonly error: string;
}

export interface FunctionStatus {
  readonly name: string;
  readonly user: string;
  /** `draining`: the function was removed, or the agent stops. */
  readonly state: 'ready' | 'starting' | 'paused' | 'crashing' | 'draining';
  /** Reason of the pause or the crash; otherwise ''. */
  readonly problem: string;
  readonly at_once: number;
  readonly running: number;
  /** Number of running commands; with `keep`, number of current copies. */
  readonly processes: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly released: number;
  readonly lost: number;
  readonly pauses: number;
  /** Number of copies that were replaced, except by a reload. */
  readonly restarts: number;
}
