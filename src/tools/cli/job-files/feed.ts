import { once } from 'node:events';
import type { Client, GearmeshError } from '../../../sdk/client/index.js';
import { jobJson } from '../../../shared/model/json-shapes.js';
import { CliError } from '../cli-error.js';
import { type CliContext, printNotice } from '../context.js';
import { type FilterFlags, filterOf } from '../flags/filter-flags.js';
import { counted } from '../output/plural.js';
import { openLine, withBlobs } from './export.js';
import { escaped } from './json-text.js';

export interface FeedFlags extends FilterFlags {
  readonly follow?: boolean;
  readonly after?: string;
  readonly skipMissed?: boolean;
  readonly content: boolean;
}

/** Prints the ended jobs in the order of their ends, each with its cursor. */
export async function printFeed(context: CliContext, client: Client, flags: FeedFlags): Promise<void> {
  const { stdout, signal } = context;
  const { function: fn, states, ...others } = filterOf(flags);
  if (Object.keys(others).length > 0)
    throw new CliError(
      'USAGE',
      '--follow and --after select jobs only by --function and --state',
      'filter the output with jq',
    );
  // An unset variable in a script must not repeat all ends.
  if (flags.after === '') throw new CliError('USAGE', '--after is empty', 'pass a cursor, "start" or "now"');
  const onMissed = (count: number): void =>
    printNotice(
      context,
      `warning: skipped ${counted(count, 'ended job')}, deleted or retried before this read`,
    );
  const ends = client.ends({
    ...(fn !== undefined && { function: fn }),
    ...(states !== undefined && { states }),
    after: flags.after,
    follow: flags.follow === true,
    view: flags.content ? 'full' : 'basic',
    onMissed: flags.skipMissed ? onMissed : undefined,
    signal,
  });
  try {
    for await (const { job, cursor } of ends) {
      const whole = flags.content ? await withBlobs(client, job, signal) : job;
      if (whole === null) {
        if (!flags.skipMissed)
          throw missedError(`job ${job.id} was deleted before its content was read`, cursor);
        onMissed(1);
        continue;
      }
      const line = flags.content ? openLine(whole) : JSON.stringify(jobJson(whole, false)).slice(0, -1);
      if (!stdout.write(`${escaped(line)},"cursor":"${cursor}"}\n`)) await once(stdout, 'drain', { signal });
    }
  } catch (error) {
    const { cursor } = (error as Partial<GearmeshError>).metadata ?? {};
    throw cursor === undefined
      ? error
      : missedError((error as Error).message.split('. To continue')[0]!, cursor);
  }
}

function missedError(message: string, cursor: string): CliError {
  return new CliError(
    'CONFLICT',
    message,
    `to go on without them, pass --after ${cursor} or --skip-missed. "gearmesh queues defaults --keep" keeps jobs longer`,
  );
}
