import type { Progress, JobError as ProtoJobError } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  type AppendLogRequest,
  type JobOutcome,
  type LeaseData,
  type LeaseProgress,
  OutcomeKind,
  type SaveCheckpointRequest,
  type WorkerFunction,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { NodeApi, SessionOutcome } from '../../../../cluster/node/contract/interface.js';
import type { RequestOf } from '../../../../cluster/node/operations/table.js';
import { hasOrderedBackoffs } from '../../../../cluster/state/defaults.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { SINCE } from '../../../../cluster/state/levels.js';
import { limitReached } from '../../../../cluster/state/limits.js';
import {
  AT_MOST_ONCE,
  CHECKPOINT_BYTES_MAX,
  type DefaultName,
  type FunctionSpec,
  type JobError,
  KEY_PAUSE_MS_MAX,
  LOG_BYTES_MAX,
  type QueueDefaults,
  type Settings,
  STACK_BYTES_MAX,
} from '../../../../cluster/state/types.js';
import { characterStart, cutBytes, cutText } from '../../../../shared/common/cut-text.js';
import { checkAwaited } from '../calls/journal.js';
import { checkDefaults } from '../calls/queue-defaults.js';
import { DURATION_MS_MAX, NAME_BYTES_MAX, TEXT_BYTES_MAX } from '../limits.js';
import type { Checker } from './validate.js';
import { blobTooLarge, checkBlob, payloadTooLarge } from './validate-payload.js';

const POLICY_FIELDS: Readonly<Record<DefaultName, string>> = {
  maxAttempts: 'policy.retry.max_attempts',
  initialBackoffMs: 'policy.retry.initial_backoff',
  maxBackoffMs: 'policy.retry.max_backoff',
  multiplierPermille: 'policy.retry.multiplier',
  jitterPermille: 'policy.retry.jitter',
  runTimeoutMs: 'policy.run_timeout',
  retentionMs: 'policy.result_retention',
  failedRetentionMs: 'policy.result_retention',
  onFailure: 'policy.on_failure',
};

export function checkFunctions(
  checker: Checker,
  field: string,
  functions: readonly WorkerFunction[],
  api: NodeApi,
): FunctionSpec[] {
  const maxFunctions = api.settings().functionsPerSessionMax;
  if (functions.length > maxFunctions) {
    const message = `${functions.length} functions, the limit of one worker is ${maxFunctions}`;
    throw limitReached('functionsPerSessionMax', maxFunctions, message);
  }
  const seen = new Set<string>();
  const specs = functions.map((fn, i) => {
    checker.within(field, i);
    if (seen.has(fn.name)) checker.add('name', 'occurs more than once');
    seen.add(fn.name);
    const policy = checkPolicy(checker, fn, api);
    return {
      ...(policy && { policy }),
      ...(fn.steps && { steps: true as const }),
      ...(fn.atMostOnce && { atMostOnce: true as const }),
      name: checker.name('name', fn.name),
      concurrency: checker.count('concurrency', fn.concurrency, 0, 1_000_000),
      runTimeoutMs: checker.duration('run_timeout', fn.runTimeout, 0, DURATION_MS_MAX, 0),
    };
  });
  checker.within('');
  return specs;
}

/** Undefined if the function has no options, or if the feature level cannot store them. */
function checkPolicy(checker: Checker, fn: WorkerFunction, api: NodeApi): QueueDefaults | undefined {
  const { retry, runTimeout, resultRetention, onFailure } = fn.policy ?? {};
  if (!(fn.atMostOnce || retry || runTimeout || resultRetention || onFailure)) return undefined;
  if (retry?.maxAttempts === AT_MOST_ONCE)
    checker.add('policy.retry.max_attempts', 'is invalid: set at_most_once');
  const policy = checkDefaults(
    checker,
    fn.name,
    {
      ...retry,
      onFailure: onFailure || undefined,
      atMostOnce: fn.atMostOnce,
      maxAttempts: retry?.maxAttempts || undefined,
      multiplier: retry?.multiplier || undefined,
      runTimeout,
      retention: resultRetention,
      failedRetention: resultRetention,
    },
    POLICY_FIELDS,
  );
  if (!hasOrderedBackoffs(policy)) checker.add(POLICY_FIELDS.maxBackoffMs, 'is shorter than initial_backoff');
  if (api.featureLevel() >= SINCE.workerPolicies) return policy;
  // A node that has not caught up may have missed a raise of the level.
  if (api.phase !== 'ready') throw new GearmeshError('NO_LEADER');
  if (onFailure)
    throw new GearmeshError('WRONG_STATE', {
      message: `a handler of failures needs feature level ${SINCE.failureHandlers}: upgrade all nodes`,
    });
  return undefined;
}

/** A report is cut, not rejected, so that the failure is never lost because of its length. */
function jobError(checker: Checker, error: ProtoJobError | undefined, settings: Settings): JobError {
  if (error === undefined) {
    checker.add('error', 'is required');
    return { code: '', message: '', details: new Uint8Array(0) };
  }
  const message = cutText(error.message, TEXT_BYTES_MAX);
  const stack = error.stack || (message === error.message ? '' : error.message);
  return {
    code: checker.name('error.code', cutText(error.code, NAME_BYTES_MAX)),
    message,
    details: cutBytes(error.details, settings.payloadBytesMax),
    stack: stack === '' ? undefined : cutBytes(Buffer.from(stack), STACK_BYTES_MAX),
  };
}

/** Checks and converts an outcome. Returns an error, instead of throwing it, if the outcome is invalid or too large. */
export function checkOutcome(
  checker: Checker,
  input: JobOutcome,
  settings: Settings,
): SessionOutcome | GearmeshError {
  try {
    const token = checker.token('lease_token', input.leaseToken);
    const jobId = checker.jobId('job_id', input.jobId);
    let converted = convertOutcome(checker, input, settings, token, jobId);
    const pauseKeyMs = checker.duration('pause_key', input.pauseKey, 0, KEY_PAUSE_MS_MAX, 0);
    if (pauseKeyMs > 0 && converted !== null) converted = { ...converted, pauseKeyMs };
    if ((input.cost ?? input.pauseLimit) !== undefined && converted !== null) {
      const pauseMs = checker.duration('pause_limit', input.pauseLimit, 0, KEY_PAUSE_MS_MAX, 0);
      converted = { ...converted, limitUse: { cost: input.cost, pauseMs } };
    }
    return checker.takeError() ?? converted ?? new GearmeshError('INVALID_FIELD');
  } catch (error) {
    checker.takeError();
    if (error instanceof GearmeshError) return error;
    throw error;
  }
}

function convertOutcome(
  checker: Checker,
  input: JobOutcome,
  settings: Settings,
  token: number,
  jobId: string,
): SessionOutcome | null {
  switch (input.kind) {
    case OutcomeKind.COMPLETE: {
      const tooLarge =
        payloadTooLarge('result', input.result.length, settings, 'result_blob') ??
        blobTooLarge('result_blob', input.resultBlob?.size ?? 0, settings);
      if (tooLarge !== null) throw tooLarge;
      return {
        kind: 'complete',
        jobId,
        token,
        result: input.result,
        resultBlob: checkBlob(checker, 'result', input.resultBlob, input.result),
        resultContentType: checker.optionalName('result_content_type', input.resultContentType),
        dataCount: input.dataCount,
      };
    }
    case OutcomeKind.FAIL:
      return {
        kind: 'fail',
        jobId,
        token,
        error: jobError(checker, input.error, settings),
        retryable: input.retryable,
        retryAfterMs: checker.duration('retry_after', input.retryAfter, 0, DURATION_MS_MAX, 0),
        dataCount: input.dataCount,
      };
    case OutcomeKind.RELEASE:
      return { kind: 'release', jobId, token, reason: checker.text('reason', input.reason, TEXT_BYTES_MAX) };
    case OutcomeKind.SNOOZE:
      if (input.suspension !== undefined) {
        return {
          kind: 'suspend',
          jobId,
          token,
          steps: checkAwaited(checker, 'suspension.steps', input.suspension.steps, 1),
        };
      }
      return {
        kind: 'snooze',
        jobId,
        token,
        delayMs: checker.duration('retry_after', input.retryAfter, 0, DURATION_MS_MAX, 0),
      };
    default:
      checker.add('kind', 'must be COMPLETE, FAIL, RELEASE or SNOOZE');
      return null;
  }
}

function checkProgressFields(checker: Checker, input: Progress | undefined): Progress {
  if (input === undefined) {
    checker.add('progress', 'is required');
    return { numerator: 0, denominator: 0, message: '' };
  }
  checker.text('progress.message', input.message, TEXT_BYTES_MAX);
  return input;
}

export function checkProgress(checker: Checker, input: LeaseProgress): Progress {
  checker.token('lease_token', input.leaseToken);
  return checkProgressFields(checker, input.progress);
}

/** Checks data chunks. Throws if a chunk is over the limit. */
export function checkData(
  checker: Checker,
  input: Pick<LeaseData, 'leaseToken' | 'chunks'>,
  settings: Pick<Settings, 'payloadBytesMax'>,
): void {
  checker.token('lease_token', input.leaseToken);
  if (input.chunks.length === 0) checker.add('chunks', 'is required');
  for (const chunk of input.chunks) {
    const tooLarge = payloadTooLarge('chunks', chunk.length, settings);
    if (tooLarge !== null) throw tooLarge;
  }
}

/** Checks and converts text for a log. Of a long text, only the end that an attempt keeps enters the replicated log. */
export function checkLog(checker: Checker, input: AppendLogRequest): RequestOf<'appendLog'> {
  const all = Buffer.from(input.text);
  // The excess of a few bytes makes the state mark the cut.
  const from = characterStart(all, Math.max(0, all.length - LOG_BYTES_MAX - 1), -1);
  const offset =
    input.offset === undefined
      ? null
      : checker.count('offset', input.offset + from, 0, Number.MAX_SAFE_INTEGER);
  return { token: checker.token('lease_token', input.leaseToken), offset, text: all.subarray(from) };
}

export function checkCheckpoint(checker: Checker, input: SaveCheckpointRequest): RequestOf<'saveCheckpoint'> {
  const { value = new Uint8Array(0), contentType = '' } = input.checkpoint ?? {};
  if (input.checkpoint === undefined) checker.add('checkpoint', 'is required');
  if (value.length > CHECKPOINT_BYTES_MAX)
    checker.add('checkpoint.value', `has ${value.length} bytes, the limit is ${CHECKPOINT_BYTES_MAX}`);
  return {
    token: checker.token('lease_token', input.leaseToken),
    number: input.number,
    contentType: checker.optionalName('checkpoint.content_type', contentType),
    value,
  };
}
