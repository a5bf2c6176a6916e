/** A job that was submitted by name lacks the options of its handler's definition, so the worker sends them to the cluster. */
import type { Assignment, WorkerPolicy } from '../../../proto/gen/gearmesh/v1/worker.js';
import { fromPriority, toDuration, toRetry } from '../../shared/model/jobs/convert.js';
import { functionName, type JobDefinition } from '../../shared/model/jobs/definition.js';
import { warnOnce } from '../../shared/model/warnings.js';
import { NonRetryableError } from './errors.js';
import type { Handler } from './types.js';

/** Undefined if the definition has no option that a job can take from its worker. */
export function policyOf({
  retry,
  runTimeoutMs,
  resultRetentionMs,
  onFailure = '',
}: JobDefinition): WorkerPolicy | undefined {
  if (retry === undefined && !runTimeoutMs && resultRetentionMs === undefined && onFailure === '')
    return undefined;
  return {
    function: '',
    retry: toRetry(retry && { ...retry, atMostOnce: false }),
    runTimeout: toDuration(runTimeoutMs || undefined),
    resultRetention: toDuration(resultRetentionMs),
    onFailure: functionName(onFailure),
  };
}

/** Returns a handler that fails the job if this would be its second start, else undefined. From feature level 11 on, the cluster prevents that. */
export function secondStart({ retry }: JobDefinition, { attempt }: Assignment): Handler | undefined {
  if (!retry?.atMostOnce || attempt <= 1) return undefined;
  return () => {
    const message =
      'the handler must not start twice, and an earlier attempt has begun: check its effects before a retry';
    throw new NonRetryableError(message, { code: 'INTERRUPTED' });
  };
}

/** Warns if an option of the definition is not in force for the job. */
export function warnOfUnsetOptions(definition: JobDefinition, assignment: Assignment): void {
  const { name, retry = {}, priority = 'normal' } = definition;
  const { unsetOptions = 0, jobId } = assignment;
  const storable = [
    (unsetOptions & 1) !== 0 && retry.maxAttempts && !retry.atMostOnce && 'retry.maxAttempts',
    (unsetOptions & 2) !== 0 && retry.initialBackoffMs && 'retry.initialBackoffMs',
    (unsetOptions & 4) !== 0 && retry.maxBackoffMs && 'retry.maxBackoffMs',
    (unsetOptions & 8) !== 0 && retry.multiplier && 'retry.multiplier',
    (unsetOptions & 16) !== 0 && retry.jitter !== undefined && 'retry.jitter',
    (unsetOptions & 32) !== 0 && definition.runTimeoutMs && 'runTimeoutMs',
    (unsetOptions & 64) !== 0 && definition.resultRetentionMs !== undefined && 'resultRetentionMs',
  ].filter(Boolean);
  const hasUniqueKey =
    definition.uniqueKey ?? definition.idempotencyKey ?? definition.debounce ?? definition.throttle;
  const own = [
    priority !== 'normal' && fromPriority(assignment.priority) === 'normal' && 'priority',
    hasUniqueKey && assignment.uniqueKey === '' && 'unique key',
  ].filter(Boolean);
  const lacks = `${name}: job ${jobId} was submitted without these options of its definition`;
  if (storable.length > 0) {
    const cure = 'Upgrade the cluster to feature level 11, and then restart this worker';
    warnOnce(`${lacks}: ${storable.join(', ')}. ${cure}`, 'GEARMESH_DEFAULTS', `defaults of ${name}`);
  }
  if (own.length > 0) {
    const cure = 'Pass them in each submission by name';
    warnOnce(`${lacks}: ${own.join(', ')}. ${cure}`, 'GEARMESH_DEFAULTS', `submissions of ${name}`);
  }
}
