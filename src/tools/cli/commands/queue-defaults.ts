import { Option } from 'commander';
import type { DefaultsChanges, GearmeshError, QueueDefaults } from '../../../sdk/client/index.js';
import { showMs } from '../../../shared/base/time/durations.js';
import {
  backoffOf,
  exceptionsText,
  type FunctionRetries,
  fromPermille,
  retriedForMs,
  retriesOfFunction,
  retriesText,
  type SomeRetryValues,
  toPermille,
  waitedMs,
} from '../../../shared/base/time/retries.js';
import { defaultsJson } from '../../../shared/model/json-shapes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { mayReadCluster } from '../cluster/cluster-status.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { addRetryFlags, type RetryFlags, retryOfFlags } from '../flags/retry-flags.js';
import { durationWithUnit, ifAnyGiven, orNone, positiveDuration } from '../flags/values.js';
import { changeQueue } from '../new-queue.js';
import { ATTEMPTS_MAX, roughDuration } from '../output/retry-text.js';
import { kindOf, newestJobs, ownRetriesText } from './queue-sample.js';

type Value = number | 'none';
type Name = keyof QueueDefaults;
type Changes = { -readonly [N in Name]?: DefaultsChanges[N] };

interface DefaultsFlags extends ClusterFlags, RetryFlags<Value> {
  readonly retryFor?: number;
  readonly runTimeout?: Value;
  readonly keep?: Value;
  readonly keepFailed?: Value;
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

const SAME_BACKOFF = 'Add --backoff and --backoff-max to give all the same.';

const NOTES = `A default applies wherever the submission of a job has set no value, also to jobs that already wait. The value "none"
removes a default. The background jobs of an SDK's definition then have their own retries, which the column "definitions" shows. For
other jobs, the setting of the cluster applies. Without a default for --attempts, the Gearman port sets the attempts of its jobs
(docs/using/failures.md).

With --json: {"function","defaults":{"max_attempts",…},"retried_for_ms","definitions":{"max_attempts","retried_for_ms"},"revision"}.
"retried_for_ms" is the sum of the backoffs; it is null if it depends on settings of the cluster that you may not read. "definitions"
describes the background jobs of a definition.`;

export function defaultsCommand(context: CliContext): CliCommand {
  const defaults = command(
    'defaults',
    'Show or change the retries, run timeout and retention of a function. Defaults without a flag keep their values.',
  )
    .argument('<function>', 'Function of the queue.')
    .addOption(
      new Option(
        '--retry-for <DURATION>',
        'Set as many attempts as the backoff needs to span this time, e.g. 2d.',
      )
        .argParser(positiveDuration)
        .conflicts('attempts'),
    );
  addRetryFlags(defaults, orNone)
    .option('--run-timeout <DURATION>', 'Longest duration of an attempt.', orNone(positiveDuration))
    .option(
      '--keep <DURATION>',
      'How long a job is kept after it has succeeded, expired or been cancelled.',
      orNone(durationWithUnit),
    )
    .option('--keep-failed <DURATION>', 'How long a failed job is kept.', orNone(durationWithUnit))
    .option('--reset', 'Remove all defaults that no other flag sets.');
  return addClusterFlags(defaults)
    .note(NOTES)
    .example(
      'gearmesh queues defaults mail --retry-for 2d --backoff-max 1h',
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
        const changes = changesOf(flags);
        if (flags.retryFor !== undefined) {
          const before = await client.queues.get(fn, { signal }).catch((error: GearmeshError) => {
            if (error.reason !== 'NOT_FOUND') throw error;
            return null;
          });
          const kind = kindOf(
            await newestJobs(client, fn, signal),
            retriesOf(before?.defaults ?? {}, cluster),
          );
          const after = changed(before?.defaults ?? {}, changes);
          changes.maxAttempts = attemptsSpanning(flags.retryFor, retriesOf(after, cluster)[kind]);
        }
        const change =
          ifAnyGiven(changes) &&
          (await changeQueue(context, flags, client, fn, () =>
            client.queues.setDefaults(fn, changes, { signal }),
          ));
        const own = (await client.queues.get(fn, { signal })).defaults;
        const { definitions, others } = retriesOf(own, cluster);
        const exception = ownRetriesText(await newestJobs(client, fn, signal), { definitions, others });
        if (exception !== '') printNotice(context, `warning: ${exception}`);
        else if (flags.retryFor !== undefined && retriedForMs(definitions) !== retriedForMs(others)) {
          const spans = retriesText({ definitions, others }, roughDuration).join(' ');
          printNotice(
            context,
            `warning: --retry-for cannot fit all jobs, because their backoffs differ. ${spans} ${SAME_BACKOFF}`,
          );
        }
        if (!flags.json) return print(context, defaultsReport(own, cluster));
        printJson(context, {
          function: fn,
          defaults: defaultsJson(own),
          retried_for_ms: retriedForMs(others) ?? null,
          definitions: { max_attempts: definitions.maxAttempts, retried_for_ms: retriedForMs(definitions) },
          revision: change?.revision ?? null,
        });
      }),
    );
}

function changesOf(flags: DefaultsFlags): Changes {
  const given: Record<Name, Value | undefined> = {
    ...retryOfFlags(flags),
    runTimeoutMs: flags.runTimeout,
    retentionMs: flags.keep,
    failedRetentionMs: flags.keepFailed,
  };
  return Object.fromEntries(
    NAMES.map((name) => {
      const value = given[name] ?? (flags.reset ? 'none' : undefined);
      return [name, value === 'none' ? null : value];
    }),
  );
}

function changed(before: QueueDefaults, changes: DefaultsChanges): QueueDefaults {
  return Object.fromEntries(
    NAMES.map((name) => [name, changes[name] === null ? undefined : (changes[name] ?? before[name])]),
  );
}

export function retriesOf(own: QueueDefaults, cluster: QueueDefaults): FunctionRetries {
  const [defaults, settings] = [own, cluster].map((values) => ({
    ...values,
    multiplierPermille: values.multiplier && toPermille(values.multiplier),
    jitterPermille: values.jitter && toPermille(values.jitter),
  }));
  return retriesOfFunction(defaults!, settings!);
}

function asDefaults({ multiplierPermille, jitterPermille, ...same }: SomeRetryValues): QueueDefaults {
  return {
    ...same,
    multiplier: multiplierPermille && fromPermille(multiplierPermille),
    jitter: jitterPermille && fromPermille(jitterPermille),
  };
}

/** The least number of attempts whose backoffs span this time. */
export function attemptsSpanning(ms: number, retry: SomeRetryValues): number {
  const backoff = backoffOf(retry);
  if (backoff === undefined) {
    throw new CliError(
      'PERMISSION',
      '--retry-for needs the backoff of the cluster, which you may not read',
      'add --backoff, --backoff-max and --backoff-multiplier',
    );
  }
  const waited = waitedMs(backoff, ATTEMPTS_MAX);
  const attempts = waited.findIndex((sum) => sum >= ms) + 1;
  if (attempts > 0) return attempts;
  throw new CliError(
    'USAGE',
    `--retry-for ${showMs(ms)}: the maximum of ${ATTEMPTS_MAX} attempts spans only ${roughDuration(waited.at(-1)!)}`,
    'lengthen the backoff with --backoff-max, --backoff or --backoff-multiplier',
  );
}

function valueText(name: Name, value: number): string {
  return name.endsWith('Ms') ? showMs(value) : String(value);
}

/** For example "attempts 60, backoff-max 1h"; '' without defaults. */
export function defaultsText(defaults: QueueDefaults): string {
  return NAMES.flatMap((name) => {
    const value = defaults[name];
    return value === undefined ? [] : `${LABELS[name]} ${valueText(name, value)}`;
  }).join(', ');
}

export function defaultsReport(own: QueueDefaults, cluster: QueueDefaults): string {
  const retries = retriesOf(own, cluster);
  const values = { ...changed(cluster, own), ...asDefaults(retries.others) };
  const ofDefinitions = { ...values, ...asDefaults(retries.definitions) };
  const rows = NAMES.map((name) => {
    const [value, other] = [values[name], ofDefinitions[name]];
    if (value === undefined && name === 'runTimeoutMs') return [LABELS[name], 'none'];
    return [
      LABELS[name],
      value === undefined ? '?' : valueText(name, value),
      own[name] === undefined ? 'cluster' : 'function',
      ...(other === undefined || other === value ? [] : [valueText(name, other)]),
    ];
  });
  const head = ['default', 'value', 'set by', ...(rows.some((row) => row.length > 3) ? ['definitions'] : [])];
  const sentences = retriesText(retries, roughDuration);
  return [table(head, rows), ...sentences, exceptionsText(own)].join('\n');
}
