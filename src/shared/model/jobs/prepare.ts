/** Turns a definition, an input and the options of a call into the arguments of a call with a function name. */

import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import type { Complete, Exhaustive } from '../../common/fields.js';
import { GearmeshError } from '../errors.js';
import { JSON_TYPE, type PayloadInput } from '../payload.js';
import type { JobOptions } from '../types.js';
import { converted, entriesOf, invalidValue, toCost, toSpec } from './convert.js';
import { isDefinition, type JobDefaults, type JobDefinition, UNIQUENESS } from './definition.js';
import { LONG_RETRY } from './fallback-retry.js';
import { andThen, type Eventual, MismatchError, readJson, writeJson } from './schema.js';

export interface Prepared<Options> {
  readonly function: string;
  /** JSON text; undefined without an input. */
  readonly payload: string | undefined;
  /** With `contentType`, and with `LONG_RETRY` unless the use is `run`. JSON does not preserve `LONG_RETRY`. */
  readonly options: Options & JobOptions;
}

/** Call for which a job is prepared. */
type Use = 'submit' | 'run' | 'schedule' | 'workflow' | 'step';

const UNSUPPORTED: Readonly<Record<Use, readonly (typeof UNIQUENESS)[number][]>> = {
  submit: [],
  run: [],
  schedule: ['debounce', 'throttle', 'idempotencyKey'],
  workflow: UNIQUENESS,
  step: UNIQUENESS,
};

/**
 * Checks the input and applies the defaults of the definition. Returns a promise only if the schema is asynchronous; the input and
 * the options are copied before. Throws or rejects with INVALID_FIELD. The caller checks for unknown options.
 */
export function prepare<Options extends JobOptions>(
  definition: JobDefinition,
  input: unknown,
  options: Options,
  use: Use = 'submit',
): Eventual<Prepared<Options>> {
  const { name } = definition;
  const fail = (cause: unknown): never => {
    if (cause instanceof MismatchError) throw cause;
    const message = `${name}: ${invalidValue(cause).message}`;
    throw new GearmeshError('INVALID_ARGUMENT', 'INVALID_FIELD', message, { cause });
  };
  try {
    const unsupported = UNSUPPORTED[use].find((option) => definition[option] !== undefined);
    if (unsupported !== undefined)
      throw new TypeError(
        `the jobs of a ${use} cannot have the option ${unsupported}: pass { ...definition, ${unsupported}: undefined }`,
      );
    const payload = writeJson(name, 'input', input);
    const merged = withDefaults(definition, options, payload !== undefined, use);
    const prepared = andThen(readJson(name, 'input', definition.input, payload, input), (received) => ({
      function: name,
      payload,
      options: { ...merged, ...computed(definition, merged, received as never) },
    }));
    return prepared instanceof Promise ? prepared.catch(fail) : prepared;
  } catch (error) {
    return fail(error);
  }
}

/** Converts a job without an id and without rules. Throws or rejects with INVALID_FIELD. */
export function templateOf(
  fn: string | JobDefinition,
  payload: unknown,
  options: JobOptions,
  use: Use,
): Eventual<JobSpec> {
  if (!isDefinition(fn)) return converted(() => toSpec('', fn, payload as PayloadInput, options));
  return andThen(prepare(fn, payload, options, use), (job) =>
    converted(() => toSpec('', job.function, job.payload, job.options)),
  );
}

/** The options that only a call can set, and those that a definition computes from the input. */
type PerCall =
  | 'id'
  | 'contentType'
  | 'traceparent'
  | 'runAt'
  | 'delayMs'
  | 'startDeadline'
  | 'unique'
  | 'groupId'
  | 'after';
type Computed = 'key' | 'cost' | (typeof UNIQUENESS)[number];
/** The worker sends `onFailure`. */
type Submitted = Exclude<keyof JobDefaults<never>, 'onFailure'>;
type Defaults = Pick<Exhaustive<JobOptions, Submitted, PerCall>, Submitted>;

function withDefaults<Options extends JobOptions>(
  definition: JobDefinition,
  options: Options,
  hasInput: boolean,
  use: Use,
): Options {
  const merged: Complete<Defaults, Computed> = {
    metadata: mergeFields(definition.metadata, options.metadata),
    retry: mergeFields(definition.retry, options.retry),
    priority: options.priority ?? definition.priority,
    runTimeoutMs: options.runTimeoutMs ?? definition.runTimeoutMs,
    resultRetentionMs: options.resultRetentionMs ?? definition.resultRetentionMs,
  };
  return {
    ...options,
    ...(use !== 'run' && LONG_RETRY),
    contentType: options.contentType ?? (hasInput ? JSON_TYPE : undefined),
    ...merged,
  };
}

function mergeFields<T extends object>(defaults: T | undefined, given: T | undefined): T | undefined {
  if (given === undefined || given === null) return defaults;
  const set = entriesOf(given).filter(([, value]) => value !== undefined);
  return { ...defaults, ...Object.fromEntries(set) } as T;
}

/** Returns the options that depend on the input, unless the call has set them. */
function computed(definition: JobDefinition, options: JobOptions, input: never): JobOptions {
  const key = options.key ?? definition.key?.(input);
  const keyed = {
    ...(key !== undefined && key !== '' && { key: keyText('key', key) }),
    ...(definition.cost && { cost: options.cost ?? toCost(definition.cost(input)) }),
  };
  if (UNIQUENESS.some((option) => options[option] !== undefined)) return keyed;
  const { uniqueKey, debounce, throttle, idempotencyKey } = definition;
  if (uniqueKey) return { ...keyed, uniqueKey: keyText('uniqueKey', uniqueKey(input)) };
  if (idempotencyKey) return { ...keyed, idempotencyKey: keyText('idempotencyKey', idempotencyKey(input)) };
  if (throttle)
    return { ...keyed, throttle: { key: keyText('throttle.by', throttle.by(input)), ms: throttle.ms } };
  if (!debounce) return keyed;
  const { by, ...times } = debounce;
  return { ...keyed, debounce: { key: keyText('debounce.by', by(input)), ...times } };
}

function keyText(option: string, value: unknown): string {
  if ((typeof value === 'string' && value !== '') || Number.isFinite(value)) return String(value);
  const shown =
    value === '' ? "''" : typeof value === 'object' && value !== null ? 'an object' : String(value);
  throw new TypeError(`${option}: expected a number or a string that is not empty, not ${shown}`);
}
