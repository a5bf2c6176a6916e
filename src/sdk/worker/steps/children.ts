/** The jobs of `step.call` and `step.map`. */
import { hash } from 'node:crypto';
import type { JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import { INVALID_RESULT_TYPE } from '../../../shared/common/invalid-result.js';
import { ULID_BYTES, ulidFromBytes } from '../../../shared/common/ulid.js';
import { converted, timestampMs, toSpec } from '../../../shared/model/jobs/convert.js';
import { isDefinition, type JobDefinition } from '../../../shared/model/jobs/definition.js';
import { prepare } from '../../../shared/model/jobs/prepare.js';
import { andThen, type Eventual, mapAll, readJson } from '../../../shared/model/jobs/schema.js';
import { type Known, rejectUnknown, TEMPLATE_OPTIONS } from '../../../shared/model/known-options.js';
import type { PayloadInput } from '../../../shared/model/payload.js';
import type { JobOptions } from '../../../shared/model/types.js';
import type { JobInput } from '../../client/submission/pipeline.js';
import type { Input } from '../inputs.js';
import type { Running } from '../running.js';
import type { Replay } from './replay.js';
import { type ChildOptions, StepError } from './types.js';

const { id: _id, uniqueKey: _uniqueKey, ...SHARED_OPTIONS } = TEMPLATE_OPTIONS;
const OPTIONS: Known<ChildOptions> = {
  ...SHARED_OPTIONS,
  runAt: true,
  delayMs: true,
  startDeadline: true,
  timeoutMs: true,
  inherit: true,
};

/** Key in the metadata of a child. */
const HASH = 'input-hash';

type Encoded = JobInput & { readonly payload: Uint8Array };

/** Copies the input and the options at once, because the handler may change them after the call. Throws or rejects with INVALID_FIELD. */
export function encodeJob(
  fn: string | JobDefinition,
  input: unknown,
  options: JobOptions,
  use: 'step' | 'submit',
): Eventual<Encoded> {
  const prepared = isDefinition(fn)
    ? prepare(fn, input, options, use)
    : { function: fn, payload: input, options };
  return andThen<{ function: string; payload: unknown; options: JobOptions }, Encoded>(prepared, (job) => {
    const spec = converted(() => toSpec('', job.function, job.payload as PayloadInput, job.options));
    return {
      ...job.options,
      function: job.function,
      payload: Buffer.from(spec.payload),
      contentType: spec.contentType,
    };
  });
}

/** As `encodeJob`, for all children of a step. */
export async function encodeChildren(
  { job }: Running,
  fn: string | JobDefinition,
  payloads: readonly unknown[],
  given: ChildOptions,
): Promise<Encoded[]> {
  rejectUnknown('options', given, OPTIONS);
  const { timeoutMs: _, inherit, ...own } = given;
  const copy = (time: Date | undefined) => (time instanceof Date ? new Date(time) : time);
  const options = {
    traceparent: job.traceparent,
    ...own,
    ...(inherit && { key: own.key ?? (job.key || undefined), priority: own.priority ?? job.priority }),
    metadata: own.metadata && { ...own.metadata },
    retry: own.retry && { ...own.retry },
    runAt: copy(own.runAt),
    startDeadline: copy(own.startDeadline),
    delayMs: typeof own.delayMs === 'number' ? Math.max(own.delayMs, 0) : own.delayMs,
  };
  return mapAll(payloads, (payload) => encodeJob(fn, payload, options, 'step'));
}

function hashOf({ payload }: Encoded): string {
  return hash('sha256', payload).slice(0, 16);
}

/** For each payload, the index of its child. A child without a hash is gone or was stored without one, and fits any payload. */
function placesOf(step: string, before: readonly (string | undefined)[], now: readonly string[]): number[] {
  const unused = new Map(before.map((one) => [one, [] as number[]]));
  for (const [index, one] of before.entries()) unused.get(one)!.push(index);
  return now.map((one) => {
    const place = unused.get(one)?.shift() ?? unused.get(undefined)?.shift();
    if (place !== undefined) return place;
    throw new StepError(step, 'STEP_CHANGED', 'the input of a child has changed: compute it in a step');
  });
}

/** Stands for a result that could not be sent. Most callers ignore it, so only its use fails the job. */
function unreadable(replay: Replay, error: StepError): unknown {
  const fail = (): never => {
    replay.stop({ error });
    throw error;
  };
  const get = (_: object, key: PropertyKey): undefined => (key === 'then' ? undefined : fail());
  return new Proxy(
    {},
    { get, has: fail, ownKeys: fail, getPrototypeOf: fail, getOwnPropertyDescriptor: fail },
  );
}

/** The id of a child, as worker.proto defines it. Every SDK and every release must compute the same. */
function childId({ groupId, startedAt }: JournalEntry, index: number): string {
  const bytes = hash('sha256', `${groupId}/${index}`, 'buffer').subarray(0, ULID_BYTES);
  bytes.writeUIntBE(timestampMs(startedAt!), 0, 6);
  return ulidFromBytes(bytes);
}

export function jobsOf(step: JournalEntry, jobs: readonly Encoded[]): JobInput[] {
  return jobs.map((job, index) => ({
    ...job,
    id: childId(step, index),
    groupId: step.groupId,
    metadata: { ...job.metadata, index: `${index}`, [HASH]: hashOf(job) },
  }));
}

/** Returns the results, or the failure of the first child without one. Null: a child runs again, or the node lags behind. */
export async function resultsOf(
  replay: Replay,
  step: JournalEntry,
  fn: string | JobDefinition,
  jobs: readonly Encoded[],
  members: AsyncIterable<Input>,
): Promise<unknown[] | { readonly code: string; readonly message: string } | null> {
  const byId = new Map<string, Input>();
  for await (const member of members) byId.set(member.jobId, member);
  const children = jobs.map((_, index) => byId.get(childId(step, index)));
  if (children.some((child) => ['scheduled', 'queued', 'running'].includes(child?.state ?? ''))) return null;
  const places = placesOf(
    step.name,
    children.map((child) => child?.metadata[HASH]),
    jobs.map(hashOf),
  );
  const results: unknown[] = [];
  for (const [index, child] of children.entries()) {
    if (child?.state !== 'succeeded') {
      const { code = 'NOT_FOUND', message = 'it was deleted, or its group ended before its submission' } =
        child?.error ?? {};
      const { dueAt, endedAt } = step;
      const isLate = code === 'CANCELLED' && dueAt && endedAt && timestampMs(endedAt) >= timestampMs(dueAt);
      return {
        code: isLate ? 'TIMEOUT' : code,
        message: `job ${childId(step, index)} (index ${index}) has no result: ${isLate ? 'the timeout of the step has passed' : message}`,
      };
    }
    try {
      results.push(
        await (isDefinition(fn)
          ? readJson(fn.name, 'result', fn.result, await child.bytes())
          : child.value()),
      );
    } catch (error) {
      if (child.contentType !== INVALID_RESULT_TYPE) throw error;
      results.push(unreadable(replay, new StepError(step.name, 'INVALID_RESULT', (error as Error).message)));
    }
  }
  return places.map((place) => results[place]);
}
