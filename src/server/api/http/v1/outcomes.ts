/** Many outcomes in one call, with a request for many jobs. */
import { JobError } from '../../../../../proto/gen/gearmesh/v1/common.js';
import { type JobOutcome, OutcomeKind } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { Assignment, SessionOutcome } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { headline } from '../../../../shared/base/text/report-text.js';
import { isoTime } from '../../../../shared/base/time/date-time.js';
import { contentJson } from '../../../../shared/model/json-shapes.js';
import { settleAll } from '../../common/calls/job-steps.js';
import { invalid } from '../../common/checks/validate.js';
import { DEFAULT_API_LIMITS, LEASES_MAX } from '../../common/limits.js';
import type { Call } from './call.js';
import { bytesOf, type Item, isItem, optionsOf, readItems, stringOf } from './items.js';
import {
  asksForNext,
  failureFields,
  readCode,
  readLeaseRequest,
  readToken,
  snoozeFields,
  takeJobs,
  toOutcome,
} from './leases.js';
import { errorBody, json, type Reply } from './responses.js';

const PAUSES = ['after', 'pause-key', 'pause-limit', 'cost'];
/** The keys of each kind of outcome, beside `id`, `kind` and `lease`. */
export const OUTCOME_KEYS = {
  done: ['result', 'result_base64', 'content_type', 'cost'],
  fail: ['code', 'message', 'stack', 'retry', ...PAUSES],
  release: ['reason', 'pause-key'],
  snooze: ['step', ...PAUSES],
};
/** Keys whose values are no options: they may be empty or long. */
const TEXTS = ['result', 'result_base64', 'content_type', 'message', 'stack', 'reason'];

type Kind = keyof typeof OUTCOME_KEYS;

function fieldsOf(call: Call, kind: Kind, item: Item): Partial<JobOutcome> {
  const text = (key: string): string => (item[key] === undefined ? '' : stringOf(key, item[key]));
  switch (kind) {
    case 'done':
      return {
        kind: OutcomeKind.COMPLETE,
        result: bytesOf(call, 'result', item.result, item.result_base64, 'report this job alone'),
        resultContentType: call.options.optionalName('content_type', text('content_type')),
      };
    case 'fail': {
      const stack = text('stack');
      const error = { code: readCode(call), message: text('message') || headline(stack), stack };
      return { ...failureFields(call), error: JobError.fromPartial(error) };
    }
    case 'release':
      return {
        kind: OutcomeKind.RELEASE,
        pauseKey: call.options.readDuration('pause-key'),
        reason: text('reason'),
      };
    case 'snooze':
      return snoozeFields(call);
  }
}

/** Returns the error of an invalid item, so that it affects no other. */
function outcomeOf(call: Call, item: unknown): SessionOutcome | GearmeshError {
  try {
    if (!isItem(item)) throw invalid('outcome', 'must be an object with id, lease and kind');
    if (typeof item.kind !== 'string' || !Object.hasOwn(OUTCOME_KEYS, item.kind))
      throw invalid('kind', `must be one of ${Object.keys(OUTCOME_KEYS).join(', ')}`);
    const kind = item.kind as Kind;
    const known = ['id', 'lease', 'kind', ...OUTCOME_KEYS[kind]];
    const others = Object.entries(item).filter(([key]) => !(TEXTS.includes(key) && known.includes(key)));
    const options = optionsOf(Object.fromEntries(others), known);
    const one = { ...call, options, target: options.jobId('id', options.read('id') ?? '') };
    return toOutcome(one, { ...fieldsOf(one, kind, item), leaseToken: readToken(one) });
  } catch (error) {
    if (error instanceof GearmeshError) return error;
    throw error;
  }
}

/** The facts of the headers of `/v1/lease`, with the names that the JSON of a job has. */
function leaseJson({ api }: Call, { job, token, attempt, deadlineWall }: Assignment): object {
  const status = api.leaseStatus(token);
  return {
    id: job.id,
    lease_token: token,
    lease_ends_at: isoTime(status?.deadlineWall || deadlineWall) ?? null,
    remaining_ms: status?.remainingMs ?? null,
    cancel_requested: status?.cancelRequested ?? false,
    function: job.function,
    key: job.key ?? '',
    group_id: job.groupId ?? '',
    schedule_id: job.scheduleId ?? '',
    nominal_at: isoTime(job.nominalWall ?? 0) ?? null,
    attempt,
    max_attempts: job.maxAttempts,
    run_timeout_ms: Math.round(job.runTimeoutMs) || null,
    snoozes: job.snoozes ?? 0,
    has_checkpoint: job.checkpoint !== undefined,
    metadata: Object.fromEntries(job.metadata),
    traceparent: job.traceparent,
    content_type: job.contentType,
    payload_size: job.payloadBlob?.size ?? job.payload.length,
    ...(job.payloadBlob === null && contentJson('payload', job.payload)),
  };
}

/** The status is 200 only if all outcomes are accepted. Clients often discard the body of another status, so it has no jobs. */
export async function reportOutcomes(call: Call): Promise<Reply> {
  const { api, namespace, options } = call;
  const limit = options.readNumber('limit', 1, LEASES_MAX);
  const items = await readItems(call, DEFAULT_API_LIMITS.messageBytesMax, 'outcomes');
  const outcomes = items.map((item) => outcomeOf(call, item));
  const leases = outcomes.map((one) => (one instanceof GearmeshError ? null : api.leaseStatus(one.token)));
  const next =
    asksForNext(call) || limit !== undefined
      ? { ...readLeaseRequest(call, 'next', leases.find(Boolean)?.poll), maxJobs: limit ?? items.length }
      : null;
  options.throwIfInvalid();
  let errors: (GearmeshError | null)[] = [];
  const jobs = await takeJobs(call, next, async (step) => {
    const settled = await settleAll(
      api,
      namespace,
      outcomes,
      next,
      { ...step, checksJobId: true },
      'accepted',
    );
    errors = settled.answers.map((answer) => (answer instanceof GearmeshError ? answer : null));
    return settled.jobs;
  });
  return json(errors.some(Boolean) ? 422 : 200, {
    outcomes: errors.map((error) => ({ accepted: error === null, error: error && errorBody(error) })),
    jobs: jobs.map((one) => leaseJson(call, one)),
  });
}
