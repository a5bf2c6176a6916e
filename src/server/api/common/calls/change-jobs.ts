import {
  type ChangeJobsRequest,
  type ChangeJobsResponse,
  JobAction,
  JobFilter as WireFilter,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import {
  type AsOf,
  type BulkPosition,
  type BulkRequest,
  DEFERRED_MAX,
} from '../../../../cluster/node/contract/bulk.js';
import type { CallOptions, NodeApi } from '../../../../cluster/node/contract/interface.js';
import { BULK_STATES, bulkStatesOf, type JobState } from '../../../../cluster/state/types.js';
import { OTHER_ERRORS } from '../../../../shared/base/text/other-errors.js';
import { checkFilter, isEmpty } from '../checks/job-filter.js';
import { type Checker, invalid } from '../checks/validate.js';
import { parsePageToken, toPageToken, toRevision } from '../convert/revision.js';
import { DURATION_MS_MAX, TEXT_BYTES_MAX } from '../limits.js';

const ACTIONS: Readonly<Record<number, BulkRequest['action'] | undefined>> = {
  [JobAction.CANCEL]: 'cancel',
  [JobAction.RETRY]: 'retry',
  [JobAction.DELETE]: 'delete',
  [JobAction.ACKNOWLEDGE]: 'acknowledge',
  [JobAction.MOVE]: 'move',
};
const WAITING = ['scheduled', 'queued'] as const;

/** Checks and takes one step of a bulk change, for gRPC and plain HTTP. */
export async function changeJobs(
  api: NodeApi,
  checker: Checker,
  request: ChangeJobsRequest,
  call: CallOptions,
): Promise<ChangeJobsResponse> {
  const action = ACTIONS[request.action];
  if (action === undefined) throw invalid('action', 'must be cancel, retry, delete, acknowledge or move');
  const namespace = checker.namespace('namespace', request.namespace);
  if (isEmpty(request.filter))
    checker.add('filter', 'must have a condition; to select all jobs, list their states');
  const given = checkFilter(checker, namespace, 'filter', request.filter ?? WireFilter.create());
  const isMove = action === 'move';
  const states: readonly JobState[] = isMove ? WAITING : bulkStatesOf(action);
  if (given.states.some((state) => !states.includes(state)))
    checker.add('filter.states', `must be among ${states.join(', ')} to ${action} jobs`);
  const filter =
    given.states.length === 0 ? { ...given, states: isMove ? WAITING : BULK_STATES[action] } : given;
  if (action === 'delete' && given.errorSignature === OTHER_ERRORS)
    checker.add(
      'filter.error_signature',
      'can select other jobs at each node; delete these by their ids or their own signatures',
    );
  const to = isMove ? checker.name('to_function', request.toFunction ?? '') : undefined;
  if (isMove && given.function === '') checker.add('filter.function', 'is required for a move');
  else if (to === given.function) checker.add('to_function', 'must differ from filter.function');
  if (!isMove && request.toFunction !== undefined) checker.add('to_function', 'applies only to a move');
  const reason = checker.text('reason', request.reason, TEXT_BYTES_MAX);
  const graceMs = checker.duration('grace', request.grace, 0, DURATION_MS_MAX, api.settings().cancelGraceMs);
  if (action !== 'cancel' && reason !== '') checker.add('reason', 'applies only to a cancellation');
  if (action !== 'cancel' && request.grace !== undefined)
    checker.add('grace', 'applies only to a cancellation');
  const asOf = parseAsOf(request.asOf);
  if (asOf === null && request.asOf !== '') checker.add('as_of', 'is not an as_of returned by a server');
  const { dryRun } = request;
  const query = ['change', action, dryRun, filter, ...(isMove ? [to] : [])];
  const position = parsePosition(parsePageToken(query, request.pageToken) ?? '');
  if (position === null && request.pageToken !== '')
    checker.add('page_token', 'is not a next_page_token of this change');
  checker.throwIfInvalid();

  const step = await api.changeJobs({ action, to, filter, reason, graceMs, dryRun, asOf, position }, call);
  return {
    changed: step.changed,
    skipped: step.skipped,
    nextPageToken: step.isDone ? '' : toPageToken(query, positionText(step)),
    asOf: numbersText([step.asOf.lastJob, step.asOf.index]),
    revision: step.revision === 0 ? '' : toRevision(step.revision),
  };
}

function numbersText(numbers: readonly number[]): string {
  return numbers.map((number) => number.toString(36)).join('.');
}

/** Returns no numbers if the text is invalid, or has more than `most`. */
function parseNumbers(text: string, most: number): number[] {
  const parts = text.split('.', most + 1);
  const numbers = parts.map((part) =>
    /^[0-9a-z]{1,11}$/.test(part) ? Number.parseInt(part, 36) : Number.NaN,
  );
  return parts.length <= most && numbers.every(Number.isSafeInteger) ? numbers : [];
}

function parseAsOf(text: string): AsOf | null {
  const [lastJob, index] = parseNumbers(text, 2);
  return index === undefined ? null : { lastJob: lastJob!, index };
}

/** The text has these numbers, then the deferred seqs. */
const COUNTERS = 6;

function positionText({ asOf, after, changed, skipped, revision, deferred }: BulkPosition): string {
  return numbersText([asOf.lastJob, asOf.index, after, changed, skipped, revision, ...deferred]);
}

function parsePosition(text: string): BulkPosition | null {
  const numbers = parseNumbers(text, COUNTERS + DEFERRED_MAX);
  if (numbers.length < COUNTERS) return null;
  const [lastJob = 0, index = 0, after = 0, changed = 0, skipped = 0, revision = 0, ...deferred] = numbers;
  return { asOf: { lastJob, index }, after, changed, skipped, revision, deferred };
}
