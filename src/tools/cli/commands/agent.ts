import { resolve } from 'node:path';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { printable } from '../../../shared/common/printable.js';
import type { LauncherFlags } from '../../agent/launcher/arguments.js';
import type { FunctionDefinition } from '../../agent/launcher/definitions.js';
import { controlSocketIn, DEFAULT_FILE, defaultRuntimeDirectory } from '../../agent/launcher/places.js';
import type { ProgramDefinition } from '../../agent/launcher/programs.js';
import { askAgent, type ControlAnswer, type ControlRequest } from '../../agent/process/control-socket.js';
import type { AgentStatus } from '../../agent/process/status.js';
import { CliError } from '../cli-error.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';

const STATUS_MS_MAX = 10_000;
const CONFIG = ['--config <FILE>', `File of the agent. Default: ${DEFAULT_FILE}.`] as const;
const RUNTIME_DIR = [
  '--runtime-dir <DIR>',
  'Folder for the control socket and the temporary files of commands. Default: GEARMESH_AGENT_DIR, or for root /run/gearmesh-agent.',
] as const;

const PROGRAM_COMMANDS = [
  ['start', 'started', 'Start programs, and wait until their copies are ready.'],
  [
    'stop',
    'stopped',
    'Stop programs until "start" or a restart of the agent, and wait until their copies have ended.',
  ],
  ['restart', 'restarted', 'Stop programs, then start them. Unlike in a reload, no copy runs in between.'],
] as const;

const NOTES = `The file names the functions and programs of this host, each with its user. docs/using/agent.md describes it. The
agent needs Linux, and root to run commands as other users.
SIGHUP reloads the file. On Ctrl-C or SIGTERM the agent accepts no new jobs and lets the running ones finish, by default for up to
30 s. A second signal ends them, and they return to their queues.`;

export function agentCommand(context: CliContext): CliCommand {
  const agent = command('agent', 'Run the commands and worker programs of this host, each as its own user.')
    .option(...CONFIG)
    .option(...RUNTIME_DIR)
    .option(
      '--delegated-cgroup',
      'Give each command a cgroup below that of the agent, which must be delegated to it.',
    )
    .allowExcessArguments()
    .note(NOTES)
    .example('gearmesh agent --config agent.yaml', 'Run the functions of a file');
  // Commander assigns a flag that both levels declare to the upper one.
  const flags = (): LauncherFlags => agent.opts();
  agent.action(async () => {
    if (agent.args.length > 0) agent.error(`error: unknown command '${agent.args[0]}'`);
    // The entry point normally starts the launcher itself, without loading the other commands.
    const { runLauncher } = await import('../../agent/launcher/main.js');
    context.exitCode = await runLauncher(context.entry, flags());
  });
  agent.addCommand(
    command('check', 'Check the file of the agent, and whether each user can start its program.')
      .option(...CONFIG)
      .example('gearmesh agent check --config agent.yaml', 'Check a file without running a job')
      .action(() => check(context, resolve(flags().config ?? DEFAULT_FILE))),
  );
  agent.addCommand(
    command('status', 'Show the session, the functions and the programs of the running agent.')
      .option(...RUNTIME_DIR)
      .option('--json', 'Print JSON.')
      .example('gearmesh agent status', 'Show what is ready, paused or crashing')
      .action(async ({ json }: { json?: boolean }) => {
        const { status } = await ask(context, flags(), { command: 'status' });
        if (json) printJson(context, status);
        else printStatus(context, status);
      }),
  );
  agent.addCommand(
    command(
      'reload',
      'Read the file again and replace all copies of programs. After an error, the old ones stay.',
    )
      .argument(
        '[function]',
        'Only replace the copies of this function or program, without reading the file. Ends the pause of a function.',
      )
      .option(...RUNTIME_DIR)
      .example('gearmesh agent reload', 'Apply a changed file or a new release of the programs')
      .action((name: string | undefined) => reload(context, flags(), { command: 'reload', name })),
  );
  agent.addCommand(
    command('update', 'Read the file again and apply its changes. Unchanged programs keep running.')
      .option(...RUNTIME_DIR)
      .example('gearmesh agent update', 'Apply a changed file')
      .action(() => reload(context, flags(), { command: 'update' })),
  );
  for (const [verb, done, description] of PROGRAM_COMMANDS) {
    agent.addCommand(
      command(verb, description)
        .argument('<program...>', 'Names of programs in the file of the agent.')
        .option(...RUNTIME_DIR)
        .example(
          `gearmesh agent ${verb} mailer`,
          `${verb[0]!.toUpperCase()}${verb.slice(1)} all copies of one program`,
        )
        .action(async (programs: string[]) => {
          const { problems, status } = await ask(context, flags(), { command: verb, programs });
          if (status.programs === undefined)
            throw new CliError('FAILED', 'the running agent is older than this command', 'restart the agent');
          for (const problem of problems) printNotice(context, `gearmesh: ${problem}`);
          if (problems.length > 0) throw new CliError('FAILED', `the ${verb} failed`);
          print(context, done);
        }),
    );
  }
  agent.addCommand(
    command('schema', 'Print a JSON Schema of the file of the agent, for editors.')
      .example('gearmesh agent schema', 'Print the schema')
      .action(async () => {
        const { jsonSchema } = await import('../../agent/launcher/file-format.js');
        print(context, JSON.stringify(jsonSchema(), null, 2));
      }),
  );
  return agent;
}

async function reload(context: CliContext, flags: LauncherFlags, request: ControlRequest): Promise<void> {
  const { problems, effects, status } = await ask(context, flags, request);
  const isUpdate = request.command === 'update';
  if (isUpdate && effects === undefined)
    throw new CliError('FAILED', 'the running agent is older than this command', 'restart the agent');
  for (const effect of effects ?? []) print(context, printable(effect));
  for (const problem of problems) printNotice(context, `gearmesh: ${problem}`);
  if (problems.length > 0)
    throw new CliError(
      'FAILED',
      `the ${request.command} failed${effects?.length ? ' in part: the listed changes are in effect' : ''}`,
    );
  const refused = 'name' in request && request.name !== undefined ? [] : (status.refused ?? []);
  if (refused.length > 0)
    throw new CliError(
      'FAILED',
      `the agent does not run ${refused.map(({ name }) => name).join(', ')}; the other changes are in effect`,
      'correct the refused entries, or remove them',
    );
  print(context, isUpdate ? 'updated' : 'reloaded');
}

async function check(context: CliContext, file: string): Promise<void> {
  const { controllersOf } = await import('../../agent/launcher/cgroups.js');
  const { loadConfiguration } = await import('../../agent/launcher/configuration.js');
  const { configuration, problems } = await loadConfiguration(file, controllersOf());
  for (const warning of configuration?.warnings ?? []) printNotice(context, `warning: ${warning}`);
  const errors = [...problems, ...(configuration?.obstacles ?? [])];
  for (const error of errors) printNotice(context, `gearmesh: ${error}`);
  if (configuration === undefined || errors.length > 0) {
    context.exitCode = EXIT_CODES.USAGE.code;
    return;
  }
  const rowOf = ({ plan, entry }: FunctionDefinition | ProgramDefinition): string[] => [
    plan.name,
    plan.user,
    rangeText(plan.range.min, plan.range.max),
    JSON.stringify(entry.run),
  ];
  printTable(
    context,
    ['function', 'user', 'at once', 'command'],
    Array.from(configuration.definitions.values(), rowOf),
  );
  printTable(
    context,
    ['program', 'user', 'copies', 'command'],
    Array.from(configuration.programs.values(), rowOf),
  );
  print(context, 'the file is valid');
}

function rangeText(min: number, max: number): string {
  return min === max ? String(min) : `${min}..${max}`;
}

function printTable(context: CliContext, head: string[], rows: (string | number)[][]): void {
  if (rows.length > 0) print(context, table(head, rows));
}

async function ask(
  context: CliContext,
  flags: LauncherFlags,
  request: ControlRequest,
): Promise<ControlAnswer> {
  const socket = controlSocketIn(resolve(flags.runtimeDir ?? defaultRuntimeDirectory(context.environment)));
  // The other commands last until programs are ready or have ended.
  const signal = request.command === 'status' ? AbortSignal.timeout(STATUS_MS_MAX) : context.signal;
  try {
    return await askAgent(socket, request, signal);
  } catch (error) {
    if (context.signal.aborted) throw new CliError('INTERRUPTED', 'stopped');
    const hint =
      'run this command as the user that started the agent, usually root, and with the same --runtime-dir';
    if ((error as NodeJS.ErrnoException).code === 'EACCES')
      throw new CliError('PERMISSION', `cannot open ${socket}`, hint);
    throw new CliError('UNAVAILABLE', `no agent answers at ${socket}`, hint);
  }
}

function printStatus(context: CliContext, status: AgentStatus): void {
  const { name, state, node, error, functions, programs, refused, gearman } = status;
  print(context, printable(`agent ${name}: ${state}${node && `, node ${node}`}${error && `: ${error}`}`));
  const rows = functions.map((one) => [
    one.name,
    one.user,
    one.state,
    one.running,
    one.at_once,
    one.succeeded,
    one.failed,
  ]);
  printTable(context, ['function', 'user', 'state', 'running', 'at once', 'succeeded', 'failed'], rows);
  printTable(
    context,
    ['program', 'user', 'state', 'ready', 'copies', 'exits', 'crashes', 'processes'],
    programs.map((one) => [
      one.name,
      one.user,
      one.state,
      `${one.copies.filter((copy) => copy.state === 'running').length}/${one.wanted_copies}`,
      rangeText(one.min_copies, one.max_copies),
      one.exits,
      one.crashes,
      one.copies
        .map(({ number, pid, state }) => `${number}:${pid}${state === 'running' ? '' : ` (${state})`}`)
        .join(' '),
    ]),
  );
  if (gearman) print(context, `Gearman port ${gearman.address}: ${gearman.connections} connected`);
  const problems = [
    ...(gearman?.error ? [`Gearman port: ${gearman.error}`] : []),
    ...[...functions, ...programs]
      .filter((one) => one.problem !== '')
      .map((one) => `${one.name} is ${one.state}: ${one.problem}`),
    ...refused.map((one) => `${one.name} is refused: ${one.problems.join('\n')}`),
    ...status.reload_problems.map((problem) => `the last reload failed: ${problem}`),
  ];
  for (const problem of problems) print(context, problem.split('\n').map(printable).join('\n    '));
}
