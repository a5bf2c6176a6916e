import { Option } from 'commander';
import { showMs } from '../../base/time/durations.js';
import type { DefaultsChanges, GearmeshError, QueueDefaults } from '../../client/index.js';
import { defaultsJson } from '../../model/json-shapes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { mayReadCluster } from '../cluster/cluster-status.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, table } from '../context.js';
import { addRetryFlags, type RetryFlags, retryOfFlags } from '../flags/retry-flags.js';
import { durationWithUnit, ifAnyGiven, orNone, positiveDuration } from '../flags/values.js';
import { changeQueue } from '../new-queue.js';
import {
  ATTEMPTS_MAX,
  attemptsFor,
  type Backoff,
  retriedForMs,
  roughDuration,
} from '../output/retry-text.js';

type Value = number | 'none';
type Name = keyof QueueDefaults;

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

const NOTES = `A default applies wherever the submission of a job has set no value, also to jobs that already wait. The value "none"
removes a default; the setting of the cluster then applies (docs/using/failures.md).

With --json: {"function","defaults":{"max_attempts",…},"retried_for_ms","revision"}. "retried_for_ms" is the sum of the backoffs; it
is null if it depends on settings of the cluster that you may not read.`;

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
          const after = changed(before?.defaults ?? {}, changes);
          changes.maxAttempts = attemptsToSpan(flags.retryFor, inForce(after, cluster));
        }
        const change =
          ifAnyGiven(changes) &&
          (await changeQueue(context, flags, client, fn, () =>
            client.queues.setDefaults(fn, changes, { signal }),
          ));
        const own = (await client.queues.get(fn, { signal })).defaults;
        if (!flags.json) return print(context, report(fn, own, cluster));
        printJson(context, {
          function: fn,
          defaults: defaultsJson(own),
          retried_for_ms: spanMs(inForce(own, cluster)) ?? null,
          revision: change?.revision ?? null,
        });
      }),
    );
}

function changesOf(flags: DefaultsFlags): { -readonly [N in Name]?: DefaultsChanges[N] } {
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

/** The values of a job whose submission has set none. The cluster's longest backoff does not shorten the function's first one. */
function inForce(own: QueueDefaults, cluster: QueueDefaults): QueueDefaults {
  const maxBackoffMs = cluster.maxBackoffMs && Math.max(cluster.maxBackoffMs, own.initialBackoffMs ?? 0);
  return changed({ ...cluster, maxBackoffMs }, own);
}

function backoffOf({ initialBackoffMs, maxBackoffMs, multiplier }: QueueDefaults): Backoff | undefined {
  if (initialBackoffMs === undefined || maxBackoffMs === undefined || multiplier === undefined)
    return undefined;
  return { initialBackoffMs, maxBackoffMs, multiplier };
}

function spanMs(values: QueueDefaults): number | undefined {
  const backoff = backoffOf(values);
  return backoff && values.maxAttempts && retriedForMs(backoff, values.maxAttempts);
}

function attemptsToSpan(ms: number, values: QueueDefaults): number {
  const backoff = backoffOf(values);
  if (backoff === undefined) {
    throw new CliError(
      'PERMISSION',
      '--retry-for needs the backoff of the cluster, which you may not read',
      'add --backoff, --backoff-max and --backoff-multiplier',
    );
  }
  const attempts = attemptsFor(backoff, ms);
  if (attempts !== undefined) return attempts;
  throw new CliError(
    'USAGE',
    `--retry-for ${showMs(ms)}: the maximum of ${ATTEMPTS_MAX} attempts spans only ${roughDuration(retriedForMs(backoff, ATTEMPTS_MAX))}`,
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

function report(fn: string, own: QueueDefaults, cluster: QueueDefaults): string {
  const values = inForce(own, cluster);
  const rows = NAMES.map((name) => {
    const value = values[name];
    if (value === undefined)
      return [LABELS[name], ...(name === 'runTimeoutMs' ? ['none'] : ['?', 'cluster'])];
    return [LABELS[name], valueText(name, value), own[name] === undefined ? 'cluster' : 'function'];
  });
  const lines = table(['default', 'value', 'set by'], rows);
  const ms = spanMs(values);
  if (ms === undefined) return lines;
  const retried = values.maxAttempts === 1 ? 'not retried' : `retried for about ${roughDuration(ms)}`;
  return `${lines}\nJobs of ${fn} are ${retried}, unless they set their own policy.`;
}
