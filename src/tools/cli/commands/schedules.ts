import type { ScheduleInfo } from '../../../sdk/client/index.js';
import { showMs } from '../../../shared/base/time/durations.js';
import { printable } from '../../../shared/common/printable.js';
import { scheduleJson } from '../../../shared/model/json-shapes.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { fieldsText, print, printJson, printNotice, table } from '../context.js';
import { firstOf } from '../first-of.js';
import { givenOf } from '../flags/filter-flags.js';
import { wholeNumber } from '../flags/values.js';
import { applyCommand } from './schedule-apply.js';
import { scheduleChangeCommands } from './schedule-changes.js';

const LIST_NOTES = `The column "calendar" shows the expression or interval, and the time zone unless that is UTC. Three columns count the
submissions of a schedule: those that created a job ("fired"), joined a job with the same unique key ("coalesced"), or were rejected
("skipped"). "gearmesh schedules get" also counts the times that got no job because of an outage or an overlap. The
columns "set" and "name" appear if a schedule comes from "gearmesh schedules apply".`;

export function schedulesCommand(context: CliContext): CliCommand {
  const schedules = command(
    'schedules',
    'Create, show and change schedules. A schedule submits a job at the times of a cron expression or at a fixed interval.',
  )
    .example('gearmesh schedules list', 'List the schedules with their next times')
    .example('gearmesh schedules delete 01JZ0000000000000000000000', 'Delete a schedule');
  schedules.addCommand(listCommand(context));
  schedules.addCommand(getCommand(context));
  schedules.addCommand(applyCommand(context));
  for (const each of scheduleChangeCommands(context)) schedules.addCommand(each);
  schedules.addCommand(deleteCommand(context));
  return schedules;
}

interface ListFlags extends ClusterFlags {
  readonly allNamespaces?: boolean;
  readonly set?: string;
  readonly limit: number;
}

function listCommand(context: CliContext): CliCommand {
  const list = command('list', 'List schedules, the oldest first. Timestamps are in UTC.')
    .option('--all-namespaces', 'List the schedules of all namespaces.')
    .option('--set <NAME>', 'List only the schedules of this set.')
    .option('--limit <N>', 'Maximum number of schedules.', wholeNumber(1, 1_000_000), 1_000);
  return addClusterFlags(list)
    .note(LIST_NOTES)
    .example('gearmesh schedules list', 'List the schedules of a namespace')
    .example('gearmesh schedules list --all-namespaces --json', 'Print JSON: {"schedules":[…],"more":false}')
    .action((flags: ListFlags) =>
      withClient(context, flags, async (client) => {
        const { allNamespaces = false, set, limit } = flags;
        const query = {
          allNamespaces,
          ...givenOf({ set }),
          pageSize: Math.min(limit + 1, 1_000),
          signal: context.signal,
        };
        const found = await firstOf(client.schedules.list(query), limit + 1);
        const more = found.splice(limit).length > 0;
        if (flags.json) {
          printJson(context, { schedules: found.map((schedule) => scheduleJson(schedule, false)), more });
          return;
        }
        print(context, scheduleTable(found, allNamespaces));
        if (more) printNotice(context, `there are more schedules: show them with a --limit above ${limit}`);
      }),
    );
}

const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];

/**
 * Formats the calendar as in a crontab. Days of the week are shown as names, because their numbers have a different meaning in a
 * crontab: 0 is Sunday there and Monday here.
 */
function calendarText({ calendar, timing }: ScheduleInfo): string {
  if (timing?.everyMs !== undefined) return `@every ${showMs(timing.everyMs)}`;
  if (timing !== undefined)
    return printable(`${timing.cron}${timing.timeZone === 'UTC' ? '' : ` ${timing.timeZone}`}`);
  const { minute, hour, dayOfMonth, month, dayOfWeek } = calendar;
  const days = dayOfWeek.replace(/\d/g, (day) => DAYS[Number(day)] ?? day);
  return [minute, hour, dayOfMonth, month, days].join(' ');
}

function scheduleTable(schedules: readonly ScheduleInfo[], withNamespace: boolean): string {
  const hasSets = schedules.some(({ set }) => set !== '');
  const rows = schedules.map((schedule) => [
    schedule.id,
    ...(withNamespace ? [schedule.namespace] : []),
    ...(hasSets ? [schedule.set, schedule.name] : []),
    schedule.function,
    calendarText(schedule),
    schedule.nextAt?.toISOString() ?? (schedule.paused ? 'paused' : 'never'),
    schedule.lastAt?.toISOString() ?? '',
    schedule.fired,
    schedule.coalesced,
    schedule.skipped,
    schedule.skippedBy,
  ]);
  const head = ['function', 'calendar', 'next', 'last', 'fired', 'coalesced', 'skipped', 'last skip reason'];
  return table(
    ['id', ...(withNamespace ? ['namespace'] : []), ...(hasSets ? ['set', 'name'] : []), ...head],
    rows,
  );
}

function getCommand(context: CliContext): CliCommand {
  return addClusterFlags(
    command('get', 'Show one schedule with its payload.').argument('<id>', 'Id of the schedule.'),
  )
    .example('gearmesh schedules get 01JZ0000000000000000000000', 'Show all details of a schedule')
    .action((id: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const schedule = await client.schedules.get(id, { view: 'full', signal: context.signal });
        const shape = scheduleJson(schedule, true);
        if (flags.json) printJson(context, shape);
        else
          print(
            context,
            fieldsText({ ...shape, ...(schedule.timing && { calendar: calendarText(schedule) }) }),
          );
      }),
    );
}

function deleteCommand(context: CliContext): CliCommand {
  return addClusterFlags(
    command('delete', 'Delete a schedule. Jobs that it has already submitted are not affected.').argument(
      '<id>',
      'Id of the schedule.',
    ),
  )
    .example('gearmesh schedules delete 01JZ0000000000000000000000', 'Delete a schedule')
    .action((id: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const { revision } = await client.schedules.delete(id, { signal: context.signal });
        if (flags.json) printJson(context, { id, revision });
        else print(context, id);
      }),
    );
}
