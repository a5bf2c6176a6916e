import { JobView } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { ReadOptions } from '../../../../cluster/node/contract/interface.js';
import { nextTurn } from '../../../../shared/base/time/clock.js';
import { fromFailures } from '../../../../shared/model/jobs/convert.js';
import { failuresJson } from '../../../../shared/model/json-shapes.js';
import { toFailures } from '../../common/calls/failures.js';
import { openFeed } from '../../common/calls/feed.js';
import { checkFilter } from '../../common/checks/job-filter.js';
import { checkPageToken, nextPageToken } from '../../common/checks/read-options.js';
import { DEFAULT_API_LIMITS, JOBS_PAGE_DEFAULT, JOBS_PAGE_MAX } from '../../common/limits.js';
import { admitSteps, admitWait, type Call, LATEST } from './call.js';
import { JOB_STATES, readSelection } from './filter.js';
import { readView, toJobJson } from './jobs.js';
import { json, type Reply } from './responses.js';

const { listBudget: budget, pageBytes } = DEFAULT_API_LIMITS;

/** Searches in steps, between which the node serves other calls, until the page is full or `wait` has passed. */
export async function listJobs(call: Call): Promise<Reply> {
  const { exchange, api, options, namespace } = call;
  const selection = readSelection(call);
  const filter = checkFilter(options, namespace, '', selection.filter);
  const newestFirst = options.readChoice('order', { oldest: false, newest: true }) ?? false;
  const limit = options.readNumber('limit', 1, JOBS_PAGE_MAX) ?? JOBS_PAGE_DEFAULT;
  const view = readView(call);
  const acceptsStates = view !== JobView.FULL;
  const query = ['jobs', filter, newestFirst];
  let after = checkPageToken(options, query, selection.pageToken);
  const hasTime = admitSteps(call);
  const jobs: object[] = [];
  let bytes = 0;
  const reply = (next: number): Reply =>
    json(200, { jobs, next: selection.next(nextPageToken(query, next)) });
  // The first read brings this node up to date.
  for (let read: ReadOptions = LATEST; ; read = { ...LATEST, consistency: 'eventual' }) {
    const part = { ...filter, pageSize: limit - jobs.length, after, budget, newestFirst };
    const page = await exchange.step((step) => api.listJobs(part, { ...read, ...step, acceptsStates }));
    for (const job of page.jobs) {
      if (bytes > pageBytes) return reply(after);
      const converted = toJobJson(call, job, view);
      bytes += Buffer.byteLength(JSON.stringify(converted));
      jobs.push(converted);
      after = job.seq;
    }
    after = page.next;
    if (after === 0 || jobs.length === limit || !hasTime()) return reply(after);
    await nextTurn(exchange.clock);
  }
}

export async function listEnds(call: Call): Promise<Reply> {
  const { exchange, api, options, namespace } = call;
  const view = readView(call);
  const read = openFeed(api, options, {
    namespace,
    function: options.read('function') ?? '',
    states: options.readChoices('state', JOB_STATES),
    after: options.read('after') ?? '',
    pageSize: options.readNumber('limit', 1, JOBS_PAGE_MAX) ?? 0,
    skipMissed: options.readFlag('skip-missed') ?? false,
  });
  const waitMs = admitWait(call, 0);
  const page = await exchange.step((step) => read({ ...step, waitMs }), waitMs);
  const ends: object[] = [];
  let bytes = 0;
  for (const job of page.jobs) {
    if (bytes > pageBytes) break;
    const end = { job: toJobJson(call, job, view), cursor: page.cursorOf(ends.length) };
    bytes += Buffer.byteLength(JSON.stringify(end));
    ends.push(end);
  }
  return json(200, { ends, ...page.after(ends.length), missed: page.missed });
}

export async function listFailures({ exchange, api, options, namespace }: Call): Promise<Reply> {
  const fn = options.optionalName('function', options.read('function') ?? '');
  options.throwIfInvalid();
  const groups = await exchange.step((step) => api.listFailures(namespace, fn, { ...LATEST, ...step }));
  return json(200, failuresJson(fromFailures(toFailures(groups, pageBytes))));
}
