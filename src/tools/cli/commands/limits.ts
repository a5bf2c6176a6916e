import { Option } from 'commander';
import type { Client } from '../../../sdk/client/index.js';
import { showMs } from '../../../shared/base/time/durations.js';
import { sharedLimitJson } from '../../../shared/model/json-shapes.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';
import { countLimit, duration, jobCost } from '../flags/values.js';
import { addCreateFlag, type CreateFlags, requireQueueOrCreate } from '../known-queue.js';
import { timeText } from '../output/terminal.js';

interface SetFlags extends CreateFlags {
  readonly running?: number;
  readonly starts?: number;
  readonly cost?: number;
  readonly per?: number;
  readonly defaultCost?: number;
  readonly pause?: number;
  readonly resume?: boolean;
}

export function limitsCommand(context: CliContext): CliCommand {
  const list = addClusterFlags(command('list', 'List the shared limits, and how much of each is used.'))
    .example('gearmesh limits list', 'List the limits of the namespace')
    .action((flags: ClusterFlags) => withClient(context, flags, (client) => show(context, flags, client)));
  return command('limits', 'Manage the limits that several functions share.')
    .example('gearmesh limits list', 'List the shared limits')
    .addCommand(setCommand(context))
    .addCommand(list)
    .addCommand(deleteCommand(context));
}

export function setCommand(context: CliContext): CliCommand {
  const set = command(
    'set',
    'Create or change a shared limit. Values without a flag stay, and "none" removes one.',
  )
    .argument('<name>', 'Name of the limit.')
    .argument('[function...]', 'All functions of the limit. Required for a new limit.')
    .option('--running <N>', 'Maximum number of running jobs.', countLimit)
    .option('--starts <N>', 'Maximum number of starts in a window.', countLimit)
    .option('--cost <N>', 'Maximum sum of the costs of the starts in a window.', countLimit)
    .option('--per <DURATION>', 'Length of the window, 10ms to 1d.', duration)
    .option('--default-cost <N>', 'Cost of a job that was submitted without one. Initially 1.', jobCost)
    .option('--pause <DURATION>', 'Start no job for this time.', duration)
    .addOption(new Option('--resume', 'End a pause.').conflicts('pause'));
  return addClusterFlags(addCreateFlag(set))
    .example(
      'gearmesh limits set llm summarise translate --cost 190000 --per 1m --create',
      'Give two functions one budget',
    )
    .action((name: string, functions: string[], flags: SetFlags) =>
      withClient(context, flags, async (client) => {
        const { running, starts, cost, per: perMs, defaultCost, pause, resume } = flags;
        const changes = { running, starts, cost, perMs, defaultCost, pauseMs: resume ? 0 : pause };
        for (const fn of functions) await requireQueueOrCreate(context, flags, client, fn);
        await client.limits.set(name, functions.length > 0 ? { ...changes, functions } : changes, {
          signal: context.signal,
        });
        await show(context, flags, client, name);
      }),
    );
}

function deleteCommand(context: CliContext): CliCommand {
  const remove = command('delete', 'Delete a shared limit. The jobs that it holds can start.');
  return addClusterFlags(remove.argument('<name>', 'Name of the limit.'))
    .example('gearmesh limits delete llm', 'Delete the limit llm')
    .action((name: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const { revision } = await client.limits.delete(name, { signal: context.signal });
        if (flags.json) printJson(context, { name, revision });
        else print(context, `${name}: deleted`);
      }),
    );
}

async function show(context: CliContext, flags: ClusterFlags, client: Client, only?: string): Promise<void> {
  const limits = (await client.limits.list({ signal: context.signal })).filter(
    ({ name }) => name === (only ?? name),
  );
  if (flags.json)
    return printJson(context, {
      limits: limits.map((one) => ({ ...sharedLimitJson(one), functions: one.functions })),
    });
  if (limits.length === 0) return printNotice(context, 'no shared limits');
  const rows = limits.map((limit) => [
    limit.name,
    limit.functions.join(', '),
    ...(['running', 'starts', 'cost'] as const).map((kind) =>
      limit[kind] ? `${limit.used[kind]} of ${limit[kind]}` : '',
    ),
    limit.perMs === 0 ? '' : showMs(limit.perMs),
    timeText(context, limit.pausedUntil),
  ]);
  print(context, table(['limit', 'functions', 'running', 'starts', 'cost', 'per', 'paused until'], rows));
}
