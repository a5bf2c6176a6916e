import { randomUUID } from 'node:crypto';
import { JobServiceService } from '../../../../proto/gen/gearmesh/v1/job.js';
import { converted } from '../../../shared/model/jobs/convert.js';
import { functionName, type JobDefinition } from '../../../shared/model/jobs/definition.js';
import { requiredText } from '../../../shared/model/jobs/job-rules.js';
import { writeJson } from '../../../shared/model/jobs/schema.js';
import { CALL_OPTIONS, checkOptions, rejectUnknown } from '../../../shared/model/known-options.js';
import type { SendOrStartResult, SignalResult } from '../../../shared/model/step-types.js';
import type { CallOptions } from '../../../shared/model/types.js';
import { type Calls, unary } from '../connection/calls.js';
import type { JobInput, SubmitPipeline } from '../submission/pipeline.js';

/** The id of a job, or the function and unique key of an unfinished one. */
export type SignalTarget = string | { readonly function: string | JobDefinition; readonly uniqueKey: string };

/** Options of `client.send` and `client.sendOrStart`. */
export interface SendOptions extends CallOptions {
  /** A repetition with this id has no effect. Up to 200 bytes. Default: a new id. */
  readonly id?: string;
}

type Sent = { job: SignalTarget; name: string; value: unknown };

function requestOf(namespace: string, { job, name, value }: Sent) {
  return converted(() => {
    const isById = typeof job !== 'object' || job === null;
    return {
      namespace,
      jobId: isById ? requiredText('job', job) : '',
      function: isById ? '' : requiredText('job.function', functionName(job.function)),
      uniqueKey: isById ? '' : requiredText('job.uniqueKey', job.uniqueKey),
      ...contentOf(name, value),
    };
  });
}

function contentOf(name: string, value: unknown) {
  return {
    name: requiredText('name', name),
    value: Buffer.from(writeJson(`signal "${name}"`, 'input', value) ?? ''),
  };
}

function messageId(options: SendOptions): string {
  rejectUnknown('options', options, { ...CALL_OPTIONS, id: true });
  return requiredText('id', options.id ?? randomUUID());
}

export async function sendSignal(
  calls: Calls,
  namespace: string,
  signal: Sent,
  options: CallOptions,
): Promise<SignalResult> {
  checkOptions(options, CALL_OPTIONS);
  return unary(calls, JobServiceService.signalJob, requestOf(namespace, signal), options, 'repeatable');
}

export async function sendMessage(
  calls: Calls,
  namespace: string,
  message: Sent,
  options: SendOptions,
): Promise<SignalResult> {
  const id = converted(() => messageId(options));
  return unary(
    calls,
    JobServiceService.sendMessage,
    { message: requestOf(namespace, message), id },
    options,
    'repeatable',
  );
}

export async function sendOrStart(
  { calls, pipeline, namespace }: { calls: Calls; pipeline: SubmitPipeline; namespace: string },
  { job, name, value }: Omit<Sent, 'job'> & { job: JobInput<string | JobDefinition> },
  options: SendOptions,
): Promise<SendOrStartResult> {
  const request = converted(() => ({
    namespace,
    id: messageId(options),
    ...contentOf(name, value),
  }));
  const own = { ...options };
  return pipeline.stageTemplate(job, own, async (spec) => {
    const method = JobServiceService.sendOrStart;
    const { message, started } = await unary(calls, method, { ...request, job: spec }, own, 'repeatable');
    return { ...message!, started };
  });
}
