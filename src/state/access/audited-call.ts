import type { ByteReader, ByteWriter } from '../../base/bytes.js';
import type { Actor } from './types.js';

/** Outcome in the audit record of a change that is executed outside the state machine. */
export const REQUESTED = 'REQUESTED';

/** Content of the command `actor`. See `AuditRecord` for action and target. */
export interface AuditedCall {
  readonly actor: Actor;
  readonly action: string;
  readonly target: string;
  /** True if no command belongs to the call. Its record has the outcome `REQUESTED`. */
  readonly standsAlone: boolean;
}

function textsOf({ actor, action, target }: AuditedCall): string[] {
  return [...actor.groups, actor.principal, actor.credential, actor.address, action, target];
}

/** Upper bound of the size of the command `actor`, bytes. */
export function auditedCallBytes(call: AuditedCall): number {
  return textsOf(call).reduce((bytes, text) => bytes + 4 + text.length * 3, 8);
}

export function writeAuditedCall(writer: ByteWriter, call: AuditedCall): void {
  writer.u32(call.actor.groups.length);
  for (const text of textsOf(call)) writer.string(text);
  writer.u8(call.standsAlone ? 1 : 0);
}

export function readAuditedCall(reader: ByteReader): AuditedCall {
  const groups: string[] = [];
  for (let left = reader.u32(); left > 0; left--) groups.push(reader.string());
  return {
    actor: { groups, principal: reader.string(), credential: reader.string(), address: reader.string() },
    action: reader.string(),
    target: reader.string(),
    standsAlone: reader.u8() === 1,
  };
}
