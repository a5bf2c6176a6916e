import type { Client, GearmeshError, ScheduleTime } from '../../../sdk/client/index.js';
import type { GivenTime } from '../../../shared/base/time/date-time.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { addJobFlags, type JobFlags, optionsOfJobFlags } from '../flags/job-flags.js';
import { givenTime, momentOf } from '../flags/local-time.js';
import {
  addPolicyFlags,
  addTimeFlags,
  TIME_NOTE,
  type TimingFlags,
  timingChangesOf,
  timingOf,
} from '../flags/timing-flags.js';
import { ifAnyGiven, wholeNumber } from '../flags/values.js';
import { counted } from '../output/plural.js';
import { keptContentType, readWholePayload } from '../read-payload.js';

const EXAMPLE_ID = '01JZ0000000000000000000000';
const REQUEST_ID_HELP =
  'Id of the request. Repeating the command with this id has no further effect. Default: a new id.';

/** Returns the subcommands of `schedules` that try, create, change and run schedules. */
export function scheduleChangeCommands(context: CliContext): CliCommand[] {
  return [
    previewCommand(context),
    createCommand(context),
    updateCommand(context),
    pauseCommand(
      context,
      'pause',
      'Stop the submissions of a schedule, and end its backfills. Its jobs are not affected.',
    ),
    pauseCommand(context, 'resume', 'Continue a paused schedule. Times during the pause get no job.'),
    triggerCommand(context),
    backfillCommand(context),
  ];
}

function commandWithId(name: string, summary: string): CliCommand {
  return command(name, summary).argument('<id>', 'Id of the schedule.');
}

async function zoneOf({ signal }: CliContext, client: Client, id: string): Promise<string> {
  return (await client.schedules.get(id, { signal })).timing?.timeZone ?? 'UTC';
}

function requireTimes({ cron, every }: TimingFlags): void {
  if (cron !== undefined || every !== undefined) return;
  throw new CliError(
    'USAGE',
    'no times are given',
    "add --cron or --every, e.g. --cron '30 2 * * MON-FRI' or --every 5m",
  );
}

/** Throws the error. If its outcome is unknown, names the flag with which the command can be repeated safely. */
function throwWithId(error: GearmeshError): never {
  const { requestId, scheduleId } = error.metadata ?? {};
  if (error.outcome !== 'UNKNOWN' || error.reason === 'ID_TOO_OLD') throw error;
  const id = requestId ?? scheduleId;
  if (id === undefined) throw error;
  throw new CliError(
    'UNKNOWN',
    `${error.message}; the request may have been applied`,
    `repeat with ${requestId === undefined ? '--id' : '--request-id'} ${id}: this does not apply it twice`,
  );
}

interface PreviewFlags extends ClusterFlags, TimingFlags {
  readonly after?: GivenTime;
  readonly count: number;
}

function previewCommand(context: CliContext): CliCommand {
  const preview = addTimeFlags(
    command('preview', 'Show the next times of an expression or of a schedule, without jitter.'),
  )
    .argument('[id]', 'Id of a schedule, instead of --cron or --every.')
    .option('--after <TIME>', 'Show only later times. Default: now.', givenTime)
    .option('--count <N>', 'Number of times.', wholeNumber(1, 1_000), 10);
  return addClusterFlags(preview)
    .note(TIME_NOTE)
    .example(
      "gearmesh schedules preview --cron '0 9 LW * *' --zone Europe/Berlin --count 5",
      'Try 09:00 on the last weekday of each month',
    )
    .action((id: string | undefined, flags: PreviewFlags) => {
      const timing = timingOf(flags);
      if (id === undefined) requireTimes(flags);
      else if (ifAnyGiven(timing))
        throw new CliError('USAGE', 'an id cannot be combined with flags that set times: omit one of them');
      return withClient(context, flags, async (client) => {
        const zone = id === undefined ? (flags.zone ?? 'UTC') : await zoneOf(context, client, id);
        const after = flags.after && momentOf(flags.after, zone, 'end');
        const times = await client.schedules.preview(id ?? timing, {
          after,
          count: flags.count,
          signal: context.signal,
        });
        if (flags.json)
          printJson(context, {
            times: times.map((time) => ({ nominal_at: time.nominalAt, local_time: time.localTime })),
          });
        else
          print(
            context,
            times.length === 0 ? 'no further times' : table(['day', 'local time', 'UTC'], times.map(timeRow)),
          );
      });
    });
}

function timeRow({ nominalAt, localTime }: ScheduleTime): string[] {
  const weekday = new Date(localTime.slice(0, 10)).toUTCString().slice(0, 3);
  return [weekday, localTime, nominalAt.toISOString().replace('.000', '')];
}

interface UpdateFlags extends ClusterFlags, TimingFlags, JobFlags {}

interface CreateFlags extends UpdateFlags {
  readonly unique?: string;
  readonly id?: string;
  readonly paused?: boolean;
}

export function createCommand(context: CliContext): CliCommand {
  const create = command('create', 'Create a schedule and print its id.')
    .argument('<function>', 'Function to call.')
    .argument('[payload]', 'Input of each job; "-" reads standard input. Default: empty.');
  addJobFlags(addPolicyFlags(addTimeFlags(create)))
    .option(
      '-u, --unique <KEY>',
      'Unique key of the schedule and its jobs. Repeating the command returns the existing schedule.',
    )
    .option('--id <ULID>', 'Id for the schedule. Default: a new id.')
    .option('--paused', 'Create the schedule in the paused state.');
  return addClusterFlags(create)
    .note(TIME_NOTE)
    .example(
      "gearmesh schedules create report --cron '30 2 * * MON-FRI' --zone Europe/Berlin",
      'Run a report on weekdays at 02:30 in Berlin',
    )
    .action(async (fn: string, argument: string | undefined, flags: CreateFlags) => {
      requireTimes(flags);
      const timing = timingOf(flags);
      const payload = await readWholePayload(context, argument, flags.file);
      const options = {
        ...optionsOfJobFlags(flags),
        id: flags.id,
        uniqueKey: flags.unique,
        paused: flags.paused,
        signal: context.signal,
      };
      await withClient(context, flags, async (client) => {
        const {
          scheduleId: id,
          disposition,
          revision,
        } = await client.schedules.create(timing, fn, payload, options).catch(throwWithId);
        if (flags.json) return printJson(context, { id, disposition, revision });
        print(context, id);
        if (disposition !== 'created') printNotice(context, 'the schedule already exists');
      });
    });
}

function updateCommand(context: CliContext): CliCommand {
  const update = commandWithId(
    'update',
    'Change a schedule. Properties without a flag keep their values.',
  ).argument('[payload]', 'New input of each job; "-" reads standard input.');
  update.allowEmpty('key');
  return addClusterFlags(addJobFlags(addPolicyFlags(addTimeFlags(update))))
    .note(
      `--meta replaces all metadata. --key '' removes the key. Jobs that exist are not affected.\n\n${TIME_NOTE}`,
    )
    .example(
      `gearmesh schedules update ${EXAMPLE_ID} --cron '0 3 * * MON-FRI'`,
      'Change the time, and keep the time zone and the payload',
    )
    .action(async (id: string, argument: string | undefined, flags: UpdateFlags) => {
      const payload = await readWholePayload(context, argument, flags.file);
      await withClient(context, flags, async (client) => {
        const { signal } = context;
        const before = await client.schedules.get(id, { signal });
        const timing = ifAnyGiven(timingChangesOf(flags, before.timing?.timeZone ?? 'UTC'));
        const keptType = payload === undefined ? undefined : keptContentType(before);
        const job = ifAnyGiven({ ...optionsOfJobFlags(flags), contentType: flags.contentType ?? keptType });
        const changes = ifAnyGiven({ timing, payload, job });
        if (changes === undefined)
          throw new CliError('USAGE', 'no change is given', 'add a payload or a flag such as --cron');
        const { revision } = await client.schedules.update(id, changes, { signal });
        if (flags.json) printJson(context, { id, revision });
        else print(context, `${id}: updated`);
      });
    });
}

function pauseCommand(context: CliContext, name: 'pause' | 'resume', summary: string): CliCommand {
  return addClusterFlags(commandWithId(name, summary))
    .example(
      `gearmesh schedules ${name} ${EXAMPLE_ID}`,
      `${name === 'pause' ? 'Pause' : 'Resume'} a schedule`,
    )
    .action((id: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const { revision } = await client.schedules[name](id, { signal: context.signal });
        if (flags.json) printJson(context, { id, paused: name === 'pause', revision });
        else print(context, `${id}: ${name}d`);
      }),
    );
}

interface RunFlags extends ClusterFlags {
  readonly requestId?: string;
}

function triggerCommand(context: CliContext): CliCommand {
  const trigger = commandWithId(
    'trigger',
    'Submit one job of a schedule now, even if it is paused. Print the id of the job.',
  );
  return addClusterFlags(trigger.option('--request-id <ULID>', REQUEST_ID_HELP))
    .example(`gearmesh schedules trigger ${EXAMPLE_ID}`, 'Run the job of a schedule now')
    .action((id: string, flags: RunFlags) =>
      withClient(context, flags, async (client) => {
        const options = { requestId: flags.requestId, signal: context.signal };
        const { jobId, disposition, revision } = await client.schedules
          .trigger(id, options)
          .catch(throwWithId);
        if (flags.json) return printJson(context, { id, job_id: jobId, disposition, revision });
        print(context, jobId);
        if (disposition === 'coalesced')
          printNotice(context, 'no new job was created: this unfinished job has the same unique key');
      }),
    );
}

interface BackfillFlags extends RunFlags {
  readonly from?: GivenTime;
  readonly to?: GivenTime;
}

function backfillCommand(context: CliContext): CliCommand {
  const backfill = commandWithId(
    'backfill',
    'Submit one job for each time of a past period, even if that time already had a job.',
  )
    .option('--from <TIME>', 'Start of the period. Required.', givenTime)
    .option('--to <TIME>', 'End of the period. Default: now.', givenTime)
    .option('--request-id <ULID>', REQUEST_ID_HELP);
  return addClusterFlags(backfill)
    .note(
      `The jobs are created in the background, oldest first. "gearmesh schedules pause" ends a backfill.\n\n${TIME_NOTE}`,
    )
    .example(
      `gearmesh schedules backfill ${EXAMPLE_ID} --from 2025-05-01 --to 2025-05-31`,
      'Run the jobs of May 2025',
    )
    .action((id: string, flags: BackfillFlags) =>
      withClient(context, flags, async (client) => {
        if (flags.from === undefined)
          throw new CliError('USAGE', '--from is required, e.g. --from 2025-05-01');
        const zone = await zoneOf(context, client, id);
        const period = {
          from: momentOf(flags.from, zone, 'start'),
          to: flags.to && momentOf(flags.to, zone, 'end'),
        };
        const options = { requestId: flags.requestId, signal: context.signal };
        const { count, revision } = await client.schedules.backfill(id, period, options).catch(throwWithId);
        if (flags.json) printJson(context, { id, count, revision });
        else print(context, `${id}: backfill of ${counted(count, 'job')} accepted`);
      }),
    );
}
