/** Describes the retries of a function's jobs for people. */
import { retriedForMs } from './backoffs.js';
import { fallbackOfDefinitions, mapped, retryInForce, withFallback } from './retries.js';
import type { RetryDefaults, SomeRetryValues } from './retry-values.js';

/** The policies of the jobs of a function whose submissions choose no value. */
export interface FunctionRetries {
  /** Of the background jobs of an SDK's definition. If the function's defaults are declared: of all background jobs. */
  readonly definitions: SomeRetryValues;
  readonly others: SomeRetryValues;
}

/** A value is undefined if it depends on one that `cluster` lacks, because the caller may not read the settings. */
export function retriesOfFunction(defaults: RetryDefaults, cluster: SomeRetryValues): FunctionRetries {
  // NaN stands for an unknown value, because it passes through every step of `retryInForce`.
  const settings = mapped((name) => cluster[name] ?? Number.NaN);
  const known = (isForeground: boolean): SomeRetryValues => {
    const own = withFallback(null, fallbackOfDefinitions(settings, isForeground));
    const values = retryInForce(own, defaults, settings);
    return mapped((name) => (Number.isNaN(values[name]) ? undefined : values[name]));
  };
  return { definitions: known(false), others: known(true) };
}

/** Sentences on the retries of a function's jobs: one for each kind of job, or one for all if they are equal. */
export function retriesText(
  defaults: RetryDefaults,
  cluster: SomeRetryValues,
  duration: (ms: number) => string,
): string[] {
  if (defaults.atMostOnce) return ['Jobs start at most once.'];
  const { definitions, others } = retriesOfFunction(defaults, cluster);
  const [ofDefinitions, ofOthers] = [definitions, others].map((values) => {
    if (values.maxAttempts === 1) return 'are not retried';
    const ms = retriedForMs(values);
    if (ms === undefined) return 'depend on settings of the cluster that you may not read';
    return `have ${values.maxAttempts} attempts, and are retried for about ${duration(ms)}`;
  });
  if (ofDefinitions === ofOthers) return [`Jobs ${ofOthers}.`];
  if (defaults.isDeclared) return [`Background jobs ${ofDefinitions}.`, `Foreground jobs ${ofOthers}.`];
  return [`Background jobs of an SDK's definition ${ofDefinitions}.`, `Other jobs ${ofOthers}.`];
}

/** Names the jobs for which `retriesText` does not hold. */
export function exceptionsText({ maxAttempts, isDeclared, atMostOnce }: RetryDefaults): string {
  if (atMostOnce) return 'No submission can change that.';
  const gearman =
    maxAttempts === undefined && !isDeclared
      ? ', and jobs from the Gearman port have the attempts of that port'
      : '';
  return `Values that a submission or a definition sets take precedence${gearman}.`;
}
