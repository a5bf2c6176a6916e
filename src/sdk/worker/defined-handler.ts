import { isDefinition, type JobDefinition } from '../../shared/model/jobs/definition.js';
import { MismatchError, readJson, writeJson } from '../../shared/model/jobs/schema.js';
import { JSON_TYPE } from '../../shared/model/payload.js';
import { NonRetryableError, throwIfOutcome } from './errors.js';
import type { Job, JobContext } from './job.js';
import { invalidResult } from './thrown.js';
import type { Handler } from './types.js';

/** Handler of any definition. */
type DefinedHandler = (job: Job & { readonly input: unknown }, ctx: JobContext) => unknown;

/** Jobs that have reached their handler. Middleware can call `next` again. */
const started = new WeakSet<Job>();

/** Returns the handler that the worker calls for a function. */
export function handlerOf(fn: string | JobDefinition, handler: unknown): Handler {
  return isDefinition(fn) ? definedHandler(fn, handler as DefinedHandler) : (handler as Handler);
}

/**
 * Returns a handler that provides `job.input` and writes the result as JSON. The content type of the payload is ignored, because
 * `curl` and Gearman clients rarely set it.
 */
function definedHandler(definition: JobDefinition, handler: DefinedHandler): Handler {
  const { name } = definition;
  return async (job, ctx) => {
    if ('input' in job && !started.has(job))
      throw new NonRetryableError('middleware cannot assign job.input: assign job.payload', {
        code: 'INVALID_INPUT',
      });
    started.add(job);
    let input: unknown;
    try {
      input = await readJson(name, 'input', definition.input, job.view);
    } catch (error) {
      // A mismatch would recur in every attempt. An error that a schema throws, e.g. of its database, may not.
      throw error instanceof MismatchError
        ? new NonRetryableError(error.message, { code: 'INVALID_INPUT' })
        : error;
    }
    const result = await handler(Object.assign(job, { input }), ctx);
    throwIfOutcome(result);
    try {
      const text = writeJson(name, 'result', result);
      if (definition.result !== undefined) await readJson(name, 'result', definition.result, text, result);
      if (text !== undefined) ctx.resultContentType ??= JSON_TYPE;
      return text;
    } catch (error) {
      const { bytes, contentType } = invalidResult(error, result);
      ctx.resultContentType = contentType;
      return bytes;
    }
  };
}
