import { type Known, rejectUnknown } from '../client/common/known-options.js';
import { decodePayload, decodeText, type PayloadInput } from '../client/common/payload.js';
import { converted } from '../client/jobs/convert.js';
import {
  type InputOf,
  isDefinition,
  type JobDefinition,
  type PayloadAnd,
} from '../client/jobs/definition.js';
import { prepare } from '../client/jobs/prepare.js';
import { readJson } from '../client/jobs/schema.js';
import { specOf } from '../client/submission/intake.js';
import { JobIdGenerator } from '../client/submission/ulid.js';
import { handlerOf } from '../worker/defined-handler.js';
import { withMiddleware } from '../worker/middleware.js';
import type { Handler } from '../worker/types.js';
import { attempt, type HandlerReport, type RunHandlerOptions } from './attempt.js';

const OPTIONS: Known<RunHandlerOptions> = {
  id: true,
  contentType: true,
  metadata: true,
  priority: true,
  key: true,
  uniqueKey: true,
  groupId: true,
  traceparent: true,
  attempt: true,
  maxAttempts: true,
  snoozes: true,
  nominalAt: true,
  checkpoint: true,
  inputs: true,
  signal: true,
  middleware: true,
};

const ids = new JobIdGenerator();

type ResultOf<Fn> = Fn extends JobDefinition<never, unknown, never, infer Result> ? Result : unknown;

/**
 * Runs a handler once with a made-up job, without a cluster. Input and result are encoded and checked as for a real job, and the
 * defaults of a definition apply. Limits on the size of payloads and on the run time do not.
 *
 * Resolves with a report, also if the handler throws. Rejects with INVALID_FIELD if `client.submit` would reject the input.
 *
 * @example
 * const report = await runHandler(sendMail, send, { to: 'ada@example.com' }, { attempt: 3 });
 * assert.equal(report.outcome, 'succeeded');
 */
export function runHandler<Fn extends string | JobDefinition>(
  fn: Fn,
  handler: NoInfer<Handler<Fn>>,
  ...rest: PayloadAnd<InputOf<Fn>, RunHandlerOptions>
): Promise<HandlerReport<ResultOf<Fn>>>;
export async function runHandler(
  fn: string | JobDefinition,
  handler: unknown,
  payload?: unknown,
  options: RunHandlerOptions = {},
): Promise<HandlerReport> {
  converted(() => {
    if (typeof handler !== 'function') throw new TypeError('handler: expected a function');
    rejectUnknown('options', options, OPTIONS);
  });
  const job = isDefinition(fn) ? await prepare(fn, payload, options) : { function: fn, payload, options };
  const spec = specOf(options.id ?? ids.next(), job.function, job.payload as PayloadInput, job.options);
  const wrapped = withMiddleware(options.middleware ?? [], handlerOf(fn, handler));
  const { sent, report } = await attempt(spec, 'default', wrapped, options);
  const { result: bytes, resultContentType: type } = sent;
  if (report.outcome !== 'succeeded') return { ...report, result: undefined };
  if (isDefinition(fn))
    return { ...report, result: await readJson(fn.name, 'result', fn.result, decodeText(bytes)) };
  return { ...report, result: bytes.length === 0 && type === '' ? undefined : decodePayload(bytes, type) };
}
