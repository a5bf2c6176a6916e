import type { FailureGroup } from '../../../sdk/client/index.js';
import type { Flags } from '../../../shared/base/text/command-line.js';
import { OTHER_ERRORS } from '../../../shared/base/text/other-errors.js';
import { printable } from '../../../shared/common/printable.js';
import { failuresJson } from '../../../shared/model/json-shapes.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, fieldsText, indented, print, printJson, printNotice } from '../context.js';
import { givenOf } from '../flags/filter-flags.js';
import { wholeNumber } from '../flags/values.js';
import { type Formats, formatsOf } from '../output/formats.js';
import { errorLine } from '../output/job-text.js';
import { counted } from '../output/plural.js';

interface FailuresFlags extends ClusterFlags {
  readonly function?: string;
  readonly unacknowledged?: boolean;
  readonly limit: number;
}

const NOTES = `A group has the failed jobs of one function with the same error, except for numbers, ids and addresses. Different
HTTP statuses form separate groups. The groups with the most unacknowledged jobs come first (docs/using/failed-jobs.md).
The jobs of the first and the last failure may since have been retried, deleted or evicted.

With --json: {"groups":[{"function","error_signature","jobs","unacknowledged","first_at","last_at","error":{"code","message"},
"example_job_id"},…],"omitted"}.`;

export function failuresCommand(context: CliContext): CliCommand {
  const failures = command(
    'failures',
    'Show the failed jobs in groups by error, with the commands that retry, acknowledge or delete a group.',
  )
    .option('--function <NAME>', 'Show only the groups of this function.')
    .option('--unacknowledged', 'Show only groups with unacknowledged jobs.')
    .option('--limit <N>', 'Maximum number of groups, up to 1000.', wholeNumber(1, 1_000), 20);
  return addClusterFlags(failures)
    .note(NOTES)
    .example('gearmesh jobs failures', 'Show what has failed, and how to repair it')
    .action((flags: FailuresFlags) =>
      withClient(context, flags, async (client) => {
        const found = await client.failures({
          ...givenOf({ function: flags.function }),
          signal: context.signal,
        });
        // A mistyped name must not look like a function without failures.
        if (flags.function !== undefined && found.groups.length === 0)
          await client.queues.get(flags.function, { signal: context.signal });
        const wanted = found.groups.filter((group) => !flags.unacknowledged || group.unacknowledged > 0);
        const groups = wanted.slice(0, flags.limit);
        // The groups that the node has omitted come after any group that the flag has removed.
        const omitted =
          wanted.length - groups.length + (wanted.length === found.groups.length ? found.omitted : 0);
        if (flags.json) return printJson(context, failuresJson({ groups, omitted }));
        const formats = formatsOf(context, flags);
        const none = `no ${flags.unacknowledged ? 'unacknowledged ' : ''}failed jobs`;
        print(context, groups.map((group) => groupText(group, formats)).join('\n\n') || none);
        if (omitted > 0)
          printNotice(context, `${counted(omitted, 'further group')}: raise --limit, or add --function`);
      }),
    );
}

function groupText(group: FailureGroup, { time, command }: Formats): string {
  const { errorSignature: signature, unacknowledged, exampleJobId } = group;
  const latest = errorLine({ code: group.errorCode, message: group.errorMessage });
  const selection: Flags = { function: group.function, state: 'failed', signature };
  const change = (name: string): string => command({ name: `jobs ${name}`, flags: selection });
  const fields = fieldsText({
    jobs: `${group.jobs} (${unacknowledged} unacknowledged)`,
    first: time(group.firstAt),
    last: time(group.lastAt),
    'latest error': latest === signature ? '' : latest,
    example: exampleJobId === '' ? '' : command({ name: 'jobs get', args: [exampleJobId] }),
    list: exampleJobId === '' ? change('list') : '',
    retry: change('retry'),
    acknowledge: unacknowledged === 0 ? '' : change('acknowledge'),
    delete: signature === OTHER_ERRORS ? '' : change('delete'),
  });
  return `${printable(`${group.function}: ${signature}`)}\n${indented(fields)}`;
}
