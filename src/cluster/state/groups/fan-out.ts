import { ByteWriter, NO_BYTES } from '../../../shared/base/bytes.js';
import type { Complete } from '../../../shared/common/fields.js';
import { createJob } from '../commands/accept.js';
import { type NoOption, SubmittedSpec } from '../commands/spec.js';
import { countedJobs } from '../commands/submit.js';
import { readResult, readSubmission, writeMeta } from '../encoding/bodies.js';
import { end } from '../jobs/ended.js';
import { FAILED, RESULT, SUCCEEDED } from '../jobs/fields.js';
import { unqueue } from '../jobs/lifecycle.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import { ownRetry } from '../jobs/retry-policy.js';
import { payloadBody } from '../jobs/update.js';
import { parseQuotaLimit } from '../quotas/types.js';
import { bodyBytes, exceededQuota } from '../quotas/use.js';
import { digestWithTrace } from '../repeats/repetition.js';
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import { mix32, mixId } from '../tables/hash.js';
import { groupOf } from './members.js';

/*
 * A fan-out creates one job for each element of a result, so that a workflow can have a number of jobs that is unknown at its start.
 *
 * Example: the job `list` returns ["a.png", "b.png"]. A job `resize` with the condition `each` on `list` then adds two jobs `resize` to
 * its group. Each has one element as its payload, and the position of that element as the metadata `index`.
 *
 * The job with the condition is a *template*, and never runs. Until the result exists, it stands for the future jobs: it waits, is
 * skipped and is revived like any member. It then creates all jobs with its own options, and succeeds.
 *
 * Every node creates these jobs in one step and from its replicated state, so the list is limited and cannot be a large result. If
 * the result is no such list, or the jobs would exceed a limit, the template fails with FAN_OUT and creates none.
 */

/** One step creates all jobs, so that a fan-out is never partial. These limits bound its time and the copies of the metadata. */
const JOBS_MAX = 10_000;
const COPIED_BYTES_MAX = 16 << 20;
const JSON_TYPE = 'application/json';
const TEXT_TYPE = 'text/plain; charset=utf-8';

const scratch = new ByteWriter();

/** Ends a blocked template whose conditions are met. It fails if it cannot create its jobs. */
export function fanOut(state: State, template: JobRecord): void {
  const elements = listOf(state, template);
  const problem = typeof elements === 'string' ? elements : lackOfRoom(state, template, elements);
  if (problem === '') createJobs(state, template, elements as string[]);
  // New records can move the rows of a page.
  const job = recordOf(state, template.seq);
  state.pages.touch(job.page);
  unqueue(state, job);
  if (problem !== '') job.ensureExtras().error = { code: 'FAN_OUT', message: problem, details: NO_BYTES };
  end(state, job, problem === '' ? SUCCEEDED : FAILED);
}

/** Returns the JSON text of each element, or the reason why there is no list. */
function listOf(state: State, { ties }: JobRecord): string[] | string {
  const source = ties!.after.find(({ on }) => on === 'each');
  if (source === undefined) return [];
  const job = findRecord(state, source.seq);
  const subject = `the result of job ${source.id}`;
  if (job === null) return `${subject} is no longer stored`;
  if (job.extras?.resultBlob) return `${subject} is a large result: return a list of ids instead of the data`;
  const body = job.body(RESULT);
  const json = Buffer.from(readResult(body === 0 ? NO_BYTES : state.payloads.get(body)).result).toString();
  return isArray(json) ? splitArray(json.trim()) : `${subject} is not a JSON array`;
}

function isArray(json: string): boolean {
  try {
    return Array.isArray(JSON.parse(json));
  } catch {
    return false;
  }
}

/** Cuts the text of a valid array. Parsing and writing the elements would round large numbers. */
function splitArray(json: string): string[] {
  const elements: string[] = [];
  for (let at = 1, from = 1, depth = 0; at < json.length; at++) {
    const char = json[at];
    if (char === '"') {
      for (at++; json[at] !== '"'; at++) if (json[at] === '\\') at++;
    } else if (depth === 0 && (char === ',' || char === ']')) {
      elements.push(json.slice(from, at).trim());
      from = at + 1;
    } else if (char === '[' || char === '{') depth++;
    else if (char === ']' || char === '}') depth--;
  }
  return elements[0] === '' ? [] : elements;
}

/** Upper bound of what the content type and the index add to the body of a template. */
const ELEMENT_META_BYTES = 64;

/** Returns '' if the limits allow the jobs of these elements in place of the template. */
function lackOfRoom(state: State, template: JobRecord, elements: readonly string[]): string {
  const jobs = elements.length;
  const { settings, groups } = state;
  const { fn, priority } = template;
  const most = Math.min(JOBS_MAX, Math.floor(COPIED_BYTES_MAX / payloadBody(state, template).length));
  if (jobs > most)
    return `the list has ${jobs} elements, the limit is ${most}: put several items into each element`;
  const added = jobs - 1;
  const bytes = elements.reduce(
    (sum, json) => sum + Buffer.byteLength(json) + ELEMENT_META_BYTES,
    added * bodyBytes(state, template),
  );
  const quota = parseQuotaLimit(exceededQuota(state, fn.namespace, added, bytes) ?? '');
  if (quota !== null)
    return `${jobs} jobs would exceed the quota on ${quota.kind} of the namespace ${fn.namespace}: retry this job when there is room`;
  if (added <= 0) return '';
  const isExceeded = {
    'limits.jobs-max': exceeds(state, 'jobsMax', fn.namespace, countedJobs(state, null), added),
    'limits.jobs-per-function-max': countedJobs(state, fn) + added > settings.jobsPerFunctionMax,
    'the limit of the queue': countedJobs(state, fn) + added > (fn.jobsMax[priority] || Infinity),
    'limits.kept-jobs-max':
      groupOf(state, template)?.keep && exceeds(state, 'keptJobsMax', fn.namespace, groups.keptJobs, added),
  };
  const limit = Object.entries(isExceeded).find(([, is]) => is)?.[0];
  return limit === undefined ? '' : `${jobs} jobs would exceed ${limit}: retry this job when there is room`;
}

function createJobs(state: State, template: JobRecord, elements: readonly string[]): void {
  const { fn } = template;
  const ties = { ...template.ties!, isTemplate: false };
  const { contentType, traceparent, metadata } = readSubmission(payloadBody(state, template));
  const shared = metadata.filter(([name]) => name !== 'index');
  const spec = specOf(template);
  for (const [index, json] of elements.entries()) {
    const isText = json[0] === '"' && contentType !== JSON_TYPE;
    scratch.reset();
    writeMeta(scratch, {
      contentType: isText ? TEXT_TYPE : JSON_TYPE,
      traceparent,
      metadata: [...shared, ['index', `${index}`]],
    });
    scratch.raw(Buffer.from(isText ? JSON.parse(json) : json));
    spec.body = scratch.view();
    spec.digest = digestWithTrace(fn, spec, traceparent);
    nextId(state, spec);
    spec.seed = spec.d;
    createJob(state, fn, spec, ties, null);
  }
  state.stepsLeft -= elements.length;
}

/** Returns the options of a template as a submission. Its relations and its delay reach the jobs through its ties. */
function specOf(template: JobRecord): SubmittedSpec {
  const [a, b, c, d] = [0, 1, 2, 3].map((word) => template.idWord(word));
  const options: Complete<SubmittedSpec, NoOption | 'priority' | 'uniqueKey' | 'relations' | 'delayMs'> = {
    key: template.key?.text ?? '',
    retry: ownRetry(template),
    runAtWall: template.runAtWall,
    runTimeoutMs: template.runTimeoutMs,
    startDeadlineWall: template.extras?.startDeadlineWall ?? 0,
    retentionMs: template.ownRetentionMs,
  };
  return Object.assign(new SubmittedSpec(), { a, b, c, d, flags: template.priority }, options);
}

/** Derives an unused id from the previous one. The time in the id stays. */
export function nextId(state: State, id: SubmittedSpec): void {
  for (let round = 1; ; round++) {
    id.c = (id.c ^ mix32(id.d + round)) >>> 0;
    id.d = (id.d ^ mix32(id.c ^ state.lastJob)) >>> 0;
    const { a, b, c, d } = id;
    if (
      state.ids.find(mixId(a, b, c, d), id, state.idMatches) === 0 &&
      state.dedupe.findId(a, b, c, d) === null
    )
      return;
  }
}
