/** The job that tells the handler of a function about a job that has failed for good. */
import { ByteWriter } from '../../../shared/base/bytes.js';
import { hasName, writeMeta } from '../encoding/bodies.js';
import { idText } from '../schedules/ids.js';
import type { State } from '../state.js';
import { PAYLOAD } from './fields.js';
import type { JobRecord } from './record.js';
import { defaultsOf } from './retry-policy.js';

/** Name of the metadata with the id of the failed job. It marks the job of a handler, whose own failure therefore creates none. */
const FAILED_JOB = 'gearmesh-failed-job';
const FAILED_JOB_BYTES = Buffer.from(FAILED_JOB);

/** Adds the notice for a failed job to `State.failureNotices`, if it has a handler. */
export function noteFailure(state: State, job: JobRecord): void {
  const name = defaultsOf(job)?.onFailure;
  if (name === undefined) return;
  const payload = job.body(PAYLOAD);
  if (payload !== 0 && hasName(state.payloads.get(payload), FAILED_JOB_BYTES)) return;
  const failedId = { a: job.idWord(0), b: job.idWord(1), c: job.idWord(2), d: job.idWord(3) };
  const id = idText(failedId);
  const { code = '', message = '' } = job.extras?.error ?? {};
  const content = { id, function: job.fn.name, attempts: job.attempt, error: { code, message } };
  const out = new ByteWriter();
  writeMeta(out, { contentType: 'application/json', traceparent: '', metadata: [[FAILED_JOB, id]] });
  out.raw(Buffer.from(JSON.stringify(content)));
  state.failureNotices.push({ namespace: job.fn.namespace, name, failedId, body: out.view() });
}
