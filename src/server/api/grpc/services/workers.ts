import {
  type DrainWorkerRequest,
  type DrainWorkerResponse,
  type ListWorkersRequest,
  type ListWorkersResponse,
  WorkerState,
  WorkerStatus,
} from '../../../../../proto/gen/gearmesh/v1/queue.js';
import type { WorkerView } from '../../../../cluster/node/contract/flow.js';
import { namespaceOrAll, readOptions } from '../../common/checks/read-options.js';
import { Checker } from '../../common/checks/validate.js';
import { parsePageToken, toPageToken, toRevision } from '../../common/convert/revision.js';
import { toTimestampIfSet } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import type { Call } from '../transport/call.js';

const FUNCTIONS_SHOWN = 100;

const STATES = {
  connected: WorkerState.CONNECTED,
  disconnected: WorkerState.DISCONNECTED,
  gone: WorkerState.GONE,
} as const;

export function changeDrain(operation: 'drainWorker' | 'resumeWorker') {
  return async (
    { api }: Deps,
    request: DrainWorkerRequest,
    { signal }: Call,
  ): Promise<DrainWorkerResponse> => {
    const checker = new Checker();
    const namespace = checker.namespace('namespace', request.namespace);
    const name = checker.name('name', request.name);
    checker.throwIfInvalid();
    const { revision } = await api.change(operation, { namespace, name }, { signal });
    return { revision: toRevision(revision) };
  };
}

export async function listWorkers(
  { api, limits }: Deps,
  request: ListWorkersRequest,
  call: Call,
): Promise<ListWorkersResponse> {
  const checker = new Checker();
  const namespace = namespaceOrAll(checker, request);
  const name = checker.optionalName('name', request.name);
  const read = readOptions(checker, request, call);
  const query = ['workers', namespace, name];
  const after = parsePageToken(query, request.pageToken);
  if (after === null) checker.add('page_token', 'is not a next_page_token of this query');
  checker.throwIfInvalid();

  const rest = (await api.flow.listWorkers(namespace, read))
    .filter((view) => name === '' || view.name === name || view.host === name)
    .map((view) => ({ view, position: `${view.namespace}\0${view.name}\0${view.host}` }))
    .filter(({ position }) => position > after!)
    .sort((a, b) => (a.position < b.position ? -1 : 1));
  const workers: WorkerStatus[] = [];
  let bytes = 0;
  for (const { view } of rest) {
    const worker = toWorker(view);
    bytes += WorkerStatus.encode(worker).finish().length;
    if (workers.length > 0 && bytes > limits.pageBytes)
      return { workers, nextPageToken: toPageToken(query, rest[workers.length - 1]!.position) };
    workers.push(worker);
  }
  return { workers, nextPageToken: '' };
}

function toWorker({ state, functions, drain, ...view }: WorkerView): WorkerStatus {
  return {
    ...view,
    state: STATES[state],
    functions: functions.toSorted().slice(0, FUNCTIONS_SHOWN),
    functionCount: functions.length,
    drain: drain?.name ?? '',
    drainedSince: toTimestampIfSet(drain?.sinceWall ?? 0),
  };
}
