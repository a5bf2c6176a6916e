import {
  groupCancel,
  groupClose,
  groupCreate,
  groupDelete,
  groupWindDown,
} from '../../../../src/cluster/state/commands/groups.js';
import type {
  After,
  GroupOptions,
  JobSpec,
  On,
  Reach,
  Relations,
  Unique,
} from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { Settings } from '../../../../src/cluster/state/types.js';
import { atRepairLevel, failure, run } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { idOf, settle } from './flow-fixture.js';

export function atStepLevel(settings: Partial<Settings> = {}): CoreFixture {
  const f = atRepairLevel(settings);
  f.do((b) => b.level(SINCE.workflowRoles));
  return f;
}

export function related(relations: Partial<Relations>, spec: Partial<JobSpec> = {}): Partial<JobSpec> {
  const none = { groupId: '', after: [], unique: null, readable: null, writable: null };
  return { ...spec, relations: { ...none, ...relations } };
}

export function unique(rules: Partial<Unique>, spec: Partial<JobSpec> = {}): Partial<JobSpec> {
  const none = { waiting: false, replace: false, maxDelayMs: 0, windowMs: 0, fromEnd: false };
  return related({ unique: { ...none, ...rules } }, { uniqueKey: 'u', ...spec });
}

/** A condition on the job with this seq, or on the group with this id. */
export function on(f: CoreFixture, predecessor: number | string, end: On = 'succeeded'): After {
  const isGroup = typeof predecessor === 'string';
  return { isGroup, id: isGroup ? predecessor : idOf(f, predecessor), on: end };
}

export const member = (f: CoreFixture, groupId: string, ...after: After[]): number =>
  f.submit(related({ groupId, after }));
export const dependent = (f: CoreFixture, ...after: After[]): number => member(f, '', ...after);

export function createGroup(
  f: CoreFixture,
  id: string,
  { parentId = '', ...changes }: Partial<GroupOptions> & { parentId?: string } = {},
) {
  const options = { name: '', keep: false, failFast: false, idleTimeoutMs: 3_600_000, retentionMs: 0 };
  return run(
    f,
    groupCreate({ namespace: 'default', id, reach: null, parentId, options: { ...options, ...changes } }),
  );
}

const COMMANDS = { close: groupClose, cancel: groupCancel, delete: groupDelete, windDown: groupWindDown };

export const onGroup = (f: CoreFixture, action: keyof typeof COMMANDS, id: string, reach: Reach = null) =>
  run(f, COMMANDS[action]({ namespace: 'default', id, reach }));

export const groupState = (f: CoreFixture, id: string): string =>
  f.core.group('default', id)?.state ?? 'gone';

/** The code of a cancelled job, otherwise its state. */
export function fate(f: CoreFixture, seq: number): string {
  return f.state(seq) === 'cancelled' ? f.core.job(seq)!.error!.code : f.state(seq);
}

export const failJob = (f: CoreFixture, seq: number): number[] => settle(f, seq, failure('broken'));

export const retryJob = (f: CoreFixture, seq: number) =>
  f.do((b) => b.retry('default', idOf(f, seq))).results.get(0)!.refusal;

export const cancelJob = (f: CoreFixture, seq: number) =>
  f.do((b) => b.cancel('default', idOf(f, seq), '', 0));
