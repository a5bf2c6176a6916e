import type { ByteReader } from '../../base/bytes.js';
import { type AuditedCall, REQUESTED, readAuditedCall } from '../access/audited-call.js';
import { ACCESS_LEVEL } from '../access/types.js';
import { COMMAND, UnknownCommandError } from '../codec.js';
import type { State } from '../state.js';

/** Names the caller of the next command in the batch. The answer to that command becomes the outcome of an audit record. */
export function actor(state: State, reader: ByteReader): void {
  if (state.level < ACCESS_LEVEL) throw new UnknownCommandError('command', COMMAND.actor);
  const call = readAuditedCall(reader);
  state.auditedCall = call.standsAlone ? null : call;
  if (call.standsAlone) audit(state, call, REQUESTED);
}

/** Appends a record to the audit log, and reports it to the node that received the call. */
export function audit(state: State, call: AuditedCall, outcome: string): void {
  const record = state.access.audit.append(state.wall, call, outcome);
  if (state.wantsAnswers) state.effects.audited?.(record);
}
