import type { AppliedSchedules, GearmeshError } from '../../../sdk/client/index.js';
import { FILE_MIB_MAX, pathOfField } from '../../../server/schedule-file/declaration.js';
import { printable } from '../../../shared/common/printable.js';
import { appliedJson } from '../../../shared/model/json-shapes.js';
import { CliError, mistakes } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson } from '../context.js';
import { readTextOrInput } from '../read-payload.js';

const KINDS = ['created', 'changed', 'removed', 'unchanged'] as const;

const NOTES = `The file has the keys "set", with the name of the set, and "schedules", with a list. Each schedule has a "name", a
"function", optionally a "payload", and flags of "schedules create" as further keys (docs/using/schedules-as-code.md):

  set: shop
  schedules:
    - name: nightly-report
      function: report
      cron: '30 2 * * *'
      zone: Europe/Berlin

Either all changes are applied or none. Repeating the command is safe. Schedules outside the set are not affected.`;

interface ApplyFlags extends ClusterFlags {
  readonly dryRun?: boolean;
  readonly allowEmpty?: boolean;
}

export function applyCommand(context: CliContext): CliCommand {
  const apply = command(
    'apply',
    'Create, change and delete the schedules of a set, so that they match a file.',
  )
    .argument('<file>', 'File in YAML or JSON; "-" reads standard input.')
    .option('--dry-run', 'Show the changes without applying them.')
    .option('--allow-empty', 'Accept "schedules: []", which deletes all schedules of the set.');
  return addClusterFlags(apply)
    .note(NOTES)
    .example('gearmesh schedules apply schedules.yaml --dry-run', 'Show what the file would change')
    .action(async (path: string, flags: ApplyFlags) => {
      const { dryRun = false, allowEmpty = false } = flags;
      const { ScheduleFile } = await import('../../../server/schedule-file/yaml-file.js');
      const file = new ScheduleFile(
        path === '-' ? 'stdin' : path,
        await readTextOrInput(context, 'file', path, FILE_MIB_MAX),
      );
      if (file.declaration === null) throw mistakes('USAGE', file.problems);
      const { set, schedules } = file.declaration;
      if (schedules.length === 0 && !allowEmpty) {
        const hint = 'to delete all schedules of the set, add --allow-empty';
        throw new CliError('USAGE', file.describe(['schedules'], 'is empty'), hint);
      }
      await withClient(context, flags, async (client) => {
        const applied = await client.schedules
          .apply(set, schedules, { dryRun, allowEmpty, signal: context.signal })
          .catch((error: GearmeshError) => {
            const { reason, violations = [] } = error;
            if (!violations.some(({ field }) => /^(set$|schedules)/.test(field))) throw error;
            const problems = violations.map((one) => file.describe(pathOfField(one.field), one.description));
            throw mistakes(reason === 'PAYLOAD_TOO_LARGE' ? 'LIMIT' : 'USAGE', problems);
          });
        if (flags.json) printJson(context, appliedJson(set, dryRun, applied));
        else print(context, reportText(set, dryRun, applied));
      });
    });
}

function reportText(set: string, dryRun: boolean, applied: AppliedSchedules): string {
  const lines = KINDS.flatMap((kind) => applied[kind].map((name) => `${kind.padEnd(9)}  ${name}`));
  const counts = KINDS.map((kind) => `${applied[kind].length} ${kind}`).join(', ');
  return [...lines, `${set}: ${counts}${dryRun ? ' (dry run: nothing was applied)' : ''}`]
    .map(printable)
    .join('\n');
}
