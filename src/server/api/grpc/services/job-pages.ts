/** Jobs in the answers of reads. */
import { Job, JobView as ViewKind } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { JobView } from '../../../../cluster/state/types.js';
import { fillPage } from '../../common/checks/read-options.js';
import type { Checker } from '../../common/checks/validate.js';
import { toJob } from '../../common/convert/convert.js';
import type { Deps } from '../../common/deps.js';
import { withBlobAlone, withContent } from '../../common/whole-content.js';
import type { Call } from '../transport/call.js';

export function checkView(checker: Checker, view: ViewKind): ViewKind {
  if (ViewKind[view] === undefined) checker.add('view', 'is not a known view');
  return view;
}

function hasBlob(job: JobView): boolean {
  return job.payloadBlob !== null || job.resultBlob !== null;
}

export function withBlobs({ loader, room }: Call, job: JobView, message: Job): Job | Promise<Job> {
  if (loader === undefined || !hasBlob(job)) return message;
  return withContent(loader, room, Job, message, { payload: job.payloadBlob, result: job.resultBlob });
}

/** As `fillPage`, for jobs. For a caller that downloads no blobs, a job with one gets a page of its own. */
export async function fillJobs(
  deps: Deps,
  call: Call,
  page: { readonly jobs: readonly JobView[]; readonly next: number },
  view: ViewKind,
): Promise<[jobs: Job[], next: number]> {
  const isWhole = view === ViewKind.FULL && call.loader !== undefined;
  const [views, more] = withBlobAlone(page.jobs, page.next, (job) => isWhole && hasBlob(job));
  const [jobs, next] = fillPage(views, more, deps.limits.pageBytes, Job, (job) =>
    toJob(job, view, deps.api.clusterName),
  );
  if (isWhole && views.length === 1) jobs[0] = await withBlobs(call, views[0]!, jobs[0]!);
  return [jobs, next];
}
