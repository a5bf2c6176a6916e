import {
  ConditionState,
  type After as ProtoAfter,
  On as ProtoOn,
} from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { AfterView } from '../../../../cluster/state/types.js';

const ON = {
  succeeded: ProtoOn.SUCCEEDED,
  ended: ProtoOn.ENDED,
  failed: ProtoOn.FAILED,
  each: ProtoOn.EACH,
  undo: ProtoOn.UNDO,
} as const;
const CONDITION_STATES = {
  open: ConditionState.OPEN,
  met: ConditionState.MET,
  unmet: ConditionState.UNMET,
} as const;

export function toAfter({ isGroup, id, on, state }: AfterView): ProtoAfter {
  return { jobId: isGroup ? '' : id, groupId: isGroup ? id : '', on: ON[on], state: CONDITION_STATES[state] };
}
