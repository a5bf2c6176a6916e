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
import { type ChildOptions, StepError } from './types.js';

const { id: _id, uniqueKey: _uniqueKey, ...SHARED_OPTIONS } = TEMPLATE_OPTIONS;
const OPTIONS: Known<ChildOptions> = { ...SHARED_OPTIONS, runAt: true, delayMs: true, startDeadline: true };

/** Key in the metadata of a child. */
const HASH = 'input-hash';

export interface Children {
  readonly fn: string | JobDefinition;
  readonly payloads: readonly unknown[];
  readonly options: ChildOptions;
}

/** Returns a hash of each payload. Rejects for an invalid argument. */
export async function hashesOf({ fn, payloads, options }: Children, isStrict: boolean): Promise<string[]> {
  rejectUnknown('options', options, OPTIONS);
  const hashes: string[] = [];
  for (const one of payloads) {
    const { payload } = await templateOf(fn, one, options, 'step', isStrict);
    hashes.push(createHash('sha256').update(payload).digest('hex').slice(0, 16));
  }
  return hashes;
}

/** For each payload, the index of its child. If all have changed, as by a deploy, each keeps the child at its index. */
function placesOf(step: string, before: readonly (string | undefined)[], now: readonly string[]): number[] {
  const unused = new Map(before.map((hash) => [hash, [] as number[]]));
  for (const [index, hash] of before.entries()) unused.get(hash)!.push(index);
  const places = now.map((hash) => unused.get(hash)?.shift() ?? -1);
  if (places.every((place) => place < 0)) return [...before.keys()];
  if (!places.includes(-1)) return places;
  throw new StepError(
    step,
    'STEP_CHANGED',
    'some of its children have other inputs: compute the inputs in a step',
  );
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
  hashes: readonly string[],
): JobInput<string | JobDefinition>[] {
  return payloads.map((payload, index) => ({
    ...options,
    function: fn,
    payload: payload as never,
    id: childId(step, index),
    groupId: step.groupId,
    metadata: {
      ...options.metadata,
      index: `${index}`,
      ...(payloads.length > 1 && { [HASH]: hashes[index]! }),
    },
  }));
}

/** Returns the results, or the failure of the first child without one. Null: a child runs again, or the node lags behind. */
export async function resultsOf(
  step: JournalEntry,
  { fn, payloads, options }: Children,
  members: AsyncIterable<Input>,
  isStrict: boolean,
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
      await (isDefinition(fn)
        ? readJson(fn.name, 'result', fn.result, await child.text(), isStrict)
        : child.value()),
    );
  }
  if (results.length < 2) return results;
  const before = children.map((child) => child!.metadata[HASH]);
  return placesOf(step.name, before, await hashesOf({ fn, payloads, options }, isStrict)).map(
    (place) => results[place],
  );
}
