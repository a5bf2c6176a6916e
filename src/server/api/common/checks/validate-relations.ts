import { type After as ProtoAfter, On as ProtoOn } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  type JobSpec as ProtoSpec,
  type Unique as ProtoUnique,
  UniqueScope,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import {
  type After,
  CONDITIONS_MAX,
  type On,
  type Relations,
  type Unique,
} from '../../../../cluster/state/types.js';
import { DELAY_MS_MAX, DURATION_MS_MAX } from '../limits.js';
import type { Checker } from './validate.js';

const ON: { readonly [on in ProtoOn]?: On } = {
  [ProtoOn.UNSPECIFIED]: 'succeeded',
  [ProtoOn.SUCCEEDED]: 'succeeded',
  [ProtoOn.ENDED]: 'ended',
  [ProtoOn.FAILED]: 'failed',
  [ProtoOn.EACH]: 'each',
  [ProtoOn.UNDO]: 'undo',
};

/** Checks the group, the conditions and the rules for the unique key of a job. Undefined if it has none. */
export function checkRelations(checker: Checker, spec: ProtoSpec, delayMs: number): Relations | undefined {
  const { groupId, after, unique } = spec;
  if (groupId === '' && after.length === 0 && unique === undefined) return undefined;
  if (after.length > CONDITIONS_MAX)
    checker.add(
      'after',
      `has ${after.length} elements, the limit is ${CONDITIONS_MAX}: wait for a group instead`,
    );
  checkFanOut(checker, spec);
  return {
    groupId: checker.optionalName('group_id', groupId),
    after: after.slice(0, CONDITIONS_MAX).map((one, at) => checkAfter(checker, `after[${at}]`, one)),
    unique: unique === undefined ? null : checkUnique(checker, spec, unique, delayMs),
    readable: null,
    writable: null,
  };
}

function checkFanOut(checker: Checker, spec: ProtoSpec): void {
  const lists = spec.after.filter(({ on }) => on === ProtoOn.EACH);
  if (lists.length === 0) return;
  if (lists.length > 1 || lists[0]!.groupId !== '')
    checker.add('after', 'can have the condition each only once, and only on a job');
  if (spec.groupId === '')
    checker.add('group_id', 'is required with the condition each, to collect the jobs');
  if (spec.uniqueKey !== '') checker.add('unique_key', 'cannot be combined with the condition each');
}

function checkAfter(checker: Checker, field: string, { jobId, groupId, on }: ProtoAfter): After {
  const isGroup = groupId !== '';
  if (on === ProtoOn.EACH && jobId === '') return { isGroup, id: '', on: 'each' };
  if (isGroup === (jobId !== '')) checker.add(field, 'must have either job_id or group_id');
  else if (isGroup) checker.name(`${field}.group_id`, groupId);
  else checker.jobId(`${field}.job_id`, jobId);
  if (ON[on] === undefined) checker.add(`${field}.on`, 'is not a known end');
  return { isGroup, id: isGroup ? groupId : jobId, on: ON[on] ?? 'succeeded' };
}

function checkUnique(checker: Checker, spec: ProtoSpec, unique: ProtoUnique, delayMs: number): Unique {
  const { scope, replace, fromEnd } = unique;
  const waiting = scope === UniqueScope.WAITING;
  const maxDelayMs = checker.duration('unique.max_delay', unique.maxDelay, 0, DELAY_MS_MAX, 0);
  const windowMs = checker.duration('unique.window', unique.window, 0, DURATION_MS_MAX, 0);
  if (spec.uniqueKey === '') checker.add('unique_key', 'is required with unique');
  if (UniqueScope[scope] === undefined) checker.add('unique.scope', 'is not a known scope');
  if (waiting && spec.after.length > 0)
    checker.add('after', 'cannot be combined with the unique scope WAITING');
  if (maxDelayMs > 0 && !replace) checker.add('unique.max_delay', 'requires replace');
  if (maxDelayMs > 0 && maxDelayMs < delayMs)
    checker.add('unique.max_delay', `is shorter than delay (${delayMs} milliseconds)`);
  if (windowMs > 0 && (waiting || replace))
    checker.add('unique.window', 'cannot be combined with replace or the scope WAITING');
  if (fromEnd && windowMs === 0) checker.add('unique.from_end', 'requires window');
  return { waiting, replace, maxDelayMs, windowMs, fromEnd };
}
