import { GearmeshError } from '../../state/errors.js';
import { GROUP_DEPTH_MAX, GROUP_FUNCTIONS_MAX, type Refusal, type Relations } from '../../state/types.js';

function errorIn(code: GearmeshError['code'], field: string, description: string): GearmeshError {
  const violations = code === 'INVALID_FIELD' ? [{ field, description }] : [];
  // Without `field`, a client would take NOT_FOUND for a lost upload, and repeat the upload.
  return new GearmeshError(code, { message: `${field}: ${description}`, violations, metadata: { field } });
}

/** Explains why a job or a group cannot join the group `id`. Null if `objection` does not concern the group. */
export function joinError(
  refusal: Refusal,
  objection: string,
  field: string,
  id: string,
): GearmeshError | null {
  if (objection === 'depth')
    return errorIn('INVALID_FIELD', field, `groups can have at most ${GROUP_DEPTH_MAX} levels`);
  if (objection === 'functions')
    return errorIn(
      'INVALID_FIELD',
      field,
      `the members of a group can have at most ${GROUP_FUNCTIONS_MAX} functions`,
    );
  if (objection === 'outsider')
    return errorIn(
      'WRONG_STATE',
      field,
      `the unique key belongs to a job outside group ${id}, for which the group cannot wait: add the id of the group to the key`,
    );
  if (objection === 'locked')
    return errorIn(
      'INVALID_FIELD',
      'key',
      'is ordered, and its turn belongs to a job that waits for this child',
    );
  if (objection !== 'group') return null;
  return refusal === 'NOT_FOUND'
    ? errorIn(refusal, field, `group ${id} not found`)
    : errorIn('WRONG_STATE', field, `group ${id} has ended or was cancelled, and accepts no members`);
}

/** Explains the refusal of a submission because of its relations. Null for any other refusal. */
export function relationsError(
  relations: Relations,
  refusal: Refusal,
  objection: string,
  at: number,
): GearmeshError | null {
  if (objection !== 'after' && objection !== 'cycle' && objection !== 'template')
    return joinError(refusal, objection, 'group_id', relations.groupId);
  const { isGroup, id } = relations.after[at]!;
  const predecessor = `${isGroup ? 'group' : 'job'} ${id}`;
  if (objection === 'after') return errorIn('NOT_FOUND', `after[${at}]`, `${predecessor} not found`);
  if (objection === 'template')
    return errorIn(
      'INVALID_FIELD',
      `after[${at}]`,
      `${predecessor} only creates the jobs of a fan-out: wait for its group`,
    );
  return errorIn(
    'INVALID_FIELD',
    `after[${at}]`,
    `a member of group ${relations.groupId} cannot wait for ${predecessor}, because that could form a cycle: ` +
      'submit a callback outside its group, and create a group after the predecessors of its members',
  );
}
