import type { Log } from '../../../shared/base/log.js';
import { REQUESTED } from '../../state/access/audited-call.js';
import { actor as actorCommand } from '../../state/commands/access.js';
import type { Command } from '../../state/commands/declare.js';
import { SERVED_LEVEL } from '../../state/levels.js';
import type { CallOptions } from '../contract/interface.js';
import type { AuditTarget } from '../operations/operation.js';
import { type Commands, proposeCommand } from '../proposals/propose.js';
import type { Running } from './running.js';

/** A change as the audit log describes it. See `AuditRecord`. */
interface Audited {
  readonly action: string;
  readonly target: AuditTarget;
}

/** Returns pairs `key=value`. Values other than simple words are JSON strings, so that a name cannot imitate another pair. */
function targetText({ target }: Audited): string {
  const quote = (text: string): string => (/^[\w.,:/@*-]+$/.test(text) ? text : JSON.stringify(text));
  return Object.entries(target)
    .flatMap(([key, value]) => (value === undefined ? [] : [`${key}=${quote(String(value))}`]))
    .join(' ');
}

/** Puts the actor of the call before the command, which must have one answer. */
export function withActor({ actor }: CallOptions, audited: Audited, command: Command): Commands {
  if (actor === undefined) return command;
  const named = actorCommand({
    actor,
    action: audited.action,
    target: targetText(audited),
    standsAlone: false,
  });
  return {
    bytes: named.bytes + command.bytes,
    encode: (builder) => {
      named.encode(builder);
      command.encode(builder);
    },
  };
}

/** Writes a request to the log output only. The line has no number and no hash. */
export function logRequest(log: Log, { actor }: CallOptions, operation: Audited): void {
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
 * repair a cluster. If the record cannot be stored, the request is only logged.
 */
export function auditRequest(running: Running | null, log: Log, call: CallOptions, operation: Audited): void {
  const { actor } = call;
  if (actor === undefined || running === null || running.booted.core.level < SERVED_LEVEL) {
    logRequest(log, call, operation);
    return;
  }
  const audited = { actor, action: operation.action, target: targetText(operation), standsAlone: true };
  const options = { repeatable: true, hasCaller: false } as const;
  void proposeCommand(running.engine.proposals, actorCommand(audited), options).then((isApplied) => {
    if (!isApplied) logRequest(log, call, operation);
  });
}
