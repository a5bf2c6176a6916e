import type { ImportJobsRequest, ImportJobsResponse } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { Checker } from '../../common/checks/validate.js';
import type { Deps } from '../../common/deps.js';
import { DURATION_MS_MAX } from '../../common/limits.js';
import type { Call } from '../transport/call.js';
import { checkAll } from './submit.js';

const REMEMBER_MS = 86_400_000;
/** An operator may notice an interrupted import only after a holiday. */
const UNFINISHED_MS = 30 * REMEMBER_MS;
/** No import gets this far, so a job with this position only asks for the progress. */
const JOBS_MAX = 2 ** 40;

export async function importJobs(
  deps: Deps,
  request: ImportJobsRequest,
  { signal }: Call,
): Promise<ImportJobsResponse> {
  const { jobs, position = JOBS_MAX } = request;
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const importId = checker.name('import_id', request.importId);
  const total = checker.count('total', request.total, 1, JOBS_MAX);
  const finishedMs = checker.duration('remember', request.remember, 1, DURATION_MS_MAX, REMEMBER_MS);
  const most = deps.limits.jobsPerCallMax;
  if (jobs.length === 0 || jobs.length > most) checker.add('jobs', `must have 1 to ${most} elements`);
  if (jobs.some(({ id }) => id !== '')) checker.add('jobs', 'must have no ids');
  if ((request.position ?? 0) + jobs.length > total) checker.add('position', 'and the jobs exceed total');
  checker.throwIfInvalid();

  const { valid, rejected } = checkAll(deps, checker, jobs, false, []);
  const [validCount = jobs.length] = rejected?.keys() ?? [];
  if (validCount === 0) throw rejected!.get(0);
  const specs = valid.slice(0, validCount).map((spec, at) => {
    const rememberMs = position + at + 1 === total ? finishedMs : Math.max(finishedMs, UNFINISHED_MS);
    return { ...spec, turn: { importId, position: position + at, rememberMs } };
  });
  const results = await deps.api.submit(namespace, specs, { allOrNothing: false, signal });
  const first = results[0]!.error;
  if (first !== null && first.metadata.next === undefined) throw first;
  const created = results.reduce(
    (known, { error }, at) =>
      Math.max(known, error === null ? position + at + 1 : Number(error.metadata.next ?? 0)),
    0,
  );
  const { payloadBytesMax, blobBytesMax } = deps.api.settings();
  return { created, payloadBytesMax, blobBytesMax };
}
