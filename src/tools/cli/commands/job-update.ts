import { Option } from 'commander';
import type { Priority } from '../../../sdk/client/index.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson } from '../context.js';
import { dateTime } from '../flags/local-time.js';
import { duration, ifAnyGiven, oneOf } from '../flags/values.js';
import { keptContentType, readWholePayload } from '../read-payload.js';

interface UpdateFlags extends ClusterFlags {
  readonly now?: boolean;
  readonly at?: Date;
  readonly delay?: number;
  readonly priority?: Priority;
  readonly file?: string;
  readonly contentType?: string;
  readonly ifRevision?: string;
}

const NOTES = `A new time also replaces a backoff or a snooze. A queued job with a new priority goes to the end of that priority. A new
payload deletes the checkpoint, and can have up to limits.payload-bytes-max. Exit code 7: the job is running or has ended, or has
another revision. With --json: {"job_id","revision"}.`;

export function updateCommand(context: CliContext): CliCommand {
  const update = command('update', 'Change the time, priority or payload of a scheduled or queued job.')
    .argument('<id>', 'Id of the job.')
    .argument('[payload]', 'New input of the job; "-" reads standard input.')
    .addOption(new Option('--now', 'Queue the job now.').conflicts(['at', 'delay']))
    .addOption(
      new Option('--at <DATE-TIME>', 'Start the job at this time or later, e.g. 2030-01-31T12:00:00Z.')
        .argParser(dateTime)
        .conflicts('delay'),
    )
    .option('--delay <DURATION>', 'Start the job after this delay from now, e.g. 30s.', duration)
    .option('-p, --priority <PRIORITY>', 'Priority: high, normal or low.', oneOf('high', 'normal', 'low'))
    .option('-f, --file <FILE>', 'Read the new payload from a file.')
    .option('--content-type <TYPE>', 'Media type of the new payload. Default: that of the old one.')
    .option('--if-revision <REVISION>', 'Change the job only if it still has this revision of "jobs get".');
  return addClusterFlags(update)
    .note(NOTES)
    .example(
      'gearmesh jobs update 01JZ0000000000000000000000 --now',
      'Run a job now, even during its backoff',
    )
    .example(
      "gearmesh jobs update 01JZ0000000000000000000000 'corrected' --priority high",
      'Replace the payload, and raise the priority',
    )
    .action(async (id: string, argument: string | undefined, flags: UpdateFlags) => {
      const payload = await readWholePayload(context, argument, flags.file);
      if (payload === undefined && flags.contentType !== undefined)
        throw new CliError('USAGE', '--content-type requires a new payload');
      const changes = ifAnyGiven({
        payload,
        priority: flags.priority,
        runAt: flags.at,
        delayMs: flags.now ? 0 : flags.delay,
      });
      if (changes === undefined)
        throw new CliError(
          'USAGE',
          'no change is given',
          'add a payload, --now, --at, --delay or --priority',
        );
      await withClient(context, flags, async (client) => {
        const { signal } = context;
        const { ifRevision } = flags;
        let { contentType } = flags;
        if (payload !== undefined) contentType ??= keptContentType(await client.get(id, { signal }));
        const { revision } = await client.update(id, { ...changes, contentType, ifRevision }, { signal });
        if (flags.json) printJson(context, { job_id: id, revision });
        else print(context, id);
      });
    });
}
