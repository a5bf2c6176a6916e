import type { Scope } from '../../cluster/node/contract/access.js';
import { BULK_PERMISSIONS, type BulkRequest, type BulkStep } from '../../cluster/node/contract/bulk.js';
import type { FeedOptions } from '../../cluster/node/contract/call-options.js';
import type {
  CallOptions,
  JobListOptions,
  JobReadOptions,
  JobReference,
  PlacedJob,
  ReadOptions,
  SubmitOptions,
  SubmitResult,
} from '../../cluster/node/contract/interface.js';
import type { Permission } from '../../cluster/node/contract/permissions.js';
import type { GearmeshError } from '../../cluster/state/errors.js';
import type {
  FeedPage,
  FeedQuery,
  JobPage,
  JobQuery,
  SchedulePage,
  ScheduleQuery,
} from '../../cluster/state/interface.js';
import type { JobSpec, JobView } from '../../cluster/state/types.js';
import { matches } from '../../shared/base/text/name-pattern.js';
import type { Guard } from './guard.js';
import { checkNamespace, withReach } from './guarded-groups.js';
import { selectsByContent, stateOf } from './job-states.js';
import { errorOf, firstRefusal, jobNotFound, type Refusal, sendPermitted } from './refusals.js';

/** A job, a schedule or a queue. */
interface OfFunction {
  readonly namespace: string;
  readonly function: string;
}

export function scopeOf(object: OfFunction): Scope {
  return { namespace: object.namespace, fn: object.function };
}

/** Returns the result of a read, or throws if the caller may not read it. The read must have checked the permission itself. */
export function readable<T extends OfFunction>(
  { judge }: Guard,
  permission: Permission,
  object: T,
  missing: Refusal,
): T {
  // The mode `count` has already counted a caller that has the permission nowhere.
  const isCounted = judge.mode === 'count' && !judge.checked.somewhere(permission);
  if (!isCounted) judge.enforce(judge.checkObject(permission, scopeOf(object), missing));
  return object;
}

/** Returns the jobs or schedules that the caller may read. */
export function onlyReadable<T extends OfFunction>(
  { judge }: Guard,
  objects: readonly (T | null)[],
  permission: Permission = 'readJobs',
): T[] {
  const rights = judge.effective;
  return objects.filter(
    (one): one is T => one !== null && rights.allows(permission, one.namespace, one.function),
  );
}

export function offerBlobs(guard: Guard, job: JobView): JobView {
  guard.offerBlob(job.payloadBlob, 'readPayload', job);
  guard.offerBlob(job.resultBlob, 'readJobs', job);
  for (const { blob = null } of job.journal ?? []) guard.offerBlob(blob, 'readPayload', job);
  return job;
}

/** A job of a foreign function gets its own error. The whole call fails if the caller may submit no job at all. */
export function submit(
  guard: Guard,
  namespace: string,
  specs: readonly JobSpec[],
  options: SubmitOptions,
): Promise<SubmitResult[]> {
  const { judge, node } = guard;
  const check = (jobs = specs): Refusal | null => {
    const rights = judge.checked;
    if (rights.everywhere('submit')) return null;
    return firstRefusal(jobs, (spec) => judge.checkFunction(rights, 'submit', namespace, spec.function));
  };
  const send = (jobs = specs): Promise<SubmitResult[]> =>
    node.submit(namespace, withReach(guard, namespace, jobs), options);
  return guard.change(check, options, send, async (refusal) => {
    const error = errorOf(refusal);
    if (!judge.checked.somewhere('submit')) throw error;
    if (options.allOrNothing) return specs.map((spec) => refusedJob(spec, error));
    const sendAny = async (jobs: JobSpec[]): Promise<SubmitResult[]> => (jobs.length === 0 ? [] : send(jobs));
    return sendPermitted(specs, (spec) => check([spec]), sendAny, refusedJob);
  });
}

function refusedJob({ id }: JobSpec, error: GearmeshError): SubmitResult {
  return { jobId: id, seq: 0, disposition: 'created', state: 'queued', revision: 0, error };
}

export function getJob(
  guard: Guard,
  namespace: string,
  id: string,
  read: JobReadOptions,
): Promise<PlacedJob> {
  const permission = read.payloadOnly ? 'readPayload' : read.acceptsStates ? 'readStates' : 'readJobs';
  return guard.read(
    permission,
    read,
    () => guard.node.getJob(namespace, id, read),
    (job) =>
      shownJob(
        guard,
        permission,
        withReadablePlace(guard, readable(guard, permission, job, jobNotFound(guard.judge.parts.source, id))),
      ),
  );
}

/** Returns what the caller receives of a job for which it has `permission`. */
function shownJob(guard: Guard, permission: Permission, job: JobView): JobView {
  const isHidden =
    permission === 'readStates' && !guard.judge.effective.allows('readJobs', job.namespace, job.function);
  return isHidden ? stateOf(job) : offerBlobs(guard, job);
}

function withReadablePlace({ judge }: Guard, job: PlacedJob): PlacedJob {
  const { place, namespace } = job;
  if (place === undefined) return job;
  const otherFunctions = place.otherFunctions.filter((fn) =>
    judge.effective.allows('readJobs', namespace, fn),
  );
  return { ...job, place: { ...place, otherFunctions } };
}

export function findJob(
  guard: Guard,
  namespace: string,
  by: JobReference,
  read: ReadOptions,
): Promise<JobView | null> {
  const { judge, node } = guard;
  const among = (fn: string): boolean => judge.effective.allows('readJobs', namespace, fn);
  return guard.read(
    'readJobs',
    read,
    () =>
      node.findJob(
        namespace,
        'seq' in by || judge.effective.everywhere('readJobs') ? by : { ...by, among },
        read,
      ),
    (job) => (job !== null && among(job.function) ? offerBlobs(guard, job) : null),
  );
}

/**
 * False for a list of a foreign function or namespace. It gets no further page, because the number of empty pages would reveal
 * the number of its items. The namespace null and the function '' mean all.
 */
function canMatch({ judge }: Guard, permission: Permission, namespace: string | null, fn: string): boolean {
  return judge.effective
    .grantsWith(permission)
    .some(
      (grant) =>
        (namespace === null || matches(grant.namespace, namespace)) && (fn === '' || matches(grant.fn, fn)),
    );
}

export function listJobs(guard: Guard, query: JobQuery, read: JobListOptions): Promise<JobPage> {
  const byContent = selectsByContent(query);
  const permission = read.acceptsStates && !byContent ? 'readStates' : 'readJobs';
  // The end of a page would reveal that a job of another function has the content, and `evictedWall` its evictions.
  const among = (fn: string): boolean => guard.judge.effective.allows(permission, query.namespace, fn);
  const limited = { ...query, among };
  const show = ({ jobs, next, ...rest }: JobPage): JobPage => ({
    ...rest,
    jobs: onlyReadable(guard, jobs, permission).map((job) => shownJob(guard, permission, job)),
    next: canMatch(guard, permission, query.namespace, query.function) ? next : 0,
  });
  return guard.read(permission, read, () => guard.node.listJobs(limited, read), show);
}

/** The numbers in a cursor cover all selected functions, so the caller must be permitted to read them all. */
export async function listEnds(guard: Guard, query: FeedQuery, options: FeedOptions): Promise<FeedPage> {
  const scope = { namespace: query.namespace, fn: query.function || '*' };
  await guard.admit('readJobs', options, scope);
  const page = await guard.node.listEnds(query, options);
  guard.judge.enforceAgain(guard.judge.check('readJobs', scope));
  for (const { job } of page.ends) offerBlobs(guard, job);
  return page;
}

/** Without a function in its filter, a bulk change selects the jobs of those functions for which the caller has the permission. */
export function changeJobs(guard: Guard, request: BulkRequest, call: CallOptions): Promise<BulkStep> {
  const { judge, node } = guard;
  const permission = BULK_PERMISSIONS[request.action];
  const { namespace, function: fn } = request.filter;
  const check = (): Refusal | null =>
    (fn === '' ? checkNamespace(guard, permission, namespace) : judge.check(permission, { namespace, fn })) ??
    // A move gives work to the new function, as a submission does.
    (request.to === undefined ? null : judge.check('submit', { namespace, fn: request.to }));
  const among = (name: string): boolean => judge.effective.allows(permission, namespace, name);
  return guard.audited(check, call, (audited) =>
    node.changeJobs(
      judge.effective.everywhere(permission) ? request : { ...request, filter: { ...request.filter, among } },
      audited,
    ),
  );
}

export function listSchedules(guard: Guard, query: ScheduleQuery, read: ReadOptions): Promise<SchedulePage> {
  const show = ({ schedules, next }: SchedulePage): SchedulePage => ({
    schedules: onlyReadable(guard, schedules),
    next: canMatch(guard, 'readJobs', query.namespace, '') ? next : 0,
  });
  return guard.read('readJobs', read, () => guard.node.listSchedules(query, read), show);
}
