import { sendUnlessRefused } from '../../../shared/base/partial-batch.js';
import { specBytes } from '../../state/encoding/batch-spec.js';
import type { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import { limitReached } from '../../state/limits.js';
import type { JobSpec, JobState } from '../../state/types.js';
import type { Blobs } from '../blobs/blobs.js';
import { hasOtherForm, otherForm } from '../blobs/other-form.js';
import { proposeWithBlobs } from '../blobs/references.js';
import type { SubmitOptions, SubmitResult } from '../contract/interface.js';
import { refusalError } from '../operations/answers.js';
import { relationsError } from '../operations/group-errors.js';
import { BATCH_BYTES, type ProposalQueue } from '../proposals/proposal-queue.js';
import { propose } from '../proposals/propose.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { WaitingClients } from '../serving/waiting-clients.js';

/** Maximum size of the jobs of one call that are proposed together. Larger calls are split, except all-or-nothing calls. */
const CALL_BYTES_MAX = 512 * 1024;
/** Maximum size of an all-or-nothing call: its batch is never split and must fit one log entry. */
const ALL_OR_NOTHING_BYTES_MAX = BATCH_BYTES;

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export interface CallParts {
  readonly blobs: Blobs;
  readonly core: Core;
  readonly proposals: ProposalQueue;
  readonly reads: LinearizableReads;
  readonly waiters: WaitingClients;
}

/** Encoded size of an all-or-nothing call, with texts measured exactly. Throws if it is more than one log entry can hold. */
function allOrNothingBytes(namespace: string, specs: readonly JobSpec[]): number {
  const length = (text: string): number => Buffer.byteLength(text);
  let bytes = 0;
  for (const spec of specs) bytes += specBytes(namespace, spec, length);
  if (bytes <= ALL_OR_NOTHING_BYTES_MAX) return bytes;
  throw limitReached(
    'allOrNothingBytesMax',
    ALL_OR_NOTHING_BYTES_MAX,
    `an all-or-nothing batch must fit one log entry of ${ALL_OR_NOTHING_BYTES_MAX} bytes, and has ${bytes} bytes`,
  );
}

export function submit(
  parts: CallParts,
  namespace: string,
  specs: readonly JobSpec[],
  options: SubmitOptions,
): Promise<SubmitResult[]> {
  const send = !options.allOrNothing && specs.some(hasOtherForm) ? submitInEitherForm : submitAll;
  if (specs.every((spec) => spec.payloadBlob === null)) return send(parts, namespace, specs, options);
  return proposeWithBlobs<SubmitResult>(parts.blobs, {
    refs: specs.map((spec) => spec.payloadBlob),
    field: 'payload_blob',
    propose: (positions) =>
      send(
        parts,
        namespace,
        positions.map((position) => specs[position]!),
        options,
      ),
    refused: (position, error) => failedResult(specs[position]!, error),
    signal: options.signal,
    together: options.allOrNothing,
  });
}

/** As `submit`. A job for which `errorOf` returns an error never reaches the log. */
export async function submitUnlessRefused(
  parts: CallParts,
  namespace: string,
  specs: readonly JobSpec[],
  options: SubmitOptions,
  errorOf: (spec: JobSpec) => GearmeshError | null,
): Promise<SubmitResult[]> {
  const refused = specs.find((spec) => errorOf(spec) !== null);
  if (refused === undefined) return submit(parts, namespace, specs, options);
  if (options.allOrNothing) return specs.map((spec) => failedResult(spec, errorOf(refused)!));
  return sendUnlessRefused(
    specs,
    (spec) => {
      const error = errorOf(spec);
      return error && failedResult(spec, error);
    },
    (others) => submit(parts, namespace, others, options),
  );
}

/** As `submitAll`. The digest of a submission depends on the form of its payload, so ID_REUSED holds only if both forms get it. */
async function submitInEitherForm(
  parts: CallParts,
  namespace: string,
  specs: readonly JobSpec[],
  options: SubmitOptions,
): Promise<SubmitResult[]> {
  const results = await submitAll(parts, namespace, specs, options);
  for (const [i, spec] of specs.entries()) {
    if (results[i]!.error?.code !== 'ID_REUSED' || !hasOtherForm(spec)) continue;
    try {
      const other = await otherForm(parts.blobs, spec, options.signal);
      const [result] = await submitAll(parts, namespace, [other], options);
      if (result!.error === null) results[i] = result!;
    } catch (error) {
      results[i] = failedResult(spec, error as GearmeshError);
    }
  }
  return results;
}

async function submitAll(
  parts: CallParts,
  namespace: string,
  specs: readonly JobSpec[],
  options: SubmitOptions,
): Promise<SubmitResult[]> {
  if (specs.length === 0) return [];
  if (options.allOrNothing)
    return submitPart(parts, namespace, specs, allOrNothingBytes(namespace, specs), options);
  let bytes = 0;
  for (const spec of specs) bytes += specBytes(namespace, spec);
  if (bytes <= CALL_BYTES_MAX) return submitPart(parts, namespace, specs, bytes, options);
  const results: Promise<SubmitResult[]>[] = [];
  const sizes: number[] = [];
  let from = 0;
  let size = 0;
  for (let i = 0; i < specs.length; i++) {
    const next = specBytes(namespace, specs[i]!);
    if (i > from && size + next > CALL_BYTES_MAX) {
      results.push(submitPart(parts, namespace, specs.slice(from, i), size, options));
      sizes.push(i - from);
      from = i;
      size = 0;
    }
    size += next;
  }
  results.push(submitPart(parts, namespace, specs.slice(from), size, options));
  sizes.push(specs.length - from);
  return joinResults(specs, sizes, await Promise.allSettled(results));
}

function failedResult({ id }: JobSpec, error: GearmeshError): SubmitResult {
  return { jobId: id, seq: 0, disposition: 'created', state: 'queued', revision: 0, error };
}

/**
 * Joins the results of a call that was split. If only some parts failed, each of their jobs gets the error of its part.
 * If all parts failed, the call fails.
 */
function joinResults(
  specs: readonly JobSpec[],
  sizes: readonly number[],
  settled: readonly PromiseSettledResult<SubmitResult[]>[],
): SubmitResult[] {
  const errors = settled.flatMap((one) => (one.status === 'rejected' ? [one.reason as GearmeshError] : []));
  if (errors.length === settled.length)
    throw errors.find((error) => error.outcome === 'UNKNOWN') ?? errors[0]!;
  const results: SubmitResult[] = [];
  settled.forEach((one, part) => {
    if (one.status === 'fulfilled') {
      results.push(...one.value);
      return;
    }
    const error = one.reason as GearmeshError;
    for (let i = sizes[part]!; i > 0; i--) {
      results.push(failedResult(specs[results.length]!, error));
    }
  });
  return results;
}

/** Submits jobs in one proposal. In the results, the revision -1 is a placeholder until `done` gets the index of the entry. */
function submitPart(
  parts: CallParts,
  namespace: string,
  specs: readonly JobSpec[],
  bytes: number,
  options: SubmitOptions,
): Promise<SubmitResult[]> {
  const { core, proposals, waiters } = parts;
  return new Promise((resolve, reject) => {
    let isAbandoned = false;
    const results = new Array<Mutable<SubmitResult>>(specs.length);
    propose(
      proposals,
      {
        bytes,
        repeatable: true,
        isAlwaysAccepted: options.isPaced === true,
        encode: (builder) => {
          if (options.allOrNothing) builder.submitAll(namespace, specs);
          else for (const spec of specs) builder.submit(namespace, spec);
        },
        submitted: (position, disposition, seq, refusal, limit, limitValue) => {
          const spec = specs[position]!;
          if (refusal !== null) {
            results[position] = {
              jobId: spec.id,
              seq: 0,
              disposition,
              state: 'queued',
              revision: 0,
              error:
                (spec.relations && relationsError(spec.relations, refusal, limit, limitValue)) ??
                refusalError(refusal, limit, limitValue),
            };
            return;
          }
          if (seq === 0) {
            // All or nothing: this job was valid, but another one was rejected. `done` copies that error.
            results[position] = {
              jobId: spec.id,
              seq,
              disposition,
              state: 'queued',
              revision: 0,
              error: null,
            };
            return;
          }
          if (spec.waits === true) waiters.add(seq);
          if (disposition === 'created') {
            const state = core.stateOf(seq) ?? 'queued';
            results[position] = { jobId: spec.id, seq, disposition, state, revision: -1, error: null };
            return;
          }
          const known = existing(core, namespace, spec, seq);
          results[position] = {
            jobId: known?.id ?? spec.id,
            seq,
            disposition,
            state: known?.state ?? 'queued',
            revision: known?.revision ?? -1,
            error: null,
          };
        },
        done: (revision) => {
          const refused = options.allOrNothing ? results.find((result) => result.error !== null) : undefined;
          for (const result of results) {
            if (result.revision === -1) result.revision = revision;
            if (refused !== undefined) result.error ??= refused.error;
          }
          resolve(results);
          // A caller that gave up before the submission was applied never calls `stopWaiting`, so its waiters are removed here.
          if (!isAbandoned) return;
          for (const [i, { seq }] of results.entries()) if (specs[i]!.waits === true) waiters.remove(seq);
        },
        failed: (error) => {
          isAbandoned = true;
          reject(error);
        },
      },
      options.signal,
    );
  });
}

/** Returns the job with this seq. If its record was deleted, its tombstone or its window may still describe it. */
function existing(
  core: Core,
  namespace: string,
  spec: JobSpec,
  seq: number,
): { id: string; state: JobState; revision?: number } | null {
  const known = core.job(seq) ?? core.endedJob(seq);
  if (known !== null || !spec.relations?.unique?.windowMs) return known;
  const job = core.windowJob(namespace, spec.function, spec.uniqueKey);
  return job?.seq === seq ? job : null;
}
