/** Messages between the launcher and the agent process. No message to the launcher contains a user, a program or a path. */
import type { JobFacts } from './job-facts.js';

/** Descriptor of the agent process that reaches its end when the guard has cleaned up after the launcher. */
export const GUARD_DESCRIPTOR = 4;

export interface ExitRule {
  readonly action: 'succeed' | 'fail' | 'retry' | 'release';
  /** For `retry`: shortest delay before the next attempt. */
  readonly delayMs?: number;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Bounds of a number of copies. They are equal for a fixed number. */
export interface Range {
  readonly min: number;
  readonly max: number;
  /** Time without a backlog after which the number goes down. */
  readonly downAfterMs: number;
}

export interface KeepPlan {
  /** Number of jobs after which a copy is replaced. */
  readonly jobs?: number;
  /** Age after which a copy is replaced. */
  readonly ageMs?: number;
  /** Time after which a running copy counts as ready without the line `ready`. */
  readonly readyAfterMs: number;
}

/** The part of a function's configuration that the agent process needs. */
export interface FunctionPlan {
  readonly name: string;
  /** Number of the reading of the file. During a reload, the launcher knows two generations of an entry. */
  readonly generation: number;
  readonly user: string;
  /** Largest number of concurrent jobs: the maximum of `range`. */
  readonly atOnce: number;
  readonly range: Range;
  readonly timeoutMs?: number;
  readonly startWithinMs?: number;
  readonly stopAfterMs: number;
  readonly killAfterMs: number;
  readonly contentType: string;
  /** By exit code. */
  readonly exits: Readonly<Record<string, ExitRule>>;
  readonly keep?: KeepPlan;
}

/** The part of a program's configuration that the agent process needs. */
export interface ProgramPlan
  extends Pick<FunctionPlan, 'name' | 'generation' | 'user' | 'range' | 'stopAfterMs' | 'killAfterMs'> {
  readonly firstCopy: number;
  readonly backlog?: readonly string[];
  readonly autostart: boolean;
  readonly restart: 'always' | 'on-failure' | 'never';
  readonly startRetries: number;
  readonly normalExits: readonly number[];
  /** Absent unless the file sets it. */
  readonly readyAfterMs?: number;
  readonly overlap: boolean;
  readonly recycle: { readonly bytes?: number; readonly ageMs?: number };
  readonly reloadOn?: string;
  readonly hasLogFile: boolean;
}

export interface GearmanPlan {
  /** Users that may connect. Absent: all. */
  readonly uids?: readonly number[];
  /** Time for the jobs of workers that are no programs, when the agent stops. */
  readonly stopAfterMs: number;
}

/** A function or program that has failed its checks, and does not run. */
export interface Refused {
  readonly name: string;
  readonly problems: readonly string[];
}

/** The part of the file that a reload can change. */
export interface Plans {
  readonly functions: readonly FunctionPlan[];
  readonly programs: readonly ProgramPlan[];
  readonly refused: readonly Refused[];
  readonly gearman?: GearmanPlan;
}

export interface GearmanSettings {
  readonly listen: Address;
  readonly nodes: readonly Address[];
  readonly hasTls: boolean;
}

/** Contents of the credential files. */
export interface Secrets {
  readonly token?: string;
  readonly tls?: { readonly ca?: string; readonly cert?: string; readonly key?: string };
}

export interface SavedSession {
  readonly id: number;
  /** Base64. */
  readonly secret: string;
}

/** Settings that only a restart changes. */
export interface AgentSettings {
  readonly endpoints: readonly string[];
  readonly namespace: string;
  readonly name: string;
  readonly metrics?: Address;
  readonly gearman?: GearmanSettings;
  /** Identity of the agent process. */
  readonly user: { readonly uid: number; readonly gid: number };
  readonly hasToken: boolean;
  readonly hasTls: boolean;
}

/** First message to an agent process. */
export interface Setup {
  readonly type: 'setup';
  readonly settings: AgentSettings;
  readonly plans: Plans;
  /** Programs whose `autostart` an earlier agent process has overridden. */
  readonly wanted: readonly (readonly [program: string, isWanted: boolean])[];
  readonly controlSocket: string;
  /** Session of the previous agent process. Its commands have ended. */
  readonly session?: SavedSession;
  /** Number of agent processes that this launcher has replaced. */
  readonly restarts: number;
}

export type RunEnd =
  | {
      readonly kind: 'exited';
      /** Null if a signal ended the process. */
      readonly code: number | null;
      readonly signal: string | null;
      readonly isOutOfMemory: boolean;
      /** Names and ids of the processes that were killed because the command had exited by itself. */
      readonly leftovers?: string;
      /** True for an entry that emulates cron, which never repeats an interrupted run. */
      readonly runsOnce?: boolean;
    }
  /** The host is at fault. */
  | { readonly kind: 'not-started'; readonly reason: string }
  /** The job is at fault. */
  | { readonly kind: 'bad-parameter'; readonly reason: string; readonly isFinal: boolean };

export type PipeName = 'input' | 'output' | 'log' | 'control';

export interface LoadResult {
  /** Absent if there are problems. */
  readonly plans?: Plans;
  /** Names of the entries that are the same as before. */
  readonly unchanged?: readonly string[];
  readonly problems: readonly string[];
}

export type ToAgent =
  | Setup
  /** Carries a socket, unless the process has already ended. */
  | { readonly type: 'pipe'; readonly run: number; readonly name: PipeName }
  /** All pipes were sent. */
  | { readonly type: 'piped'; readonly run: number }
  /** The program of a copy was executed. */
  | { readonly type: 'started'; readonly run: number; readonly pid: number }
  /** No process of the run is left. */
  | { readonly type: 'ended'; readonly run: number; readonly end: RunEnd }
  | { readonly type: 'answer'; readonly request: number; readonly value: LoadResult | Secrets | number }
  /** Carries the socket that replaces `GUARD_DESCRIPTOR`. */
  | { readonly type: 'guard' }
  | { readonly type: 'reload' }
  | { readonly type: 'stop'; readonly isUrgent: boolean };

export interface StartRequest {
  readonly type: 'start';
  readonly run: number;
  /** Name of a function, or with `copy` of a program. */
  readonly name: string;
  readonly generation: number;
  /** Only for a function without `keep`. */
  readonly job?: JobFacts;
  readonly copy?: number;
}

export type ToLauncher =
  | StartRequest
  /** `loaded`: the process waits for its setup. `ready`: it has dropped its privileges and opened its sockets. */
  | { readonly type: 'loaded' | 'ready' }
  | { readonly type: 'end'; readonly run: number; readonly graceMs: number }
  /** `update`: like `load`, but unchanged entries keep their plans. */
  | { readonly type: 'load' | 'update' | 'secrets'; readonly request: number }
  /** Asks which copy has a socket. The answer is the number of its run, or 0. */
  | { readonly type: 'holder'; readonly request: number; readonly inode: number }
  | { readonly type: 'wanted'; readonly program: string; readonly isWanted: boolean }
  /** The configuration of the latest `load` replaces the current one. */
  | { readonly type: 'commit' }
  | { readonly type: 'session'; readonly session: SavedSession };
