import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobSpec } from '../../../../cluster/state/types.js';
import { invalid } from '../../common/checks/validate.js';
import { toRevision } from '../../common/convert/revision.js';
import type { Call } from './call.js';
import { bytesOf, type Item, isItem, optionsOf, readItems, stringOf } from './items.js';
import { JOB_OPTIONS, readSpec } from './job-fields.js';
import { throwWithOptionNames } from './options.js';
import { json, type Reply } from './responses.js';

/** Jobs of this size fit into one entry of the log, unless their function and namespace have very long names. */
const BODY_BYTES_MAX = 512 << 10;

/** Accepts all jobs or none, so that the status alone shows the outcome. */
export async function submitMany(call: Call): Promise<Reply> {
  const { exchange, api, namespace } = call;
  if (exchange.request.headers['idempotency-key'] !== undefined)
    throw invalid('Idempotency-Key', 'would join all jobs into one: give each job an id instead');
  const items = await readItems(call, BODY_BYTES_MAX, 'jobs');
  const specs = items.map((item, at) => {
    if (!isItem(item))
      throw invalid(`[${at}]`, 'must be an object with the payload and the options of a job');
    try {
      return specOf(call, item);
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

function specOf(call: Call, item: Item): JobSpec {
  const { payload: text, payload_base64: base64, content_type: type = '', ...rest } = item;
  const payload = bytesOf(call, 'payload', text, base64, 'submit this job alone');
  const options = optionsOf(rest, JOB_OPTIONS);
  const contentType = options.optionalName('content_type', stringOf('content_type', type));
  return { ...readSpec({ ...call, options }, false), payload, contentType };
}
