import {
  type CreateGroupRequest,
  GroupCounts as WireCounts,
  type Group as WireGroup,
  type GroupState as WireState,
  type Step as WireStep,
} from '../../../../proto/gen/gearmesh/v1/group.js';
import type { Exhaustive } from '../../common/fields.js';
import { fromAfter, fromDuration, fromState, fromTimestamp, toDuration } from '../jobs/convert.js';
import { flag, milliseconds, requiredText } from '../jobs/job-rules.js';
import type { GroupInfo, GroupOptions, GroupState, StepInfo } from './group-types.js';

const STATES: readonly GroupState[] = ['open', 'closed', 'succeeded', 'failed', 'cancelled'];

/** Throws RangeError. */
export function toGroupState(state: GroupState): WireState {
  const at = STATES.indexOf(state);
  if (at < 0) throw new RangeError(`states: expected any of ${STATES.join(', ')}, not '${state}'`);
  return (at + 1) as WireState;
}

/** A request without its namespace. */
export type NewGroup = Omit<CreateGroupRequest, 'namespace'>;

/** Throws TypeError or RangeError. */
export function toNewGroup(id: string, options: GroupOptions): NewGroup {
  const { name = '' } = options;
  const duration = (field: 'idleTimeoutMs' | 'retentionMs', min: number) =>
    options[field] === undefined ? undefined : toDuration(milliseconds(field, options[field], min));
  return {
    groupId: requiredText('id', id),
    name: name === '' ? '' : requiredText('name', name),
    parentId: 'parentId' in options ? requiredText('parentId', options.parentId) : '',
    keep: flag('keep', options.keep),
    failFast: flag('failFast', options.failFast),
    idleTimeout: duration('idleTimeoutMs', 1_000),
    retention: duration('retentionMs', 60_000),
  };
}

/** States that this version of the SDK does not know become `closed`, so that they never look like an end. */
export function fromGroup(wire: Exhaustive<WireGroup, keyof GroupInfo>): GroupInfo {
  const { idleTimeout, retention, ...group } = wire;
  return {
    ...group,
    state: STATES[group.state - 1] ?? 'closed',
    counts: group.counts ?? WireCounts.create(),
    idleTimeoutMs: fromDuration(idleTimeout) ?? 0,
    retentionMs: fromDuration(retention),
    createdAt: fromTimestamp(group.createdAt)!,
    finishedAt: fromTimestamp(group.finishedAt),
    steps: group.steps.map(fromStep),
  };
}

function fromStep(step: Exhaustive<WireStep, keyof StepInfo>): StepInfo {
  return {
    ...step,
    state: step.group === undefined ? fromState(step.state) : undefined,
    group: step.group && fromGroup(step.group),
    after: step.after.map(fromAfter),
  };
}
