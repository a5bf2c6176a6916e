import { Option } from 'commander';
import type {
  Change,
  Client,
  DefaultsChanges,
  GearmeshError,
  QueueDefaults,
  QueueInfo,
} from '../../../sdk/client/index.js';
import { roughly } from '../../../shared/base/text/phrases.js';
import {
  attemptsSpanning,
  backoffOf,
  retriedForMs,
  waitedBefore,
} from '../../../shared/base/time/backoffs.js';
import { showMs } from '../../../shared/base/time/durations.js';
import {
  exceptionsText,
  type FunctionRetries,
  retriesOfFunction,
  retriesText,
} from '../../../shared/base/time/retry-sentences.js';
import {
  fromPermille,
  type RetryDefaults,
  type SomeRetryValues,
  toPermille,
} from '../../../shared/base/time/retry-values.js';
import { defaultsJson } from '../../../shared/model/json-shapes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, withClient } from '../cluster/cluster-client.js';
import { mayReadCluster } from '../cluster/cluster-status.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { addRetryFlags, type RetryFlags, retryOfFlags } from '../flags/retry-flags.js';
import { duration, ifAnyGiven, orNone, positiveDuration } from '../flags/values.js';
import { addCreateFlag, type CreateFlags, requireQueueOrCreate } from '../known-queue.js';
import { ATTEMPTS_MAX } from '../output/retry-text.js';
import { kindOf, newestJobs, ownRetriesText } from './queue-sample.js';

type Value = number | 'none';
type Name = Exclude<keyof QueueDefaults, 'retryForMs' | 'atMostOnce' | 'onFailure'>;

interface DefaultsFlags extends CreateFlags, RetryFlags<Value> {
  readonly retryFor?: Value;
  readonly atMostOnce?: boolean;
  readonly undeclare?: boolean;
  readonly runTimeout?: Value;
  readonly keep?: Value;
  readonly keepFailed?: Value;
  readonly onFailure?: string;
  readonly reset?: boolean;
}

/** Each default is shown under the name of its flag. */
const LABELS: Readonly<Record<Name, string>> = {
  maxAttempts: 'attempts',
  initialBackoffMs: 'backoff',
  maxBackoffMs: 'backoff-max',
  multiplier: 'backoff-multiplier',
  jitter: 'backoff-jitter',
  runTimeoutMs: 'run-timeout',
  retentionMs: 'keep',
  failedRetentionMs: 'keep-failed',
};
const NAMES = Object.keys(LABELS) as Name[];

const SAME_BACKOFF =
  'above 365d, --retry-for cannot fit all jobs, because their backoffs differ. Add --backoff and --backoff-max to give all the same.';
const DECLARED_ONCE =
  'the attempts are stored, but not in force, because the definition has declared at-most-once.';

const NOTES = `A default applies wherever the submission of a job has set no value, also to jobs that already wait. The value "none"
removes a default; --attempts, --retry-for and --at-most-once are one default. The definition of the job's worker applies next, then the
retries of background jobs in the fourth column, then the setting of the cluster (docs/using/failures.md).

With --json: {"function","defaults":{"max_attempts",…},"retried_for_ms","definitions":{"max_attempts","retried_for_ms"},"revision"}.
"retried_for_ms" is the sum of the backoffs; it is null if it depends on settings of the cluster that you may not read. "definitions"
describes the background jobs of a definition.`;

export function defaultsCommand(context: CliContext): CliCommand {
  const defaults = command(
    'defaults',
    'Show or change the retries, run timeout, retention and handler of failures of a function. Defaults without a flag keep their values.',
  )
    .argument('<function>', 'Function of the queue.')
    .addOption(
      new Option(
        '--retry-for <DURATION>',
        'Give each job as many attempts as its backoffs need to span this time, e.g. 2d.',
      )
        .argParser(orNone(positiveDuration))
        .conflicts('attempts'),
    )
    .addOption(new Option('--at-most-once', 'Never start a job twice.').conflicts(['attempts', 'retryFor']));
  addRetryFlags(defaults, orNone)
    .option('--run-timeout <DURATION>', 'Longest duration of an attempt.', orNone(positiveDuration))
    .option(
      '--keep <DURATION>',
      'How long a job is kept after it has succeeded, expired or been cancelled.',
      orNone(duration),
    )
    .option('--keep-failed <DURATION>', 'How long a failed job is kept.', orNone(duration))
    .option('--on-failure <FUNCTION>', 'Function that gets a job for each job that fails for good.')
    .option('--reset', 'Remove all defaults that no other flag sets, except declared ones.')
    .option('--undeclare', 'Remove the defaults that a program of release 0.8.0 has declared.');
  return addClusterFlags(addCreateFlag(defaults))
    .note(NOTES)
    .example(
      'gearmesh queues defaults mail --retry-for 2d --backoff-max 1h --create',
      'Retry for two days, at least hourly',
    )
    .example(
      'gearmesh queues defaults mail --run-timeout 30s --backoff-max none',
      'Set one default, and remove another',
    )
    .action((fn: string, flags: DefaultsFlags) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        const cluster = (await mayReadCluster(client, signal))
          ? await client.cluster.getSettings({ signal })
          : {};
        let changes = changesOf(flags);
        if (flags.undeclare || ifAnyGiven(changes)) await requireQueueOrCreate(context, flags, client, fn);
        if (changes.onFailure) await requireQueueOrCreate(context, flags, client, changes.onFailure);
        // Nodes of the last release reject the name of this default.
        if (flags.reset && flags.onFailure === undefined && (await defaultsOf(client, fn, signal)).onFailure)
          changes = { ...changes, onFailure: null };
        const undeclared = flags.undeclare && (await client.queues.undeclareDefaults(fn, { signal }));
        const change = ifAnyGiven(changes) && (await setDefaults(client, fn, changes, cluster, signal));
        const queue = await client.queues.get(fn, { signal });
        const own = queue.defaults;
        const { definitions, others } = retriesOf(own, cluster);
        const exception = ownRetriesText(await newestJobs(client, fn, signal), { definitions, others });
        // At most once overrides the retries of every job.
        if (exception !== '' && !own.atMostOnce) printNotice(context, `warning: ${exception}`);
        if (own.atMostOnce && !flags.atMostOnce && (changes.maxAttempts || changes.retryForMs))
          printNotice(context, `warning: ${DECLARED_ONCE}`);
        else if (
          changes.retryForMs &&
          own.retryForMs === undefined &&
          retriedForMs(definitions) !== retriedForMs(others)
        )
          printNotice(context, `warning: ${SAME_BACKOFF}`);
        if (!flags.json) return print(context, defaultsReport(queue, cluster));
        printJson(context, {
          function: fn,
          defaults: defaultsJson(own),
          retried_for_ms: retriedForMs(others) ?? null,
          definitions: { max_attempts: definitions.maxAttempts, retried_for_ms: retriedForMs(definitions) },
          revision: (change || undeclared || null)?.revision ?? null,
        });
      }),
    );
}

export function changesOf(flags: DefaultsFlags): DefaultsChanges {
  const given: Record<Name, Value | undefined> = {
    ...retryOfFlags(flags),
    runTimeoutMs: flags.runTimeout,
    retentionMs: flags.keep,
    failedRetentionMs: flags.keepFailed,
  };
  const changeOf = (value: Value | undefined): number | null | undefined => (value === 'none' ? null : value);
  return {
    ...Object.fromEntries(
      NAMES.map((name) => [name, changeOf(given[name] ?? (flags.reset ? 'none' : undefined))]),
    ),
    retryForMs: changeOf(flags.retryFor),
    atMostOnce: flags.atMostOnce,
    onFailure: flags.onFailure === 'none' ? null : flags.onFailure,
  };
}

function changed(before: QueueDefaults, changes: DefaultsChanges): QueueDefaults {
  return Object.fromEntries(
    NAMES.map((name) => [name, changes[name] === null ? undefined : (changes[name] ?? before[name])]),
  );
}

/** A function without a queue has none. */
async function defaultsOf(client: Client, fn: string, signal: AbortSignal): Promise<QueueDefaults> {
  const queue = await client.queues.get(fn, { signal }).catch((error: GearmeshError) => {
    if (error.reason !== 'NOT_FOUND') throw error;
    return null;
  });
  return queue?.defaults ?? {};
}

/** Longest `retryForMs` that a node accepts. */
const RETRY_FOR_MS_MAX = 365 * 86_400_000;

/** Above the longest duration, the attempts that the newest jobs would need take the place of `retryForMs`. */
async function setDefaults(
  client: Client,
  fn: string,
  changes: DefaultsChanges,
  cluster: QueueDefaults,
  signal: AbortSignal,
): Promise<Change> {
  const { retryForMs, ...others } = changes;
  if ((retryForMs ?? 0) <= RETRY_FOR_MS_MAX) return client.queues.setDefaults(fn, changes, { signal });
  const before = await defaultsOf(client, fn, signal);
  const defaults = changed(before, others);
  const kind = kindOf(await newestJobs(client, fn, signal), retriesOf(before, cluster));
  const maxAttempts = attemptsFor(retryForMs!, retriesOf(defaults, cluster)[kind]);
  return client.queues.setDefaults(fn, { ...others, maxAttempts }, { signal });
}

type WithDefaults = Pick<QueueInfo, 'defaults' | 'declaredDefaults'>;

function inPermille(values: QueueDefaults): RetryDefaults {
  const { multiplier, jitter } = values;
  return {
    ...values,
    multiplierPermille: multiplier && toPermille(multiplier),
    jitterPermille: jitter && toPermille(jitter),
  };
}

function retriesOf(defaults: QueueDefaults, cluster: QueueDefaults): FunctionRetries {
  return retriesOfFunction(inPermille(defaults), inPermille(cluster));
}

function asDefaults({ multiplierPermille, jitterPermille, ...same }: SomeRetryValues): QueueDefaults {
  return {
    ...same,
    multiplier: multiplierPermille && fromPermille(multiplierPermille),
    jitter: jitterPermille && fromPermille(jitterPermille),
  };
}

/** The least number of attempts whose backoffs span this time. */
function attemptsFor(ms: number, retry: SomeRetryValues): number {
  const backoff = backoffOf(retry);
  if (backoff === undefined) {
    throw new CliError(
      'PERMISSION',
      '--retry-for needs the backoff of the cluster, which you may not read',
      'add --backoff, --backoff-max and --backoff-multiplier',
    );
  }
  const attempts = attemptsSpanning(backoff, ms);
  if (attempts <= ATTEMPTS_MAX) return attempts;
  throw new CliError(
    'USAGE',
    `--retry-for ${showMs(ms)}: the maximum of ${ATTEMPTS_MAX} attempts spans only ${roughly(waitedBefore(backoff, ATTEMPTS_MAX))}`,
    'lengthen the backoff with --backoff-max, --backoff or --backoff-multiplier',
  );
}

function valueText(name: Name, value: number): string {
  return name.endsWith('Ms') ? showMs(value) : String(value);
}

/** The label and the text of a default; undefined if it is not set. */
function shown(defaults: QueueDefaults, name: Name): [label: string, text: string] | undefined {
  const value = defaults[name];
  if (name === 'maxAttempts' && defaults.atMostOnce) return ['at-most-once', 'yes'];
  if (name === 'maxAttempts' && defaults.retryForMs) return ['retry-for', showMs(defaults.retryForMs)];
  return value === undefined ? undefined : [LABELS[name], valueText(name, value)];
}

/** The defaults that are set, each as a label and a text. */
export function shownDefaults(defaults: QueueDefaults): [label: string, text: string][] {
  const values = NAMES.map((name) => shown(defaults, name)).filter((one) => one !== undefined);
  return defaults.onFailure === undefined ? values : [...values, ['on-failure', defaults.onFailure]];
}

/** For example "attempts 60, backoff-max 1h"; '' without defaults. */
export function defaultsText({ defaults, declaredDefaults }: WithDefaults): string {
  const values = shownDefaults(defaults).map((one) => one.join(' '));
  return [...(declaredDefaults ? ['declared by a definition'] : []), ...values].join(', ');
}

export function defaultsReport(queue: WithDefaults, cluster: QueueDefaults): string {
  const { defaults: own, declaredDefaults: declared } = queue;
  const retries = retriesOf(own, cluster);
  const values = { ...changed(cluster, own), ...asDefaults(retries.others) };
  const ofDefinitions = { ...values, ...asDefaults(retries.definitions) };
  const rows = NAMES.map((name) => {
    const set = shown(own, name);
    const setBy = String(declared && shown(declared, name)) === String(set) ? 'definition' : 'function';
    // Scripts read the row "attempts" after --retry-for. The sentences below the table have the duration.
    if (set !== undefined && set[0] !== 'retry-for') return [...set, setBy];
    const [value, other] = [values[name], ofDefinitions[name]];
    if (value === undefined && name === 'runTimeoutMs') return [LABELS[name], 'none'];
    return [
      LABELS[name],
      value === undefined ? '?' : valueText(name, value),
      set === undefined ? 'cluster' : setBy,
      ...(other === undefined || other === value ? [] : [valueText(name, other)]),
    ];
  });
  rows.push(own.onFailure === undefined ? ['on-failure', 'none'] : ['on-failure', own.onFailure, 'function']);
  const fourth = rows.some((row) => row.length > 3) ? [declared ? 'background' : 'definitions'] : [];
  const defaults = { ...inPermille(own), isDeclared: declared !== undefined };
  const sentences = retriesText(defaults, inPermille(cluster), roughly);
  return [
    table(['default', 'value', 'set by', ...fourth], rows),
    ...sentences,
    exceptionsText(defaults),
  ].join('\n');
}
