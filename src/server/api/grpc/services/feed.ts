import type { ListEndsRequest, ListEndsResponse } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { openFeed } from '../../common/calls/feed.js';
import { Checker } from '../../common/checks/validate.js';
import type { Deps } from '../../common/deps.js';
import { LEASE_WAIT_MS_MAX } from '../../common/limits.js';
import type { Call, ResponseStream } from '../transport/call.js';
import { checkView, fillJobs } from './job-pages.js';

/** Default time after which a stream sends a page without ends. Each page begins with a check that the node has a leader. Milliseconds. */
const STREAM_WAIT_MS = 5_000;

function pagesOf(
  deps: Deps,
  request: ListEndsRequest,
  call: Call,
  defaultWaitMs: number,
): (cursor?: string) => Promise<ListEndsResponse> {
  const checker = new Checker();
  const view = checkView(checker, request.view);
  const waitMs = checker.duration('wait', request.wait, 0, LEASE_WAIT_MS_MAX, 0) || defaultWaitMs;
  const read = openFeed(deps.api, checker, request);
  call.releaseRequest();
  return async (cursor) => {
    const page = await read({ waitMs, signal: call.signal, room: call.room }, cursor);
    const [jobs] = await fillJobs(deps, call, { jobs: page.jobs, next: 0 }, view);
    const ends = jobs.map((job, at) => ({ job, cursor: page.cursorOf(at) }));
    return { ends, missed: page.missed, ...page.after(jobs.length) };
  };
}

export function listEnds(deps: Deps, request: ListEndsRequest, call: Call): Promise<ListEndsResponse> {
  return pagesOf(deps, request, call, 0)();
}

export async function watchEnds(
  deps: Deps,
  request: ListEndsRequest,
  out: ResponseStream<ListEndsResponse>,
): Promise<void> {
  const next = pagesOf(deps, request, out, STREAM_WAIT_MS);
  for (let cursor = request.after; !out.isEnded; await out.waitForRoom(0)) {
    const page = await next(cursor);
    out.send(page);
    ({ cursor } = page);
  }
}
