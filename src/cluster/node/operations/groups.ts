import type { FieldsOf } from '../../state/commands/declare.js';
import {
  groupCancel,
  groupClose,
  groupCreate,
  groupDelete,
  groupWindDown,
} from '../../state/commands/groups.js';
import { GearmeshError } from '../../state/errors.js';
import { withoutStepName } from '../../state/steps/journal.js';
import type { GroupView } from '../../state/types.js';
import { joinError } from './group-errors.js';
import type { Operation, Plan, Row } from './operation.js';

type OnGroup = FieldsOf<typeof groupClose>;

export interface WithGroup {
  readonly group: GroupView;
}

function onGroup<Request extends OnGroup, Result>(row: Row<Request, Result>): Operation<Request, Result> {
  return { ...row, subject: ({ namespace }) => ({ kind: 'group', namespace }) };
}

/** `wrongStates`: for each objection, the end of the message. */
function planOf(
  { namespace, id }: OnGroup,
  wrongStates: Record<string, string> = {},
): Omit<Plan<WithGroup>, 'command'> {
  return {
    target: { namespace, group: withoutStepName(id) },
    result: (_, core) => ({ group: core.group(namespace, id)! }),
    explain(general, { limit }) {
      const { code, outcome } = general;
      const what = code === 'NOT_FOUND' ? 'not found' : wrongStates[limit];
      return what === undefined
        ? general
        : new GearmeshError(code, { message: `group ${id} ${what}`, outcome });
    },
  };
}

function cancelling(command: typeof groupCancel): Operation<OnGroup, WithGroup> {
  return onGroup({
    permission: 'cancel',
    action: 'group.cancel',
    repeatable: 'same effect',
    plan: (request: OnGroup): Plan<WithGroup> => ({
      ...planOf(request, { group: 'cannot be cancelled: it has already ended' }),
      command: command(request),
    }),
  });
}

export const GROUP_OPERATIONS = {
  createGroup: onGroup({
    permission: 'submit',
    action: null,
    repeatable: 'same answer',
    plan: (request: FieldsOf<typeof groupCreate>): Plan<WithGroup> => ({
      ...planOf(request),
      command: groupCreate(request),
      needsDiskSpace: true,
      explain: (general, { refusal, limit }) =>
        refusal === 'ID_REUSED'
          ? new GearmeshError(refusal, { message: `group ${request.id} already exists with other options` })
          : (joinError(refusal!, limit, 'parent_id', request.parentId) ?? general),
    }),
  }),
  closeGroup: onGroup({
    permission: 'submit',
    action: null,
    repeatable: 'same effect',
    plan: (request: OnGroup): Plan<WithGroup> => ({ ...planOf(request), command: groupClose(request) }),
  }),
  cancelGroup: cancelling(groupCancel),
  windDownGroup: cancelling(groupWindDown),
  deleteGroup: onGroup({
    permission: 'operate',
    action: 'group.delete',
    repeatable: false,
    plan: (request: OnGroup): Plan<unknown> => ({
      ...planOf(request, {
        group: 'cannot be deleted before it has ended: cancel it or wait for it',
        awaited: 'cannot be deleted while a job that waits for it, or has waited for it, is unfinished',
        nested: 'is stored for as long as its parent: delete the parent',
      }),
      command: groupDelete(request),
      result: () => ({}),
    }),
  }),
};
