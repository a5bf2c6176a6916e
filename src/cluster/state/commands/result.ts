import type { AuditedCall } from '../access/audited-call.js';
import { parseQuotaLimit, type QuotaLimit } from '../quotas/types.js';
import type { State } from '../state.js';
import type { CommandResult, Refusal, Settings } from '../types.js';

const EMPTY_RESULT: CommandResult = { refusal: null, limit: '', limitValue: 0, value: 0, epoch: 0, seq: 0 };

/** Reports the result of a command as the next answer of the current batch. Audits a command that has an actor. */
export function answer(state: State, result: Partial<CommandResult>): void {
  if (state.auditedCall !== null) audit(state, state.auditedCall, result.refusal ?? 'OK');
  const position = state.position++;
  if (state.wantsAnswers) state.effects.command(position, { ...EMPTY_RESULT, ...result });
}

export function refuse(state: State, refusal: Refusal): void {
  answer(state, { refusal });
}

/** A setting of the cluster, or a quota. */
export type StateLimit = keyof Settings | QuotaLimit;

export function valueOfLimit(state: State, limit: StateLimit): number {
  const quota = parseQuotaLimit(limit);
  return quota === null
    ? state.settings[limit as keyof Settings]
    : state.namespaces.find(quota.namespace)!.quota[quota.kind];
}

export function limitRefusal(state: State, limit: StateLimit): Partial<CommandResult> {
  return { refusal: 'LIMIT_REACHED', limit, limitValue: valueOfLimit(state, limit) };
}

export function refuseLimit(state: State, limit: StateLimit): void {
  answer(state, limitRefusal(state, limit));
}

/** Appends a record to the audit log, and reports it to the node that received the call. */
export function audit(state: State, call: AuditedCall, outcome: string): void {
  const record = state.access.audit.append(state.wall, call, outcome);
  if (state.wantsAnswers) state.effects.audited?.(record);
}
