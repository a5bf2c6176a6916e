/** The fields of a job in this API: the options of a submission, and the headers of a lease. */

import { Priority, RetryPolicy } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { JobSpec as ProtoSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { Assignment } from '../../../../cluster/node/contract/interface.js';
import { SETTING_BOUNDS } from '../../../../cluster/state/settings/setting-bounds.js';
import {
  type AssignedJob,
  AT_MOST_ONCE,
  COST_KEY,
  COST_MAX,
  type JobSpec,
} from '../../../../cluster/state/types.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import { isoTime } from '../../../../shared/base/time/date-time.js';
import type { Complete, Exhaustive } from '../../../../shared/common/fields.js';
import { TRACEPARENT } from '../../common/checks/validate.js';
import { checkJobSpec } from '../../common/checks/validate-job.js';
import type { NotAssigned } from '../../common/convert/convert.js';
import { toDurationIfSet } from '../../common/convert/time.js';
import { DURATION_MS_MAX, METADATA_BYTES_MAX, MULTIPLIER_MAX } from '../../common/limits.js';
import { type Call, contentTypeOf } from './call.js';
import { RULE_OPTIONS, withRulesOf } from './job-rules.js';
import type { Options } from './options.js';
import { type Headers, headerText } from './responses.js';

export const JOB_OPTIONS = [
  'id',
  'key',
  'cost',
  'priority',
  'delay',
  'at',
  'start-before',
  'unique',
  'attempts',
  'at-most-once',
  'backoff',
  'backoff-max',
  'backoff-multiplier',
  'backoff-jitter',
  'run-timeout',
  'keep',
  'meta.NAME',
  ...RULE_OPTIONS,
];

export const PRIORITIES = { high: Priority.HIGH, normal: Priority.NORMAL, low: Priority.LOW };

/** Reads the options of a retry policy. Their ranges exclude 0 where gRPC would take it for an absent value. */
export function readRetry(options: Options) {
  const backoff = (name: string) => toDurationIfSet(options.readMs(name, 1, DURATION_MS_MAX, 0));
  return {
    maxAttempts: options.readNumber('attempts', 1, SETTING_BOUNDS.maxAttempts.max),
    initialBackoff: backoff('backoff'),
    maxBackoff: backoff('backoff-max'),
    multiplier: options.readDecimal('backoff-multiplier', 1, MULTIPLIER_MAX),
    jitter: options.readDecimal('backoff-jitter', 0, 1),
  };
}

/** Returns the job without its payload. Throws if an option is invalid. */
export function readSpec(call: Call, foreground: boolean): JobSpec {
  const { options, api } = call;
  const spec = checkJobSpec(options, api, api.settings(), withRulesOf(call, wantedJob(call)), foreground);
  options.throwIfInvalid();
  return spec!;
}

/** The options of a job without its rules and its payload. Adds violations to the options. */
export function wantedJob(call: Call): Complete<ProtoSpec> {
  const { options, exchange, target } = call;
  const { headers } = exchange.request;
  const retry = readRetry(options);
  if (options.readFlag('at-most-once')) {
    if ((retry.maxAttempts ?? 1) > 1) options.add('attempts', 'must be 1 or absent with at-most-once');
    retry.maxAttempts = AT_MOST_ONCE;
  }
  const hasRetry = Object.values(retry).some((value) => value !== undefined);
  const traceparent = String(headers.traceparent);
  const cost = options.readNumber('cost', 0, COST_MAX);
  return {
    id: options.read('id') ?? '',
    function: target,
    payload: NO_BYTES,
    payloadBlob: undefined,
    after: [],
    groupId: '',
    unique: undefined,
    contentType: contentTypeOf(call) ?? '',
    metadata:
      cost === undefined ? options.readMetadata() : { ...options.readMetadata(), [COST_KEY]: `${cost}` },
    priority: options.readChoice('priority', PRIORITIES) ?? Priority.NORMAL,
    runAt: options.readTime('at'),
    delay: options.readDuration('delay'),
    key: options.read('key'),
    uniqueKey: options.read('unique') ?? '',
    retry: hasRetry && options.isValid ? RetryPolicy.fromPartial(retry) : undefined,
    runTimeout: options.readDuration('run-timeout'),
    startDeadline: options.readTime('start-before'),
    resultRetention: options.readDuration('keep'),
    // Proxies add this header without the caller's knowledge, so an invalid one must not fail the call.
    traceparent: TRACEPARENT.test(traceparent) ? traceparent : '',
  };
}

/** Fields of an assigned job that the response has in another form, and fields that it leaves out. */
type Reshaped =
  | 'id'
  | 'token'
  | 'maxAttempts'
  | 'scheduleId'
  | 'groupId'
  | 'metadata'
  | 'payload'
  | 'payloadBlob'
  | 'contentType';
type LeftOut = 'journal' | 'replay' | 'namespace' | 'priority' | 'uniqueKey' | 'createdWall' | 'unsetOptions';

export function assignmentHeaders({ job, token, attempt, deadlineWall }: Assignment): Headers {
  const meta = job.metadata.map((pair) => pair.map(encodeURIComponent).join('=')).join('&');
  const all = {
    'Gearmesh-Job': job.id,
    'Gearmesh-Lease': String(token),
    'Gearmesh-Function': headerText(job.function),
    'Gearmesh-Attempt': String(attempt),
    'Gearmesh-Max-Attempts': String(job.maxAttempts),
    'Gearmesh-Run-Timeout-Ms': String(Math.round(job.runTimeoutMs) || ''),
    'Gearmesh-Ends': isoTime(deadlineWall) ?? '',
    'Gearmesh-Key': headerText(job.key ?? ''),
    'Gearmesh-Group': headerText(job.groupId ?? ''),
    'Gearmesh-Schedule': job.scheduleId ?? '',
    'Gearmesh-Nominal': isoTime(job.nominalWall ?? 0) ?? '',
    'Gearmesh-Snoozes': String(job.snoozes || ''),
    'Gearmesh-Checkpoint': job.checkpoint === undefined ? '' : 'true',
    // The encoding can triple the size, and clients reject a response with very large headers.
    ...(meta.length <= METADATA_BYTES_MAX ? { 'Gearmesh-Meta': meta } : { 'Gearmesh-Meta-Omitted': 'true' }),
    traceparent: job.traceparent,
  };
  job satisfies Exhaustive<AssignedJob, keyof typeof all, Reshaped | LeftOut | NotAssigned>;
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== ''));
}
