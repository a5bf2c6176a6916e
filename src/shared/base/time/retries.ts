/** The retry policy in force and its backoffs. The state machine and every display compute them here. */

export interface RetryValues {
  /** Number of attempts, the first included. */
  readonly maxAttempts: number;
  readonly initialBackoffMs: number;
  readonly maxBackoffMs: number;
  /** Factor between one backoff and the next, in thousandths: 2000 doubles the backoff with each attempt. */
  readonly multiplierPermille: number;
  /** Random deviation in thousandths: 200 changes the backoff by up to ±20 %. */
  readonly jitterPermille: number;
}

/** The policy of a submission. `maxAttempts` 0: the default. */
export interface SubmittedRetry extends RetryValues {
  /** Bits of `FALLBACK` for the values that the submitter did not choose. The defaults of the function replace these values. */
  readonly fallbacks?: number | undefined;
}

export type SomeRetryValues = { readonly [Name in keyof RetryValues]?: number | undefined };

/** The retries in the defaults of a function. */
export interface RetryDefaults extends SomeRetryValues {
  /** Replaces `maxAttempts`: each job has as many attempts as its backoffs need to span this time. */
  readonly retryForMs?: number | undefined;
  /** With it, `maxAttempts` is 1. */
  readonly atMostOnce?: boolean | undefined;
  /** True if a definition has declared the defaults. Each job then has the fallback of a definition instead of its own. */
  readonly isDeclared?: boolean | undefined;
}

export type Backoff = Pick<RetryValues, 'initialBackoffMs' | 'maxBackoffMs' | 'multiplierPermille'>;

export const FALLBACK = {
  maxAttempts: 1,
  initialBackoffMs: 2,
  maxBackoffMs: 4,
  multiplierPermille: 8,
  jitterPermille: 16,
} as const;
export const ALL_FALLBACKS = 31;
/** A further bit of `fallbacks`: the submission has turned off the at-most-once of its worker. */
export const REPEATABLE = 32;

/** Bits of `Assignment.unset_options`. */
export const UNSET = { ...FALLBACK, runTimeoutMs: 32, retentionMs: 64 } as const;

/** Most attempts that `retryForMs` gives to a job. */
export const SPANNING_ATTEMPTS_MAX = 1_000_000;

const NAMES = Object.keys(FALLBACK) as (keyof RetryValues)[];

/** The fallback that all SDKs give to the background jobs of a definition. */
const OF_DEFINITIONS = {
  maxAttempts: 36,
  initialBackoffMs: 1_000,
  maxBackoffMs: 3_600_000,
  multiplierPermille: 2_000,
};

/** Converts a multiplier or a jitter of the API to the whole thousandths in which the cluster stores it. */
export function toPermille(factor: number): number {
  return Math.round(factor * 1_000);
}

export function fromPermille(permille: number): number {
  return permille / 1_000;
}

/** True if the submitter chose this value. */
export function isChosen(own: SubmittedRetry | null, name: keyof RetryValues): boolean {
  if (own === null || ((own.fallbacks ?? 0) & FALLBACK[name]) !== 0) return false;
  return name !== 'maxAttempts' || own.maxAttempts !== 0;
}

/**
 * Replaces the values that the submitter did not choose. In log entries below feature level 11, a value that equals the `declared` one
 * counts as not chosen.
 */
export function withFallback(
  own: SubmittedRetry | null,
  fallback: RetryValues,
  declared: SomeRetryValues = {},
): SubmittedRetry {
  let fallbacks = 0;
  const values = mapped((name) => {
    if (isChosen(own, name) && own![name] !== declared[name]) return own![name];
    fallbacks |= FALLBACK[name];
    return fallback[name];
  });
  return { ...values, fallbacks };
}

/** The fallback that a definition gives to a job. */
export function fallbackOfDefinitions(cluster: RetryValues, isForeground: boolean): RetryValues {
  return isForeground ? cluster : { ...OF_DEFINITIONS, jitterPermille: cluster.jitterPermille };
}

/** As `retryInForce(…).maxAttempts`. It creates no object unless the function has `retryForMs`. */
export function attemptsInForce(
  own: SubmittedRetry | null,
  defaults: RetryDefaults | null,
  cluster: RetryValues,
): number {
  if (isChosen(own, 'maxAttempts')) return own!.maxAttempts;
  if (defaults?.retryForMs !== undefined)
    return attemptsSpanning(backoffInForce(own, defaults, cluster), defaults.retryForMs);
  return defaults?.maxAttempts || own?.maxAttempts || cluster.maxAttempts;
}

/** Each value is the first of: the submitter's choice, the function's default, the job's fallback, the cluster's setting. */
export function retryInForce(
  own: SubmittedRetry | null,
  defaults: RetryDefaults | null,
  cluster: RetryValues,
): RetryValues {
  return { maxAttempts: attemptsInForce(own, defaults, cluster), ...backoffInForce(own, defaults, cluster) };
}

function backoffInForce(
  own: SubmittedRetry | null,
  defaults: RetryDefaults | null,
  cluster: RetryValues,
): Omit<RetryValues, 'maxAttempts'> {
  // Without a backoff, the attempts that a function allows would be used up at once.
  const needsBackoff = own?.maxBackoffMs === 0 && NAMES.some((name) => defaults?.[name] !== undefined);
  const fallback = own === null || needsBackoff ? cluster : own;
  const preferred = (name: keyof RetryValues): number | undefined =>
    (isChosen(own, name) ? own : defaults)?.[name];
  const initial = preferred('initialBackoffMs');
  return {
    initialBackoffMs: initial ?? fallback.initialBackoffMs,
    maxBackoffMs: preferred('maxBackoffMs') ?? Math.max(fallback.maxBackoffMs, initial ?? 0),
    multiplierPermille: preferred('multiplierPermille') ?? fallback.multiplierPermille,
    jitterPermille: preferred('jitterPermille') ?? fallback.jitterPermille,
  };
}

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

function mapped<T>(valueFor: (name: keyof RetryValues) => T): Record<keyof RetryValues, T> {
  return Object.fromEntries(NAMES.map((name) => [name, valueFor(name)])) as Record<keyof RetryValues, T>;
}

/** Backoff after an attempt, without the jitter: initial × multiplier^(attempt - 1), rounded down in each step, up to the maximum. */
export function backoffAfter(policy: Backoff, attempt: number): number {
  let backoff = Math.min(policy.initialBackoffMs, policy.maxBackoffMs);
  for (let i = 1, before = -1; i < attempt && backoff !== before; i++) {
    before = backoff;
    backoff = nextBackoff(policy, backoff);
  }
  return backoff;
}

function nextBackoff({ maxBackoffMs, multiplierPermille }: Backoff, ms: number): number {
  return Math.min(Math.floor((ms * multiplierPermille) / 1000), maxBackoffMs);
}

/** The least number of attempts whose backoffs span this time, up to `SPANNING_ATTEMPTS_MAX`. NaN if a value of the policy is. */
export function attemptsSpanning(policy: Backoff, ms: number): number {
  const { attempts, waitedMs, backoffMs } = whileGrowing(policy, (_, sum) => sum < ms);
  return Math.min(attempts + Math.max(0, Math.ceil((ms - waitedMs) / backoffMs)), SPANNING_ATTEMPTS_MAX);
}

/** The sum of the backoffs before this attempt. The jitter is 0 on average. */
export function waitedBefore(policy: Backoff, attempt: number): number {
  const { attempts, waitedMs, backoffMs } = whileGrowing(policy, (count) => count < attempt);
  return waitedMs + (attempt - attempts) * backoffMs;
}

/** Adds attempts as long as the backoff grows and `goesOn` holds. `backoffMs` is the backoff after the last of them. */
function whileGrowing(
  policy: Backoff,
  goesOn: (attempts: number, waitedMs: number) => boolean,
): { attempts: number; waitedMs: number; backoffMs: number } {
  let [attempts, waitedMs, backoffMs] = [1, 0, backoffAfter(policy, 1)];
  for (let before = 0; backoffMs > before && goesOn(attempts, waitedMs); attempts++) {
    waitedMs += backoffMs;
    before = backoffMs;
    backoffMs = nextBackoff(policy, backoffMs);
  }
  return { attempts, waitedMs, backoffMs };
}

/** Undefined if a value is unknown. */
export function backoffOf({
  initialBackoffMs,
  maxBackoffMs,
  multiplierPermille,
}: SomeRetryValues): Backoff | undefined {
  if (initialBackoffMs === undefined || maxBackoffMs === undefined || multiplierPermille === undefined)
    return undefined;
  return { initialBackoffMs, maxBackoffMs, multiplierPermille };
}

/** Time from the first attempt to the last, without the run times. Undefined if a value is unknown. */
export function retriedForMs(values: SomeRetryValues): number | undefined {
  const backoff = backoffOf(values);
  return backoff && values.maxAttempts && waitedBefore(backoff, values.maxAttempts);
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
