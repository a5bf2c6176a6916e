import type { Log } from '../../base/log.js';
import { auditedCallBytes, REQUESTED } from '../../state/access/audited-call.js';
import { ACCESS_LEVEL } from '../../state/access/types.js';
import type { Core } from '../../state/interface.js';
import type { CallOptions, ChangeResult } from '../contract/interface.js';
import type { Proposal } from '../proposals/proposal-queue.js';
import { change } from './job-calls.js';
import type { Running } from './running.js';

/** A change as the audit log describes it. See `AuditRecord`. */
export interface Operation {
  readonly action: string;
  readonly target: Readonly<Record<string, string | number | boolean>>;
}

type Commands = Pick<Proposal, 'bytes' | 'encode' | 'repeatable'>;

/** An operation whose `encode` adds exactly one command, with one answer. */
export type AuditedCommand = Operation & Commands;

/** Returns pairs `key=value`. Values other than simple words are JSON strings, so that a name cannot imitate another pair. */
function targetText({ target }: Operation): string {
  const quote = (text: string): string => (/^[\w.,:/@*-]+$/.test(text) ? text : JSON.stringify(text));
  return Object.entries(target)
    .map(([key, value]) => `${key}=${quote(String(value))}`)
    .join(' ');
}

/** Puts the actor of the call before the command. Both are one proposal, and therefore in the same batch. */
export function withActor(core: Core, { actor }: CallOptions, command: AuditedCommand): Commands {
  if (actor === undefined) return command;
  const audited = { actor, action: command.action, target: targetText(command), standsAlone: false };
  // The level is read twice: it can rise while the proposal waits, and the core is empty while a snapshot is being installed.
  const { level } = core;
  return {
    bytes: command.bytes + auditedCallBytes(audited),
    repeatable: command.repeatable,
    encode: (builder) => {
      if (Math.max(level, core.level) >= ACCESS_LEVEL) builder.actor(audited);
      command.encode(builder);
    },
  };
}

/** Proposes the command with the actor of the call, and resolves with its answer. */
export function auditedChange(
  { booted, engine }: Running,
  call: CallOptions,
  command: AuditedCommand,
): Promise<ChangeResult> {
  const { bytes, encode, repeatable } = withActor(booted.core, call, command);
  return change(engine.proposals, bytes, encode, call, repeatable);
}

/** Writes a request to the log output only. The line has no number and no hash. */
export function logRequest(log: Log, { actor }: CallOptions, operation: Operation): void {
  if (actor === undefined) return;
  const { principal, credential, address } = actor;
  const { action } = operation;
  log.info('access.audit', {
    principal,
    credential,
    address,
    action,
    target: targetText(operation),
    outcome: REQUESTED,
  });
}

/**
 * Proposes the record of a change that is executed outside the state machine. Neither waits nor throws, because such changes
 * repair a cluster. If the record cannot be stored, the request is only logged. `level`: a level that the cluster has reached.
 */
export function auditRequest(
  running: Running | null,
  log: Log,
  call: CallOptions,
  operation: Operation,
  level = running?.booted.core.level ?? 0,
): void {
  const { actor } = call;
  if (actor === undefined || running === null || level < ACCESS_LEVEL) {
    logRequest(log, call, operation);
    return;
  }
  const audited = { actor, action: operation.action, target: targetText(operation), standsAlone: true };
  running.engine.proposals.propose({
    bytes: auditedCallBytes(audited),
    repeatable: true,
    hasCaller: false,
    encode: (builder) => builder.actor(audited),
    done: () => {},
    failed: () => logRequest(log, call, operation),
  });
}
