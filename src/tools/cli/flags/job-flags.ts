import type { JobOptions, JobRules, Priority, RetryPolicy } from '../../../sdk/client/index.js';
import type { Complete } from '../../../shared/common/fields.js';
import type { CliCommand } from '../command.js';
import { addRetryFlags, type RetryFlags, retryOfFlags } from './retry-flags.js';
import { duration, ifAnyGiven, jobCost, metadataEntry, oneOf } from './values.js';

/** Flags that describe a job, of a submission or of a schedule. */
export interface JobFlags extends RetryFlags {
  readonly atMostOnce?: boolean;
  readonly file?: string;
  readonly key?: string;
  readonly cost?: number;
  readonly priority?: Priority;
  readonly runTimeout?: number;
  readonly keep?: number;
  readonly contentType?: string;
  readonly meta?: Readonly<Record<string, string>>;
}

export function addJobFlags(command: CliCommand): CliCommand {
  command.allowEmpty('payload', 'content-type').option('-f, --file <FILE>', 'Read the payload from a file.');
  return addOptionFlags(command);
}

/** The flags of a job apart from the source of its payload. */
export function addOptionFlags(command: CliCommand): CliCommand {
  command
    .option(
      '-k, --key <KEY>',
      'Party for whom the job runs, e.g. a tenant. Keys share the workers fairly and can have limits.',
    )
    .option('--cost <N>', 'Estimated cost of the job, for a shared limit.', jobCost)
    .option('-p, --priority <PRIORITY>', 'Priority: high, normal or low.', oneOf('high', 'normal', 'low'));
  return addRetryFlags(command)
    .option(
      '--at-most-once',
      'Never start the job twice: it has one attempt, and fails if that is interrupted.',
    )
    .option('--run-timeout <DURATION>', 'Longest duration of an attempt.', duration)
    .option(
      '--keep <DURATION>',
      'How long the job and its result are kept after the job ends. It never shortens the retention of a failure.',
      duration,
    )
    .option('--content-type <TYPE>', 'Media type of the payload.')
    .option(
      '-m, --meta <KEY=VALUE>',
      'Metadata for the worker. Repeat the flag for several entries.',
      metadataEntry,
    );
}

/** Options that have no flag, and options whose flags the commands add themselves. */
type NoFlag = 'traceparent';
type OwnFlag = 'id' | 'uniqueKey' | 'runAt' | 'delayMs' | 'startDeadline' | keyof JobRules;

export function optionsOfJobFlags(flags: JobFlags): Complete<JobOptions, NoFlag | OwnFlag> {
  const retry: RetryPolicy = {
    ...retryOfFlags(flags),
    // In the update of a schedule, each of the two flags replaces the other.
    ...(flags.atMostOnce && { atMostOnce: true, maxAttempts: flags.attempts ?? 1 }),
    ...(!flags.atMostOnce && flags.attempts! > 1 && { atMostOnce: false }),
  };
  return {
    key: flags.key,
    cost: flags.cost,
    priority: flags.priority,
    retry: ifAnyGiven(retry),
    runTimeoutMs: flags.runTimeout,
    resultRetentionMs: flags.keep,
    contentType: flags.contentType,
    metadata: flags.meta,
  };
}
