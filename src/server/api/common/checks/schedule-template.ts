import type { JobSpec as ProtoSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { JobSpec } from '../../../../cluster/state/types.js';
import type { Deps } from '../deps.js';
import type { Checker } from './validate.js';
import { checkJobSpec } from './validate-job.js';
import { payloadTooLarge } from './validate-payload.js';

/** Fields that cannot be set in the job template of a schedule, because their values apply to a single job. */
const PER_JOB_FIELDS = [
  ['run_at', 'runAt'],
  ['delay', 'delay'],
  ['start_deadline', 'startDeadline'],
  ['payload_blob', 'payloadBlob'],
  ['after', 'after'],
  ['group_id', 'groupId'],
  ['unique', 'unique'],
] as const;

/** Checks and converts the template of the jobs. Returns null after a violation. */
export function checkTemplate(
  checker: Checker,
  deps: Pick<Deps, 'api'>,
  job: ProtoSpec | undefined,
  creator = 'a schedule',
): JobSpec | null {
  if (job === undefined) {
    checker.add('job', 'is required');
    return null;
  }
  checker.within('job');
  if (job.id !== '') checker.add('id', 'must be empty: each job gets its own id');
  for (const [field, key] of PER_JOB_FIELDS) {
    const value = job[key];
    if (Array.isArray(value) ? value.length > 0 : value)
      checker.add(field, `cannot be set for the jobs of ${creator}`);
  }
  const spec = checkJobSpec(checker, deps.api, deps.api.settings(), { ...job, id: '' }, false);
  checker.within('');
  return spec;
}

export function throwIfTooLarge({ api }: Pick<Deps, 'api'>, template: JobSpec): void {
  const tooLarge = payloadTooLarge('job.payload', template.payload.length, api.settings());
  if (tooLarge !== null) throw tooLarge;
}
