import type { BulkPosition, BulkRequest } from '../../cluster/node/contract/bulk.js';
import type { CallOptions, NodeApi } from '../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../cluster/state/errors.js';
import type { Clock } from '../../shared/base/time/clock.js';
import type { BulkAsk, Done } from './protocol.js';

/** Time after which an ask begins no further step, and reports its progress. */
const PROGRESS_MS = 250;

const ACTIONS = {
  'retry-failures': 'retry',
  'acknowledge-failures': 'acknowledge',
  'delete-failures': 'delete',
  'retry-members': 'retry',
  'end-backoff': 'retry',
} as const;

function filterOf(ask: BulkAsk): BulkRequest['filter'] {
  const all = { namespace: ask.namespace, function: '', uniqueKey: '' };
  if (ask.do === 'end-backoff') return { ...all, states: ['scheduled'], function: ask.function ?? '' };
  if (ask.do === 'retry-members')
    return { ...all, states: ['failed', 'cancelled', 'expired'], groupId: ask.group, countsAsFailed: true };
  const { function: fn, signature: errorSignature, unacknowledged, since: sinceWall } = ask;
  return { ...all, states: ['failed'], function: fn, errorSignature, unacknowledged, sinceWall };
}

/** Takes some steps of a bulk change. If it fails with the outcome NOT_APPLIED, the progress in `ask` is still exact. */
export async function changeMany(
  api: NodeApi,
  clock: Clock,
  ask: BulkAsk,
  call: CallOptions,
): Promise<NonNullable<Done['bulk']>> {
  const request = {
    action: ACTIONS[ask.do],
    filter: filterOf(ask),
    reason: '',
    graceMs: 0,
    dryRun: false,
    asOf: { lastJob: ask.lastJob, index: ask.index },
  };
  const untilMs = clock.monotonicMs() + PROGRESS_MS;
  let { after, changed, skipped } = ask;
  let isDone = false;
  for (let steps = 0; !isDone && (steps === 0 || clock.monotonicMs() < untilMs); steps++) {
    const position: BulkPosition = { asOf: request.asOf, after, changed, skipped, deferred: [], revision: 0 };
    try {
      ({ after, changed, skipped, isDone } = await api.changeJobs({ ...request, position }, call));
    } catch (error) {
      // The next ask begins with the refused step, and reports its error.
      if (steps > 0 && error instanceof GearmeshError && error.outcome === 'NOT_APPLIED') break;
      throw error;
    }
  }
  return { after, changed, skipped, isDone };
}
