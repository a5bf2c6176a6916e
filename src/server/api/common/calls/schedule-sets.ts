import type {
  ApplySchedulesRequest,
  ApplySchedulesResponse,
  DeclaredSchedule as ProtoSchedule,
} from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import type { CallOptions, NodeApi } from '../../../../cluster/node/contract/interface.js';
import {
  type DeclaredSchedule,
  inSchedule,
  SET_SCHEDULES_MAX,
} from '../../../../cluster/node/operations/schedule-sets.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { checkTemplate, throwIfTooLarge } from '../checks/schedule-template.js';
import { checkTiming } from '../checks/schedule-timing.js';
import { Checker } from '../checks/validate.js';
import { toRevision } from '../convert/revision.js';

export async function applySchedules(
  api: NodeApi,
  request: ApplySchedulesRequest,
  { signal }: CallOptions,
): Promise<ApplySchedulesResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const set = checker.name('set', request.set);
  const requestId = checker.jobId('request_id', request.requestId || api.newJobId());
  const count = request.schedules.length;
  if (count === 0 && !request.allowEmpty)
    checker.add('schedules', 'is empty: to delete all schedules of the set, pass allow_empty');
  if (count > SET_SCHEDULES_MAX)
    checker.add('schedules', `has ${count} entries, and the limit is ${SET_SCHEDULES_MAX}: divide the set`);
  checker.throwIfInvalid();
  const earlier: Earlier = { names: new Set(), uniqueKeys: new Set() };
  const schedules = request.schedules.map((schedule, position) => {
    try {
      return checkSchedule(api, schedule, earlier);
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      const hasName =
        !error.violations.some(({ field }) => field === 'name') || earlier.names.has(schedule.name);
      throw inSchedule(error, position, hasName ? schedule.name : '');
    }
  });
  const { created, changed, removed, unchanged, ids, revision } = await api.change(
    'applySchedules',
    { namespace, set, schedules, requestId, dryRun: request.dryRun },
    { signal },
  );
  return {
    created: [...created],
    changed: [...changed],
    removed: [...removed],
    unchanged: [...unchanged],
    ids: Object.fromEntries(ids),
    revision: toRevision(revision),
  };
}

/** What the schedules before the current one have taken. */
interface Earlier {
  readonly names: Set<string>;
  readonly uniqueKeys: Set<string>;
}

function checkSchedule(api: NodeApi, wire: ProtoSchedule, { names, uniqueKeys }: Earlier): DeclaredSchedule {
  const checker = new Checker();
  const name = checker.name('name', wire.name);
  if (names.has(name)) checker.add('name', 'occurs twice in the set');
  const timing = checkTiming(checker, wire.timing);
  if (timing === null) checker.add('timing', 'is required');
  const job = checkTemplate(checker, { api }, wire.job);
  if (wire.job?.traceparent)
    checker.add('job.traceparent', 'cannot be set in a set, because each application would change it');
  const uniqueKey = job?.uniqueKey ? `${job.function}\u0000${job.uniqueKey}` : null;
  if (uniqueKey !== null && uniqueKeys.has(uniqueKey))
    checker.add('job.unique_key', 'is also that of an earlier schedule of the same function');
  checker.throwIfInvalid();
  throwIfTooLarge({ api }, job!);
  names.add(name);
  if (uniqueKey !== null) uniqueKeys.add(uniqueKey);
  return { name, timing: timing!, paused: wire.paused, job: job! };
}
