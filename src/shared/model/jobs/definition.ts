import type { FailedJob } from '../failure-types.js';
import { type Known, RETRY_OPTIONS, rejectUnknown } from '../known-options.js';
import type { PayloadInput } from '../payload.js';
import type { JobOptions } from '../types.js';
import { toSpec } from './convert.js';
import { milliseconds, requiredText } from './job-rules.js';
import type { Json, Schema } from './schema.js';

/**
 * Default options of the jobs of a definition. The options of a call replace them; `retry` and `metadata` are merged field by field.
 *
 * The functions get the input as the handler gets it. A definition can have only one of `uniqueKey`, `debounce`, `throttle` and
 * `idempotencyKey`, and any of these four in a call replaces it. Workflows reject all four, and schedules the last three.
 */
export interface JobDefaults<Input>
  extends Pick<JobOptions, 'metadata' | 'priority' | 'retry' | 'runTimeoutMs' | 'resultRetentionMs'> {
  /** Returns the party for whom the job runs, e.g. a tenant; undefined for none. See `JobOptions.key`. */
  readonly key?: ((input: Input) => string | number | undefined) | undefined;
  /** Returns the estimated cost for a shared limit. See `JobOptions.cost`. */
  readonly cost?: ((input: Input) => number) | undefined;
  /** Returns the unique key: while a job with this key waits or runs, a submission returns that job and creates none. */
  readonly uniqueKey?: ((input: Input) => string | number) | undefined;
  /**
   * The job starts `ms` milliseconds after the last submission for which `by` returns the same value, and at most `maxMs` after the first.
   * It gets the newest input.
   */
  readonly debounce?:
    | { readonly by: (input: Input) => string | number; readonly ms: number; readonly maxMs?: number }
    | undefined;
  /** For `ms` milliseconds after the acceptance of a job, submissions for which `by` returns the same value create no job. */
  readonly throttle?: { readonly by: (input: Input) => string | number; readonly ms: number } | undefined;
  /** Returns a key. For 24 hours, submissions with this key return the first job and create none. */
  readonly idempotencyKey?: ((input: Input) => string | number) | undefined;
  /** Function that gets one job with a `FailedJob` for each job that fails for good. The worker of this definition tells the cluster. */
  readonly onFailure?:
    | string
    | { readonly name: string; readonly '~types': (input: FailedJob, returned: never) => unknown }
    | undefined;
}

/**
 * Name, types and default options of a function, as `defineJob` returns them. It is a plain value without a connection. Without type
 * arguments, this type accepts every definition.
 *
 * @typeParam Input what a caller passes
 * @typeParam Received what the handler gets as `job.input`
 * @typeParam Returned what the handler returns
 * @typeParam Result what `client.run` delivers
 */
export interface JobDefinition<Input = never, Received = unknown, Returned = never, Result = unknown>
  extends JobDefaults<never> {
  /** Name of the function, for calls that take only a name, such as the filter of `client.list`. */
  readonly name: string;
  /** Schema of the input. */
  readonly input?: Schema | undefined;
  /** Schema of the result. */
  readonly result?: Schema | undefined;
  /** Carries the types for the compiler. It does not exist at run time. */
  readonly '~types': (input: Input, returned: Returned) => { received: Received; result: Result };
}

/** What a caller passes to a function that is given by its name or by a definition. */
export type InputOf<Fn> =
  Fn extends JobDefinition<infer Input, unknown, never, unknown> ? Input : PayloadInput | undefined;

/** Last arguments of a call that submits a job. The payload is required if the definition needs an input. */
export type PayloadAnd<Input, Options> = undefined extends Input
  ? [payload?: NoInfer<Input>, options?: Options]
  : [payload: NoInfer<Input>, options?: Options];

/** Makes the field `payload` required if the definition needs an input. */
export type WithInput<Fn> = undefined extends InputOf<Fn> ? unknown : { readonly payload: unknown };

/** The options that set the unique key of a job. */
export const UNIQUENESS = ['uniqueKey', 'debounce', 'throttle', 'idempotencyKey'] as const;

const OPTIONS: Known<Omit<JobDefinition, 'name' | '~types'>> = {
  input: true,
  result: true,
  key: true,
  cost: true,
  uniqueKey: true,
  debounce: { by: true, ms: true, maxMs: true },
  throttle: { by: true, ms: true },
  idempotencyKey: true,
  onFailure: true,
  metadata: true,
  priority: true,
  retry: RETRY_OPTIONS,
  runTimeoutMs: true,
  resultRetentionMs: true,
};

/**
 * Defines a job once, for its callers and its workers. Pass the definition instead of the name of the function to `client.submit`,
 * `run` and `submitMany`, to schedules and workflows, and to `worker.handle`. The calls of
 * `client.queues` also accept a definition.
 *
 * Input and result travel as JSON, so programs in other languages can use the same function. Their types come from the schemas, or
 * from the type arguments `Input` and `Returned`. A `Date` arrives as a string unless the schema converts it.
 *
 * A background job of a definition has 36 attempts in about 24 hours: the delay begins at 1 s and doubles up to 1 hour. Each value of
 * `retry` is the first of: the call's, the definition's, the default of the function in the cluster, and this default. For a job of
 * `client.run`, the settings of the cluster take the place of this default.
 *
 * Throws TypeError for an invalid option.
 *
 * @example
 * export const sendMail = defineJob('mail.send', {
 *   input: z.object({ to: z.email(), tenant: z.string() }),
 *   key: (mail) => mail.tenant,
 * });
 * export const countWords = defineJob<{ url: string }, number>('words.count');
 *
 * await client.submit(sendMail, { to: 'ada@example.com', tenant: 'acme' });
 * const words = await client.run(countWords, { url }).result;
 * worker.handle(sendMail, (job) => smtp.send(job.input.to));
 */
export function defineJob<
  Input = undefined,
  Returned = unknown,
  Received = Json<Input>,
  Result = Json<Returned>,
>(
  name: string,
  options: {
    /**
     * Any Standard Schema, also an asynchronous one. It checks the input after its conversion to JSON: at the caller, which gets
     * INVALID_FIELD, and again at the worker, where the job fails without a retry with the code INVALID_INPUT. The job stores the
     * input before any transformation, and the handler gets the output of the schema. Default: no check.
     */
    readonly input?: Schema<Input, Received>;
    /**
     * Schema of the value that the handler returns. If the value does not fit, the job succeeds, and its readers get
     * INVALID_RESULT. `client.run` delivers the output of the schema. Default: no check.
     */
    readonly result?: Schema<Returned, Result>;
  } & JobDefaults<NoInfer<Received>> = {},
): NoInfer<JobDefinition<Input, Received, Returned, Result>> {
  requiredText('defineJob: name', name);
  try {
    check(options);
    if (functionName(options.onFailure ?? '') === name)
      throw new TypeError('onFailure: expected another function');
  } catch (cause) {
    throw new TypeError(`defineJob('${name}'): ${(cause as Error).message}`);
  }
  return Object.freeze({ ...options, name }) as JobDefinition<Input, Received, Returned, Result>;
}

function check(options: Omit<JobDefinition, 'name' | '~types'>): void {
  if (isSchema(options)) throw new TypeError('expected options, not a schema: pass { input: schema }');
  rejectUnknown('options', options, OPTIONS);
  const {
    debounce,
    throttle,
    key: _key,
    cost: _cost,
    uniqueKey: _uniqueKey,
    idempotencyKey: _idempotencyKey,
    onFailure,
    ...values
  } = options;
  for (const part of ['input', 'result'] as const)
    if (options[part] !== undefined && !isSchema(options[part]))
      throw new TypeError(
        `${part}: expected a Standard Schema, e.g. of zod 3.24, valibot 1 or later versions`,
      );
  for (const option of ['key', 'cost', 'uniqueKey', 'idempotencyKey'] as const)
    if (options[option] !== undefined) requireFunction(option, options[option]);
  if (onFailure !== undefined)
    requiredText('onFailure', isDefinition(onFailure) ? onFailure.name : onFailure);
  if (debounce !== undefined) {
    requireFunction('debounce.by', debounce?.by);
    milliseconds('debounce.ms', debounce.ms, 0);
    if (debounce.maxMs !== undefined) milliseconds('debounce.maxMs', debounce.maxMs, debounce.ms);
  }
  if (throttle !== undefined) {
    requireFunction('throttle.by', throttle?.by);
    milliseconds('throttle.ms', throttle.ms, 1);
  }
  const [first, second] = UNIQUENESS.filter((option) => options[option] !== undefined);
  if (second !== undefined) throw new TypeError(`${first} cannot be combined with ${second}`);
  toSpec('', '', undefined, values);
}

function isSchema(value: unknown): boolean {
  return typeof (value as Schema | undefined)?.['~standard']?.validate === 'function';
}

function requireFunction(field: string, value: unknown): void {
  if (typeof value !== 'function')
    throw new TypeError(`${field}: expected a function of the input, e.g. (input) => input.id`);
}

/** Recognises a definition by its shape, so that a changed copy is one too. */
export function isDefinition(fn: unknown): fn is JobDefinition {
  return typeof fn === 'object' && fn !== null && typeof (fn as JobDefinition).name === 'string';
}

export function functionName(fn: string | { readonly name: string }): string {
  return isDefinition(fn) ? fn.name : (fn as string);
}
