import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobSpec } from '../../../../cluster/state/types.js';
import { invalid } from '../../common/checks/validate.js';
import { toRevision } from '../../common/convert/revision.js';
import type { Call } from './call.js';
import { parseJson, readInline } from './content.js';
import { JOB_OPTIONS, readSpec } from './job-fields.js';
import { Options, throwWithOptionNames } from './options.js';
import { json, type Reply } from './responses.js';

const JOBS_MAX = 1_000;
/** Jobs of this size fit into one entry of the log, unless their function and namespace have very long names. */
const BODY_BYTES_MAX = 512 << 10;

/** Accepts all jobs or none, so that the status alone shows the outcome. */
export async function submitMany(call: Call): Promise<Reply> {
  const { exchange, api, namespace } = call;
  if (exchange.request.headers['idempotency-key'] !== undefined)
    throw invalid('Idempotency-Key', 'would join all jobs into one: give each job an id instead');
  const items = parseJson(await readInline(call, BODY_BYTES_MAX, 'a list of jobs'));
  if (!Array.isArray(items) || items.length === 0 || items.length > JOBS_MAX)
    throw invalid('body', `must be a list of 1 to ${JOBS_MAX} jobs`);
  const specs = items.map((item: unknown, at) => {
    if (typeof item !== 'object' || item === null || Array.isArray(item))
      throw invalid(`[${at}]`, 'must be an object with the payload and the options of a job');
    try {
      return specOf(call, { ...item });
    } catch (error) {
      if (!(error instanceof GearmeshError)) throw error;
      const violations = error.violations.map((one) => ({ ...one, field: `[${at}].${one.field}` }));
      throw new GearmeshError(error.code, { message: `[${at}].${error.message}`, violations });
    }
  });
  const results = await exchange.step((step) =>
    api.submit(namespace, specs, { ...step, allOrNothing: true }),
  );
  const jobs = results.map(({ error, jobId: id, state, disposition, revision }) =>
    error === null ? { id, state, disposition, revision: toRevision(revision) } : throwWithOptionNames(error),
  );
  return json(201, { jobs });
}

function specOf(call: Call, item: Readonly<Record<string, unknown>>): JobSpec {
  const { payload: text, payload_base64: base64, content_type: type = '', ...rest } = item;
  const query = new URLSearchParams();
  for (const [name, values] of Object.entries(rest)) {
    for (const value of [values].flat()) {
      if (typeof value === 'object') throw invalid(name, 'must be a string, a number, true or false');
      query.append(name, String(value));
    }
  }
  const payload = payloadOf(text, base64);
  const { payloadBytesMax } = call.api.settings();
  if (payload.length > payloadBytesMax) {
    const message = `payload: is longer than ${payloadBytesMax} bytes: submit this job alone`;
    throw new GearmeshError('PAYLOAD_TOO_LARGE', { message });
  }
  const options = new Options(query.toString(), JOB_OPTIONS, call.options.warn);
  const contentType = options.optionalName('content_type', stringOf('content_type', type));
  return { ...readSpec({ ...call, options }, false), payload, contentType };
}

function payloadOf(text: unknown, base64: unknown): Buffer {
  if (base64 === undefined) return Buffer.from(text === undefined ? '' : stringOf('payload', text));
  if (text !== undefined) throw invalid('payload_base64', 'cannot be combined with payload');
  const bytes = Buffer.from(stringOf('payload_base64', base64), 'base64');
  if (bytes.toString('base64') !== base64)
    throw invalid('payload_base64', 'must be base 64 with padding and without line breaks');
  return bytes;
}

function stringOf(field: string, value: unknown): string {
  if (typeof value !== 'string') throw invalid(field, 'must be a string');
  return value;
}
