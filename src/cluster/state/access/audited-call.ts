import { bool, type Format, list, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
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

export const AUDITED_CALL: Format<AuditedCall> = record({
  actor: record({ groups: list(text), principal: text, credential: text, address: text }),
  action: text,
  target: text,
  standsAlone: bool,
});
