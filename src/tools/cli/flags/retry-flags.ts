import type { RetryPolicy } from '../../../sdk/client/index.js';
import type { CliCommand } from '../command.js';
import { ATTEMPTS_MAX } from '../output/retry-text.js';
import { decimal, positiveDuration, wholeNumber } from './values.js';

/** Flags of a retry policy: of a submission, of a schedule, or of the defaults of a function. */
export interface RetryFlags<Value = number> {
  readonly attempts?: Value;
  readonly backoff?: Value;
  readonly backoffMax?: Value;
  readonly backoffMultiplier?: Value;
  readonly backoffJitter?: Value;
}

type Parser<Value> = (text: string) => Value;

/** `extend` can make each flag accept further values. */
export function addRetryFlags(
  command: CliCommand,
  extend: (parse: Parser<number>) => Parser<unknown> = (parse) => parse,
): CliCommand {
  return command
    .option(
      '--attempts <N>',
      'Maximum number of attempts, including the first one.',
      extend(wholeNumber(1, ATTEMPTS_MAX)),
    )
    .option('--backoff <DURATION>', 'Delay before the second attempt, e.g. 10s.', extend(positiveDuration))
    .option('--backoff-max <DURATION>', 'Longest delay between two attempts.', extend(positiveDuration))
    .option(
      '--backoff-multiplier <N>',
      'Factor by which the delay grows with each attempt, 1 to 1000.',
      extend(decimal(1, 1_000)),
    )
    .option(
      '--backoff-jitter <SHARE>',
      'Random variation of the delay, 0 to 1: 0.2 means up to 20 % more or less.',
      extend(decimal(0, 1)),
    );
}

export function retryOfFlags<Value>(
  flags: RetryFlags<Value>,
): Record<Exclude<keyof RetryPolicy, 'atMostOnce'>, Value | undefined> {
  return {
    maxAttempts: flags.attempts,
    initialBackoffMs: flags.backoff,
    maxBackoffMs: flags.backoffMax,
    multiplier: flags.backoffMultiplier,
    jitter: flags.backoffJitter,
  };
}
