import { parseBounded } from '../../shared/common/bounds.js';
import type {
  FailureAction,
  FailureList,
  FunctionAction,
  FunctionName,
  JobAction,
  JobDetail,
  NumericDefault,
  Query,
  Range,
  ScheduleAction,
  ViewName,
  Views,
  WorkerAction,
} from './view-types.js';

/*
 * The messages of the dashboard's WebSocket, each one JSON object in a text frame. The page and the node both import this file.
 * It is not a public API.
 */

/** Increases with each incompatible change. A node refuses a page with another number. */
export const PROTOCOL = 4;

/** `gearmesh top` sends this number, and so works with the nodes of other releases. With it, only these views are served. */
export const TOP_PROTOCOL = 1;
export const TOP_VIEWS: readonly ViewName[] = ['status', 'overview', 'history', 'functions'];

/** Limits for one browser. */
export const LIMITS = {
  /** Time until the first message. */
  helloMs: 5_000,
  messageBytes: 32_768,
  messagesPerSecond: 100,
  watches: 8,
  /** Unanswered `ask` messages. */
  asks: 4,
  /** Largest `rows` and `from` of a query. */
  rows: 100,
  from: 10_000,
  /** Length of a name or a search text. */
  textLength: 1_024,
  /** Length of an error signature: that of a code and a message together. */
  signatureLength: 4_608,
  /** Size of one part of a payload or result. */
  partBytes: 131_072,
} as const;

/** A node sends the view `status` every second. After this time without a message, a page treats the node as failed, ms. */
export const SILENCE_MS = 6_000;

/** Codes with which the node closes a WebSocket. */
export const CLOSE = {
  /** The browser broke the protocol or a limit. */
  invalid: 1008,
  /** The node stops. Connect to another one at once. */
  stopping: 1012,
  /** The node is full or not ready. Try another one. */
  tryAnother: 1013,
  /** The credential is missing, wrong, expired or revoked. Ask for a token. */
  unauthenticated: 4401,
  /** The caller may see nothing. */
  denied: 4403,
  /** The permissions of the caller have changed. Discard the data, and connect again. */
  accessChanged: 4409,
  /** The node has another `PROTOCOL`. Reload the page. */
  otherProtocol: 4426,
} as const;

/** How far an action on many jobs has come. `after` is the place at which it continues. */
export interface BulkProgress {
  readonly after: number;
  readonly changed: number;
  readonly skipped: number;
}

/** Continues an action on failed jobs for a moment. The page repeats it with the new progress until it is done. */
export type BulkAsk = BulkProgress &
  FailureList['asOf'] & { readonly namespace: string } & (FailuresAsk | MembersAsk | BackoffAsk);

/** Selects the members that a group counts as failed. */
interface MembersAsk {
  readonly do: 'retry-members';
  readonly group: string;
}

/** Selects the jobs in backoff of a function, or of the namespace. */
interface BackoffAsk {
  readonly do: 'end-backoff';
  readonly function?: string;
}

interface FailuresAsk {
  readonly do: FailureAction;
  readonly function: string;
  readonly signature: string;
  readonly unacknowledged: boolean;
  /** Earliest end of a job. */
  readonly since: number;
}

/** Changes a waiting job if it still has the `revision`. */
interface Update {
  readonly namespace: string;
  readonly job: string;
  readonly revision: number;
}

/** An action, or a request for a part of a job. */
export type Ask =
  | { readonly do: JobAction; readonly namespace: string; readonly job: string }
  | (Update & { readonly do: 'update'; readonly priority?: JobDetail['priority']; readonly runAt?: number })
  | (Update & { readonly do: 'update-payload'; readonly text: string })
  /** `text`: JSON, or ''. */
  | (Omit<Update, 'revision'> & { readonly do: 'signal'; readonly name: string; readonly text: string })
  | BulkAsk
  | { readonly do: 'cancel-group' | 'wind-down-group'; readonly namespace: string; readonly group: string }
  /** Null removes a default. Absent ones stay. */
  | ({ readonly do: 'defaults'; readonly namespace: string; readonly function: string } & {
      readonly [Name in NumericDefault]?: number | null;
    })
  /** `purge` deletes the queued and the scheduled jobs. */
  | { readonly do: FunctionAction; readonly namespace: string; readonly function: string }
  | { readonly do: ScheduleAction; readonly namespace: string; readonly schedule: string }
  /** `name`: that of a worker, or a host. */
  | { readonly do: WorkerAction; readonly namespace: string; readonly name: string }
  /** Transfers the leadership. `to` '': the leader chooses. */
  | { readonly do: 'transfer'; readonly to: string }
  /** Reads at most `LIMITS.partBytes` from byte `offset` on. */
  | {
      readonly do: 'payload' | 'result' | 'checkpoint' | 'stack' | 'log' | 'step';
      readonly namespace: string;
      readonly job: string;
      readonly offset: number;
      /** Selects the attempt whose stack or log is read. Default: the latest. */
      readonly attempt?: number;
      /** Position in the journal of the step whose value is read. */
      readonly position?: number;
      readonly startedAt?: number;
    };

/** The browser chooses each `id`, a whole number. A `watch` with an id in use replaces that watch. */
export type BrowserMessage =
  /** The first message. Others may follow after the `Welcome`. */
  | { readonly hello: { readonly protocol: number; readonly token?: string } }
  | { readonly watch: Query & { readonly id: number } }
  | { readonly unwatch: number }
  | { readonly ask: Ask & { readonly id: number } };

export interface Welcome {
  readonly you: {
    /** The principal, for example `token:ann` or `anonymous`. */
    readonly name: string;
    readonly roles: readonly string[];
    readonly views: readonly ViewName[];
    /** For each view that the caller has only for some functions: the patterns of their namespaces and names. */
    readonly patterns: { readonly [Name in ViewName]?: readonly FunctionName[] };
    /** False: all figures cover only the functions that the caller may see. */
    readonly seesAll: boolean;
  };
  readonly node: string;
  readonly cluster: string;
  readonly version: string;
  /** HTTP addresses (`host:port`) of the other nodes. Empty behind a proxy or a forwarded port. */
  readonly nodes: readonly string[];
  /** What a command line needs to reach this node. */
  readonly cli: { readonly endpoint: string; readonly tls: boolean; readonly needsToken: boolean };
  readonly readOnly: boolean;
  /** False: the node neither sends nor searches payloads, results and checkpoints. */
  readonly payloads: boolean;
  /** Ranges that the view `history` offers to this caller. */
  readonly ranges: readonly Range[];
}

export interface Failure {
  /** A code of docs/reference/errors.md. */
  readonly reason: string;
  readonly message: string;
  /** `UNKNOWN`: the action may have been applied. */
  readonly outcome: 'NOT_APPLIED' | 'UNKNOWN';
}

export interface Done {
  /** What has happened, as a sentence. '' for a part of a job, and for an action on many jobs. */
  readonly text: string;
  /** Id of the job that a trigger created. */
  readonly job?: string;
  readonly bulk?: BulkProgress & { readonly isDone: boolean };
  /** `size`: bytes of the whole content. `next`: offset of the next part; null after the last one. */
  readonly part?: { readonly base64: string; readonly size: number; readonly next: number | null };
}

export type NodeMessage =
  | Welcome
  /** The reason for the close that follows. `nodes`: as in `Welcome`. */
  | { readonly refused: Failure; readonly nodes: readonly string[] }
  /**
   * The whole content of a view, whenever it or `staleAt` has changed. The view `status` comes every second. `at`: time of the
   * node. `staleAt`: time of the content if it is some seconds old, otherwise 0.
   */
  | { readonly id: number; readonly at: number; readonly staleAt: number; readonly data: Views[ViewName] }
  | { readonly id: number; readonly done: Done }
  /** An `ask` has failed, or a view has no content at present. Content may follow. */
  | { readonly id: number; readonly error: Failure };

export function isJson(text: string): boolean {
  try {
    parseBounded(text);
    return true;
  } catch {
    return false;
  }
}
