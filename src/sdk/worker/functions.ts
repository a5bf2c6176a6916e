import type { Assignment, WorkerFunction } from '../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { toDuration } from '../../shared/model/jobs/convert.js';
import { functionName, isDefinition, type JobDefinition } from '../../shared/model/jobs/definition.js';
import { type Known, rejectUnknown } from '../../shared/model/known-options.js';
import { warnOnce } from '../../shared/model/warnings.js';
import { positive } from '../client/client.js';
import { isAccessError } from '../client/connection/status.js';
import { handlerOf } from './defined-handler.js';
import { policyOf, secondStart, warnOfUnsetOptions } from './definition-check.js';
import { type HandlerMiddleware, withMiddleware } from './middleware.js';
import { Abandoned } from './steps/abandoned.js';
import { RejectionGuard } from './steps/rejection-guard.js';
import { withSteps } from './steps/steps.js';
import type { DurableOptions } from './steps/types.js';
import type { HandleOptions, Handler } from './types.js';

interface Handled {
  readonly handler: Handler;
  readonly options: HandleOptions;
  readonly definition: JobDefinition | undefined;
  readonly steps: true | undefined;
  /** Number of the first update that contains the function. An update is one transmission of the function list to the cluster. */
  readonly update: number;
}

const OPTIONS: Known<HandleOptions> = { concurrency: true, runTimeoutMs: true };
const DURABLE_OPTIONS: Known<DurableOptions> = { ...OPTIONS, unwind: true };
const LIMITS = new Set(['limits.functions-per-session-max', 'limits.functions-max', 'quota.functions']);

/** True if the cluster rejected the functions of a worker: there are too many, or one is invalid or not permitted. */
export function refusesFunctions(error: GearmeshError): boolean {
  if (isAccessError(error)) return error.metadata.function !== undefined;
  if (error.reason === 'LIMIT_REACHED') return LIMITS.has(error.metadata.limit ?? '');
  return error.violations.some(({ field }) => /^(hello|functions_changed)\.functions\b/.test(field));
}

export function refusalOf(names: readonly string[], cause: GearmeshError): GearmeshError {
  const { code, reason, metadata, violations } = cause;
  const message = `the cluster refused the functions ${names.join(', ')}: ${cause.message}`;
  return new GearmeshError(code, reason, message, { metadata, violations, cause });
}

/** Functions that a worker offers, with their handlers. */
export class Functions {
  readonly guard = new RejectionGuard();
  readonly #all = new Map<string, Handled>();
  /** Number of the next update. */
  #update = 0;
  /** The concurrency of each function that was set since the last list. */
  readonly #unchecked = new Map<string, number>();
  /** Replaced, never changed, because running jobs use it. */
  #chain: readonly HandlerMiddleware[] = [];

  get size(): number {
    return this.#all.size;
  }

  /** Returns the handler of a job inside the middleware. */
  handler(assignment: Assignment): Handler | undefined {
    const handled = this.#all.get(assignment.function);
    if (handled === undefined) return undefined;
    const { definition, handler } = handled;
    if (definition !== undefined) warnOfUnsetOptions(definition, assignment);
    return (definition && secondStart(definition, assignment)) ?? withMiddleware(this.#chain, handler);
  }

  has(fn: string | JobDefinition): boolean {
    return this.#all.has(functionName(fn));
  }

  /** Adds the middleware of another list. */
  useAll(other: Functions): void {
    this.#chain = [...this.#chain, ...other.#chain];
  }

  use(middleware: HandlerMiddleware): void {
    if (typeof middleware !== 'function')
      throw new TypeError('middleware: expected a function (job, ctx, next)');
    this.#chain = [...this.#chain, middleware];
  }

  /** Adds a function or replaces its handler. Throws TypeError or RangeError for invalid arguments. */
  set(given: string | JobDefinition, handler: unknown, options: DurableOptions, steps?: true): void {
    const fn = functionName(given);
    if (typeof fn !== 'string') throw new TypeError('the name of a function must be a string');
    if (typeof handler !== 'function') throw new TypeError(`the handler of '${fn}' must be a function`);
    const known = (steps ? DURABLE_OPTIONS : OPTIONS) as Known<DurableOptions>;
    rejectUnknown('options', options, known);
    const { concurrency, runTimeoutMs } = options;
    if (concurrency !== undefined) positive('concurrency', concurrency);
    if (runTimeoutMs !== undefined && runTimeoutMs !== 0) positive('runTimeoutMs', runTimeoutMs);
    this.#unchecked.set(fn, concurrency ?? 0);
    this.#all.set(fn, {
      definition: isDefinition(given) ? given : undefined,
      handler: handlerOf(
        given,
        steps ? withSteps(given, handler, new Abandoned(options.unwind, this.guard)) : handler,
      ),
      steps,
      options: { concurrency, runTimeoutMs },
      update: this.#all.get(fn)?.update ?? this.#update,
    });
  }

  /** Returns false if the function was not offered. */
  delete(fn: string | JobDefinition): boolean {
    return this.#all.delete(functionName(fn));
  }

  /** Warns of each new function whose concurrency exceeds `slots`, that of the worker. */
  list(slots: number): WorkerFunction[] {
    for (const [fn, concurrency] of this.#unchecked)
      if (concurrency > slots)
        warnOnce(
          `${fn}: the handler has the concurrency ${concurrency}, but that of the worker, ${slots}, applies: raise it with new Worker({ concurrency })`,
          'GEARMESH_CONCURRENCY',
          `concurrency of ${fn}`,
        );
    this.#unchecked.clear();
    return Array.from(this.#all, ([name, { options, steps, definition }]) => ({
      name,
      steps,
      atMostOnce: definition?.retry?.atMostOnce || undefined,
      policy: definition && policyOf(definition),
      concurrency: Math.ceil(options.concurrency ?? 0),
      runTimeout: toDuration(options.runTimeoutMs),
    }));
  }

  /** Starts a new update. Call this when the list has been sent. */
  sent(): void {
    this.#update++;
  }

  /**
   * Removes the most recently added functions, those with the highest update number, and returns their names. Removes nothing if
   * no function would be left, or if the error denies the permission for an earlier function.
   */
  withdraw(error: GearmeshError): string[] {
    const updates = Array.from(this.#all.values(), ({ update }) => update);
    const last = Math.max(...updates);
    if (updates.every((update) => update === last)) return [];
    const names = Array.from(this.#all.keys()).filter((name) => this.#all.get(name)!.update === last);
    if (isAccessError(error) && !names.includes(error.metadata.function ?? '')) return [];
    for (const name of names) this.#all.delete(name);
    return names;
  }
}
