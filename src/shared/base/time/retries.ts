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
export type Backoff = Pick<RetryValues, 'initialBackoffMs' | 'maxBackoffMs' | 'multiplierPermille'>;

export const FALLBACK = {
  maxAttempts: 1,
  initialBackoffMs: 2,
  maxBackoffMs: 4,
  multiplierPermille: 8,
  jitterPermille: 16,
} as const;
export const ALL_FALLBACKS = 31;

const NAMES = Object.keys(FALLBACK) as (keyof RetryValues)[];

/** The fallback that all SDKs give to the background jobs of a definition. */
const OF_DEFINITIONS = {
  maxAttempts: 36,
  initialBackoffMs: 1_000,
  maxBackoffMs: 3_600_000,
  multiplierPermille: 2_000,
  fallbacks: ALL_FALLBACKS,
};

/** Converts a multiplier or a jitter of the API to the whole thousandths in which the cluster stores it. */
export function toPermille(factor: number): number {
  return Math.round(factor * 1_000);
}

export function fromPermille(permille: number): number {
  return permille / 1_000;
}

/** The value that the submitter chose, else that of the function; undefined if there is neither. */
function preferred(
  own: SubmittedRetry | null,
  defaults: SomeRetryValues | null,
  name: keyof RetryValues,
): number | undefined {
  return own === null || ((own.fallbacks ?? 0) & FALLBACK[name]) !== 0 ? defaults?.[name] : own[name];
}

/** As `retryInForce(…).maxAttempts`, without creating an object. */
export function attemptsInForce(
  own: SubmittedRetry | null,
  defaults: SomeRetryValues | null,
  cluster: RetryValues,
): number {
  return (
    preferred(own, defaults, 'maxAttempts') ||
    defaults?.maxAttempts ||
    own?.maxAttempts ||
    cluster.maxAttempts
  );
}

/** Each value is the first of: the submitter's choice, the function's default, the job's fallback, the cluster's setting. */
export function retryInForce(
  own: SubmittedRetry | null,
  defaults: SomeRetryValues | null,
  cluster: RetryValues,
): RetryValues {
  // Without a backoff, the attempts that a function allows would be used up at once.
  const needsBackoff = own?.maxBackoffMs === 0 && NAMES.some((name) => defaults?.[name] !== undefined);
  const fallback = own === null || needsBackoff ? cluster : own;
  const initial = preferred(own, defaults, 'initialBackoffMs');
  return {
    maxAttempts: attemptsInForce(own, defaults, cluster),
    initialBackoffMs: initial ?? fallback.initialBackoffMs,
    maxBackoffMs: preferred(own, defaults, 'maxBackoffMs') ?? Math.max(fallback.maxBackoffMs, initial ?? 0),
    multiplierPermille: preferred(own, defaults, 'multiplierPermille') ?? fallback.multiplierPermille,
    jitterPermille: preferred(own, defaults, 'jitterPermille') ?? fallback.jitterPermille,
  };
}

/** The policies of the jobs of a function whose submissions choose no value. */
export interface FunctionRetries {
  /** Of the background jobs of an SDK's definition. */
  readonly definitions: SomeRetryValues;
  readonly others: SomeRetryValues;
}

/** A value is undefined if it depends on one that `cluster` lacks, because the caller may not read the settings. */
export function retriesOfFunction(defaults: SomeRetryValues, cluster: SomeRetryValues): FunctionRetries {
  // NaN stands for an unknown value, because it passes through every step of `retryInForce`.
  const settings = mapped((name) => cluster[name] ?? Number.NaN);
  const known = (own: SubmittedRetry | null): SomeRetryValues => {
    const values = retryInForce(own, defaults, settings);
    return mapped((name) => (Number.isNaN(values[name]) ? undefined : values[name]));
  };
  return { definitions: known({ ...settings, ...OF_DEFINITIONS }), others: known(null) };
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

/** For each attempt up to `attempts`, the sum of the backoffs before it. The jitter is 0 on average. */
export function waitedMs(policy: Backoff, attempts: number): number[] {
  const sums = [0];
  for (let backoff = backoffAfter(policy, 1); sums.length < attempts; backoff = nextBackoff(policy, backoff))
    sums.push(sums.at(-1)! + backoff);
  return sums;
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
  return backoff && values.maxAttempts && waitedMs(backoff, values.maxAttempts).at(-1);
}

/** Sentences on the retries of a function's jobs: one for each kind of job, or one for all if they are equal. */
export function retriesText(
  { definitions, others }: FunctionRetries,
  duration: (ms: number) => string,
): string[] {
  const [ofDefinitions, ofOthers] = [definitions, others].map((values) => {
    if (values.maxAttempts === 1) return 'are not retried';
    const ms = retriedForMs(values);
    if (ms === undefined) return 'depend on settings of the cluster that you may not read';
    return `have ${values.maxAttempts} attempts, and are retried for about ${duration(ms)}`;
  });
  if (ofDefinitions === ofOthers) return [`Jobs ${ofOthers}.`];
  return [`Background jobs of an SDK's definition ${ofDefinitions}.`, `Other jobs ${ofOthers}.`];
}

/** Names the jobs for which `retriesText` does not hold. */
export function exceptionsText({ maxAttempts }: SomeRetryValues): string {
  const gearman =
    maxAttempts === undefined ? ', and jobs from the Gearman port have the retries of that port' : '';
  return `Values that a submission or a definition sets take precedence${gearman}.`;
}
