import { text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { GROUP_OPTIONS, REACH } from '../groups/format.js';
import { cancelGroup, closeGroup, countedGroups, deleteGroup, recount } from '../groups/lifecycle.js';
import { isWorkflow } from '../groups/roles.js';
import { Group } from '../groups/table.js';
import { GROUP_DEPTH_MAX, type GroupOptions, type Objection } from '../groups/types.js';
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import type { Refusal } from '../types.js';
import { declare } from './declare.js';
import { answer, refuse, refuseLimit } from './result.js';

const GROUP = record({ namespace: text, id: text, reach: REACH });

function object(state: State, refusal: Refusal, limit: Objection): void {
  answer(state, { refusal, limit });
}

function isSame(a: GroupOptions, b: GroupOptions): boolean {
  return (Object.keys(a) as (keyof GroupOptions)[]).every((name) => a[name] === b[name]);
}

/** Creates a group, or finds the one with the same id and options. Answer: `value` is 1 for a new group. */
export const groupCreate = declare({
  number: 45,
  fields: record(GROUP, { parentId: text, options: GROUP_OPTIONS }),
  answers: 1,
  apply(state, { namespace, id, reach, parentId, options }) {
    const { groups } = state;
    if (groups.find(namespace, id) !== null) {
      const known = groups.find(namespace, id, reach);
      if (known !== null && (known.parent?.text ?? '') === parentId && isSame(known.options, options))
        answer(state, { seq: known.seq });
      else refuse(state, 'ID_REUSED');
      return;
    }
    const parent = groups.find(namespace, parentId, reach);
    if (parent === null && parentId !== '') object(state, 'NOT_FOUND', 'group');
    else if (parent?.hasEnded || parent?.isCancelled) object(state, 'WRONG_STATE', 'group');
    else if (parent?.path.length === GROUP_DEPTH_MAX) object(state, 'INVALID_FIELD', 'depth');
    else if (state.lostData === null && exceeds(state, 'groupsMax', namespace, countedGroups(state)))
      refuseLimit(state, 'groupsMax');
    else {
      const group = Object.assign(new Group(groups.rows.nextId), {
        seq: ++state.lastJob,
        namespace,
        text: id,
        parentSeq: parent?.seq ?? 0,
        options,
        keep: options.keep || parent?.keep === true,
        createdWall: state.wall,
        isStep: isWorkflow(state, parent),
        cleanUpDepth: parent?.cleanUpDepth ?? 0,
      });
      groups.add(group);
      recount(state, group, null, 'open');
      answer(state, { seq: group.seq, value: 1 });
    }
  },
});

/** Declares a command on a group. `act` returns the reason for the refusal WRONG_STATE, or nothing. */
function onGroup(number: number, act: (state: State, group: Group) => Objection | undefined) {
  return declare({
    number,
    fields: GROUP,
    answers: 1,
    apply(state, { namespace, id, reach }) {
      const group = state.groups.find(namespace, id, reach);
      const objection = group === null ? 'group' : act(state, group);
      if (objection === undefined) answer(state, { seq: group!.seq });
      else object(state, group === null ? 'NOT_FOUND' : 'WRONG_STATE', objection);
    },
  });
}

export const groupClose = onGroup(46, (state, group) => void closeGroup(state, group));

export const groupCancel = onGroup(47, (state, group) => {
  if (group.isCancelled && (group.hasEnded || !group.windsDown)) return undefined;
  return group.hasEnded ? 'group' : void cancelGroup(state, group, false);
});

/** Cancels a group, but lets its clean-up run. */
export const groupWindDown = onGroup(76, (state, group) => {
  if (group.isCancelled) return undefined;
  return group.hasEnded ? 'group' : void cancelGroup(state, group, true);
});

export const groupDelete = onGroup(64, (state, group) => {
  if (!group.hasEnded) return 'group';
  if (group.parent?.keep === true) return 'nested';
  return group.awaited > 0 || state.jobs.has(group.ownerSeq) ? 'awaited' : void deleteGroup(state, group);
});
