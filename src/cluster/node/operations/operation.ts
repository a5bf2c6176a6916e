import type { Timing } from '../../../shared/base/time/cron-timing.js';
import type { Random } from '../../../shared/common/random.js';
import type { Scope } from '../../state/access/types.js';
import type { BlobClaim } from '../../state/blobs/blob-refs.js';
import type { Command } from '../../state/commands/declare.js';
import type { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import type { BlobRef, CommandResult } from '../../state/types.js';
import type { Permission } from '../contract/permissions.js';

/** Names a job or a schedule. */
export interface ById {
  readonly namespace: string;
  readonly id: string;
}

/**
 * What the permission is checked for. An invisible job, schedule or queue is reported as missing. A `function` need not exist.
 */
export type Subject =
  | ({ readonly kind: 'job' | 'schedule' } & ById)
  | ({ readonly kind: 'queue' | 'function' } & Scope)
  | { readonly kind: 'set'; readonly namespace: string; readonly set: string }
  // The state checks the functions of the group or shared limit, against the field `reach` of the request.
  | { readonly kind: 'group'; readonly namespace: string }
  | { readonly kind: 'lease'; readonly token: number }
  | { readonly kind: 'cluster' };

/** Object and arguments of a change in its audit record. Undefined values are left out. */
export type AuditTarget = Readonly<Record<string, string | number | boolean | undefined>>;

/** A change of the replicated state that callers can request with `NodeApi.change`. */
export interface Operation<Request, Result> {
  readonly permission: Permission;
  readonly subject: (request: Request) => Subject;
  /** A further function of the subject's namespace that the request gives work to. The caller needs the permission for it too. */
  readonly handler?: (request: Request) => string | undefined;
  /** Action in the audit log; null: the operation is not audited. */
  readonly action: string | null;
  /**
   * Whether the node proposes the command again if it may have been applied. `same effect`: the repetition may be refused because
   * of the first attempt, so the outcome is then unknown. `same answer`: the state recognises the repetition by its id.
   */
  readonly repeatable: false | 'same effect' | 'same answer';
  /** Throws a GearmeshError for an invalid request. */
  readonly plan: (
    request: Request,
    node: { readonly core: Core; readonly random: Random; readonly claim?: BlobClaim | undefined },
  ) => Plan<Result>;
  /** The blob to which a request refers. `plan` gets it as `claim`, with the proof that a majority stores it. */
  readonly blob?: (request: Request) => BlobRef | undefined;
}

/** How a node carries out one request. */
export interface Plan<Result> {
  /** It must have one answer. */
  readonly command: Command;
  readonly target?: AuditTarget;
  /** True if the request is rejected while too many disks are nearly full, or memory is low. */
  readonly needsDiskSpace?: boolean;
  /** True if the request is rejected only while memory is low. */
  readonly needsMemory?: boolean;
  /** The time zones of these timings that the state lacks are proposed before the command. */
  readonly timings?: readonly Timing[];
  /** Returns the error for an unknown time zone at this position of `timings`, given the general one. */
  readonly explainZone?: (general: GearmeshError, position: number) => GearmeshError;
  /** Further fields of the result. Runs directly after the command was applied, before any later one. */
  readonly result?: (answer: CommandResult, core: Core) => Result;
  /** True if the reason for this refusal ends within milliseconds. The node then proposes the command again. */
  readonly isPassing?: (answer: CommandResult) => boolean;
  /** Returns the error for a refusal, given the general one. */
  readonly explain?: (general: GearmeshError, answer: CommandResult) => GearmeshError;
}

/** A row of the table, for a helper that adds the subject. */
export type Row<Request, Result> = Omit<Operation<Request, Result>, 'subject'>;

/** An operation on the cluster as a whole. */
export function onCluster<Request, Result>(row: Row<Request, Result>): Operation<Request, Result> {
  return { ...row, subject: () => ({ kind: 'cluster' }) };
}
