/** What the permission `readStates` shows of jobs. Both lists name what is permitted, so a new field or filter is hidden. */
import type { PlacedJob } from '../../cluster/node/contract/interface.js';
import type { JobQuery } from '../../cluster/state/interface.js';
import type { Attempt, JobError, JobView } from '../../cluster/state/types.js';
import { NO_BYTES } from '../../shared/base/bytes.js';

const HIDDEN: JobError = { code: 'HIDDEN', message: 'the caller may not read errors', details: NO_BYTES };

/** The fields of a query whose results reveal no content. */
const STATE_CONDITIONS: ReadonlySet<string> = new Set<keyof JobQuery>([
  'namespace',
  'function',
  'states',
  'scheduleId',
  'unacknowledged',
  'sinceWall',
  'untilWall',
  'pageSize',
  'after',
  'budget',
  'newestFirst',
]);

export function selectsByContent(query: JobQuery): boolean {
  const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : Boolean(value));
  return Object.entries(query).some(([name, value]) => !STATE_CONDITIONS.has(name) && isSet(value));
}

/** Returns the job without the bytes and texts that its submitters and handlers have chosen. */
export function stateOf(job: JobView): PlacedJob {
  return {
    seq: job.seq,
    id: job.id,
    namespace: job.namespace,
    function: job.function,
    state: job.state,
    priority: job.priority,
    foreground: job.foreground,
    waiters: job.waiters,
    retry: job.retry,
    maxAttempts: job.maxAttempts,
    atMostOnce: job.atMostOnce,
    runTimeoutMs: job.runTimeoutMs,
    retentionMs: job.retentionMs,
    attempt: job.attempt,
    attempts: job.attempts.map(attemptOf),
    earlierAttempts: job.earlierAttempts?.map(attemptOf),
    snoozes: job.snoozes,
    unacknowledged: job.unacknowledged,
    cancelRequested: job.cancelRequested,
    held: job.held,
    scheduleId: job.scheduleId,
    nominalWall: job.nominalWall,
    createdWall: job.createdWall,
    createdUs: job.createdUs,
    startDeadlineWall: job.startDeadlineWall,
    dueWall: job.dueWall,
    startedWall: job.startedWall,
    startedUs: job.startedUs,
    finishedWall: job.finishedWall,
    revision: job.revision,
    session: job.session,
    dataCount: job.dataCount,
    progress: { numerator: job.progress.numerator, denominator: job.progress.denominator, message: '' },
    error: job.error && HIDDEN,
    hiddenBytes: {
      payload: job.payloadBlob?.size ?? job.payload.length,
      result: job.resultBlob?.size ?? job.result.length,
    },
    payload: NO_BYTES,
    payloadBlob: null,
    contentType: '',
    result: NO_BYTES,
    resultBlob: null,
    resultContentType: '',
    metadata: [],
    traceparent: '',
    uniqueKey: '',
    cancelReason: '',
    token: 0,
    lastToken: 0,
  };
}

function attemptOf({ number, worker, node, startedWall, endedWall, error }: Attempt): Attempt {
  return { number, worker, node, startedWall, endedWall, error: error && HIDDEN };
}
