import { JobState as ProtoState } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type {
  DropQueueRequest,
  DropQueueResponse,
  GetQueueRequest,
  ListQueuesRequest,
  ListQueuesResponse,
  PauseAllQueuesRequest,
  PauseAllQueuesResponse,
  PauseQueueRequest,
  PauseQueueResponse,
  PurgeQueueRequest,
  PurgeQueueResponse,
  QueueName,
  QueueServiceService,
  ResumeQueueResponse,
  SetQueueLimitsRequest,
  SetQueueLimitsResponse,
} from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { Queue } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { nextTurn } from '../../../../shared/base/time/clock.js';
import { declareQueueDefaults, setQueueDefaults } from '../../common/calls/queue-defaults.js';
import { checkStates } from '../../common/checks/job-filter.js';
import { namespaceOrAll, readOptions } from '../../common/checks/read-options.js';
import { Checker } from '../../common/checks/validate.js';
import { toQueue } from '../../common/convert/convert.js';
import { parsePageToken, toPageToken, toRevision } from '../../common/convert/revision.js';
import type { Deps } from '../../common/deps.js';
import { QUEUES_PAGE_DEFAULT, QUEUES_PAGE_MAX } from '../../common/limits.js';
import type { Handlers } from '../transport/add-service.js';
import type { Call } from '../transport/call.js';
import { listKeys, setKeyLimits, setQueueFlow } from './flow.js';
import { listNamespaces, setQuota } from './quotas.js';
import { deleteSharedLimit, setSharedLimit } from './shared-limits.js';
import { watchQueues } from './watch-queues.js';
import { changeDrain, listWorkers } from './workers.js';

export const queueHandlers: Handlers<typeof QueueServiceService> = {
  listQueues,
  getQueue,
  pauseQueue: (deps, request, call) => setPaused(deps, request, true, call),
  resumeQueue: (deps, request, call) => setPaused(deps, request, false, call),
  pauseAllQueues: changeAll('pauseAllQueues'),
  resumeAllQueues: changeAll('resumeAllQueues'),
  async resumeRestored({ api }, _request, { signal }) {
    const { revision, value } = await api.change('resumeRestored', {}, { signal });
    return { revision: toRevision(revision), queues: value };
  },
  purgeQueue,
  setQueueLimits,
  setQueueFlow,
  setKeyLimits,
  async setQueueDefaults({ api }, request, { signal }) {
    const { revision } = await setQueueDefaults(api, new Checker(), request, { signal });
    return { revision: toRevision(revision) };
  },
  async declareQueueDefaults({ api }, request, { signal }) {
    const { revision, overridden } = await declareQueueDefaults(api, new Checker(), request, { signal });
    return { revision: toRevision(revision), overridden };
  },
  listKeys,
  setSharedLimit,
  deleteSharedLimit,
  setQuota,
  listNamespaces,
  listWorkers,
  drainWorker: changeDrain('drainWorker'),
  resumeWorker: changeDrain('resumeWorker'),
  dropQueue,
  watchQueues,
};

function changeAll(name: 'pauseAllQueues' | 'resumeAllQueues') {
  return async (
    { api }: Deps,
    request: PauseAllQueuesRequest,
    { signal }: Call,
  ): Promise<PauseAllQueuesResponse> => {
    const checker = new Checker();
    const namespace = checker.namespace('namespace', request.namespace);
    checker.throwIfInvalid();
    const { revision, value } = await api.change(name, { namespace }, { signal });
    return { revision: toRevision(revision), queues: value };
  };
}

async function listQueues(deps: Deps, request: ListQueuesRequest, call: Call): Promise<ListQueuesResponse> {
  const checker = new Checker();
  const namespace = namespaceOrAll(checker, request);
  const pageSize = checker.count('page_size', request.pageSize, 0, QUEUES_PAGE_MAX) || QUEUES_PAGE_DEFAULT;
  const read = readOptions(checker, request, call);
  const query = ['queues', namespace];
  const after = parsePageToken(query, request.pageToken);
  if (after === null) checker.add('page_token', 'is not a next_page_token of this query');
  checker.throwIfInvalid();

  const queues: Queue[] = [];
  let bytes = 0;
  let from = parsePosition(after ?? '');
  let options = read;
  for (;;) {
    const left = pageSize - queues.length;
    const page = await deps.api.listQueues({ namespace, after: from, pageSize: left }, options);
    for (const view of page.queues) {
      const queue = toQueue(view);
      bytes += Queue.encode(queue).finish().length;
      if (queues.length > 0 && bytes > deps.limits.pageBytes) {
        return { queues, nextPageToken: toPageToken(query, toPosition(queues.at(-1)!)) };
      }
      queues.push(queue);
    }
    if (page.next === null) return { queues, nextPageToken: '' };
    if (queues.length >= pageSize)
      return { queues, nextPageToken: toPageToken(query, toPosition(page.next)) };
    from = page.next;
    // The first read has brought this node up to date: further parts are read locally.
    options = { ...read, consistency: 'eventual' };
    await nextTurn(deps.clock);
  }
}

/** Encodes the name of a queue for a page token. The separator is safe: names have no control characters. */
function toPosition(name: QueueName): string {
  return `${name.namespace}\u0000${name.function}`;
}

function parsePosition(position: string): QueueName | null {
  const [namespace = '', fn = ''] = position.split('\u0000');
  return position === '' ? null : { namespace, function: fn };
}

async function getQueue(deps: Deps, request: GetQueueRequest, call: Call): Promise<Queue> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const queue = await deps.api.getQueue(namespace, fn, read);
  return { ...toQueue(queue), stuckSlots: queue.stuckSlots, stuckWorkers: [...(queue.stuckWorkers ?? [])] };
}

async function setPaused(
  deps: Deps,
  request: PauseQueueRequest,
  paused: boolean,
  call: Call,
): Promise<PauseQueueResponse & ResumeQueueResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  checker.throwIfInvalid();
  const { revision } = await deps.api.change(
    paused ? 'pauseQueue' : 'resumeQueue',
    { namespace, fn },
    { signal: call.signal },
  );
  return { revision: toRevision(revision) };
}

async function purgeQueue(deps: Deps, request: PurgeQueueRequest, call: Call): Promise<PurgeQueueResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  if (request.states.length === 0) checker.add('states', 'is required');
  if (request.states.includes(ProtoState.RUNNING)) {
    checker.add('states', 'cannot be RUNNING: cancel those jobs');
  }
  const states = checkStates(checker, request.states);
  checker.throwIfInvalid();
  const result = await deps.api.change('purgeQueue', { namespace, fn, states }, { signal: call.signal });
  return { revision: toRevision(result.revision), jobs: result.value };
}

async function setQueueLimits(
  deps: Deps,
  request: SetQueueLimitsRequest,
  call: Call,
): Promise<SetQueueLimitsResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  const most = Number.MAX_SAFE_INTEGER;
  const jobsMax = [
    checker.count('jobs_max_high', request.jobsMaxHigh, 0, most),
    checker.count('jobs_max_normal', request.jobsMaxNormal, 0, most),
    checker.count('jobs_max_low', request.jobsMaxLow, 0, most),
  ] as const;
  checker.throwIfInvalid();
  const { revision } = await deps.api.change(
    'setQueueLimits',
    { namespace, fn, jobsMax },
    { signal: call.signal },
  );
  return { revision: toRevision(revision) };
}

async function dropQueue(deps: Deps, request: DropQueueRequest, call: Call): Promise<DropQueueResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.name('function', request.function);
  checker.throwIfInvalid();
  const result = await deps.api.change('dropQueue', { namespace, fn }, { signal: call.signal });
  return { revision: toRevision(result.revision), jobs: result.value };
}
