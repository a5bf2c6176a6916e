/** The jobs of `step.call` and `step.map`. */
import { createHash } from 'node:crypto';
import type { JournalEntry } from '../../../proto/gen/gearmesh/v1/common.js';
import { ULID_BYTES, ulidFromBytes } from '../../base/ulid.js';
import { type Known, rejectUnknown, TEMPLATE_OPTIONS } from '../../client/common/known-options.js';
import { timestampMs } from '../../client/jobs/convert.js';
import { isDefinition, type JobDefinition } from '../../client/jobs/definition.js';
import { templateOf } from '../../client/jobs/prepare.js';
import { readJson } from '../../client/jobs/schema.js';
import type { JobInput } from '../../client/submission/intake.js';
import type { Input } from '../inputs.js';
import type { ChildOptions } from './types.js';

const { id: _id, uniqueKey: _uniqueKey, ...SHARED_OPTIONS } = TEMPLATE_OPTIONS;
const OPTIONS: Known<ChildOptions> = { ...SHARED_OPTIONS, runAt: true, delayMs: true, startDeadline: true };

export interface Children {
  readonly fn: string | JobDefinition;
  readonly payloads: readonly unknown[];
  readonly options: ChildOptions;
}

/** Rejects for an invalid argument, before the step is recorded. */
export async function checkChildren({ fn, payloads, options }: Children): Promise<void> {
  rejectUnknown('options', options, OPTIONS);
  for (const payload of payloads) await templateOf(fn, payload, options, 'step');
}

/** The id of a child, as worker.proto defines it. Every SDK and every release must compute the same. */
function childId({ groupId, startedAt }: JournalEntry, index: number): string {
  const bytes = createHash('sha256').update(`${groupId}/${index}`).digest().subarray(0, ULID_BYTES);
  bytes.writeUIntBE(timestampMs(startedAt!), 0, 6);
  return ulidFromBytes(bytes);
}

export function jobsOf(
  step: JournalEntry,
  { fn, payloads, options }: Children,
): JobInput<string | JobDefinition>[] {
  return payloads.map((payload, index) => ({
    ...options,
    function: fn,
    payload: payload as never,
    id: childId(step, index),
    groupId: step.groupId,
    metadata: { ...options.metadata, index: `${index}` },
  }));
}

/** Returns the results, or the failure of the first child without one. Null: a child runs again, or the node lags behind. */
export async function resultsOf(
  step: JournalEntry,
  { fn, payloads }: Children,
  members: AsyncIterable<Input>,
): Promise<unknown[] | { readonly code: string; readonly message: string } | null> {
  const byId = new Map<string, Input>();
  for await (const member of members) byId.set(member.jobId, member);
  const children = payloads.map((_, index) => byId.get(childId(step, index)));
  if (children.some((child) => ['scheduled', 'queued', 'running'].includes(child?.state ?? ''))) return null;
  const results: unknown[] = [];
  for (const [index, child] of children.entries()) {
    if (child?.state !== 'succeeded') {
      const { code = 'NOT_FOUND', message = 'it was deleted, or its group ended before its submission' } =
        child?.error ?? {};
      return { code, message: `job ${childId(step, index)} (index ${index}) has no result: ${message}` };
    }
    results.push(
      await (isDefinition(fn) ? readJson(fn.name, 'result', fn.result, await child.text()) : child.value()),
    );
  }
  return results;
}
