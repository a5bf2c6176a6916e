import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import type { Disposition, ScheduleSpec } from '../../state/types.js';
import { refusalError } from '../contract/answers.js';
import type { CallOptions, ScheduleResult } from '../contract/interface.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { propose, specBytes } from './job-calls.js';

/** Indexed by the `value` of the command's answer. */
const DISPOSITIONS: readonly Disposition[] = ['created', 'same-id', 'coalesced'];

/** Resolves once the schedule is applied on this node, and therefore stored on a majority. */
export function createSchedule(
  proposals: ProposalQueue,
  core: Core,
  namespace: string,
  spec: ScheduleSpec,
  call: CallOptions,
): Promise<ScheduleResult> {
  return new Promise((resolve, reject) => {
    let found: Omit<ScheduleResult, 'revision'> | null = null;
    let refused: GearmeshError | null = null;
    propose(
      proposals,
      {
        bytes: specBytes(namespace, spec.job) + 64,
        repeatable: true,
        encode: (builder) => builder.scheduleCreate(namespace, spec),
        command: (_, { refusal, limit, limitValue, value, seq }) => {
          if (refusal !== null) refused = refusalError(refusal, limit, limitValue);
          // The id is read now, because a later entry may delete the schedule. If the schedule no longer exists, the id from the
          // request is used instead.
          else found = { id: core.schedule(seq)?.id ?? spec.job.id, seq, disposition: DISPOSITIONS[value]! };
        },
        done: (revision) => {
          if (found !== null) resolve({ ...found, revision });
          else reject(refused ?? new GearmeshError('INTERNAL', { message: 'a command was not answered' }));
        },
        failed: reject,
      },
      call.signal,
    );
  });
}
