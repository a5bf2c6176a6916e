import { resolve } from 'node:path';
import { askAgent, type ControlAnswer, type ControlRequest } from '../../agent/control-socket.js';
import type { AgentStatus } from '../../agent/status.js';
import { printable } from '../../base/printable.js';
import type { LauncherFlags } from '../../launcher/arguments.js';
import { controlSocketIn, DEFAULT_FILE, defaultRuntimeDirectory } from '../../launcher/places.js';
import { EXIT_CODES } from '../../server/exit-codes.js';
import { CliError } from '../cli-error.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';

const STATUS_MS_MAX = 10_000;
const CONFIG = ['--config <FILE>', `File of the agent. Default: ${DEFAULT_FILE}.`] as const;
const RUNTIME_DIR = [
  '--runtime-dir <DIR>',
  'Folder for the control socket and the temporary files of commands. Default: GEARMESH_AGENT_DIR, or for root /run/gearmesh-agent.',
] as const;

const NOTES = `The file names the functions of this host, each with its program and its user. docs/using/agent.md describes it. The
agent needs Linux, and root to run commands as other users.
SIGHUP reloads the file. On Ctrl-C or SIGTERM the agent accepts no new jobs and lets the running ones finish, by default for up to
30 s. A second signal ends them, and they return to their queues.`;

export function agentCommand(context: CliContext): CliCommand {
  const agent = command('agent', 'Run the commands of this host as jobs, each as its own user.')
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
    const { runLauncher } = await import('../../launcher/main.js');
    context.exitCode = await runLauncher(context.entry, flags());
  });
  agent.addCommand(
    command('check', 'Check the file of the agent, and whether each user can start its program.')
      .option(...CONFIG)
      .example('gearmesh agent check --config agent.yaml', 'Check a file without running a job')
      .action(() => check(context, resolve(flags().config ?? DEFAULT_FILE))),
  );
  agent.addCommand(
    command('status', 'Show the session and the functions of the running agent.')
      .option(...RUNTIME_DIR)
      .option('--json', 'Print JSON.')
      .example('gearmesh agent status', 'Show which functions are ready, paused or crashing')
      .action(async ({ json }: { json?: boolean }) => {
        const { status } = await ask(context, flags(), { command: 'status' });
        if (json) printJson(context, status);
        else printStatus(context, status);
      }),
  );
  agent.addCommand(
    command('reload', 'Read the file again and replace the programs that stay. An error changes nothing.')
      .argument(
        '[function]',
        'Only replace the programs of this function and end its pause, without reading the file.',
      )
      .option(...RUNTIME_DIR)
      .example('gearmesh agent reload', 'Apply a changed file or a new release of the programs')
      .action(async (name: string | undefined) => {
        const { problems } = await ask(context, flags(), { command: 'reload', name });
        for (const problem of problems) printNotice(context, `gearmesh: ${problem}`);
        if (problems.length > 0)
          throw new CliError('FAILED', 'the reload failed; the agent continues as before');
        print(context, 'reloaded');
      }),
  );
  agent.addCommand(
    command('schema', 'Print a JSON Schema of the file of the agent, for editors.')
      .example('gearmesh agent schema', 'Print the schema')
      .action(async () => {
        const { jsonSchema } = await import('../../launcher/file-format.js');
        print(context, JSON.stringify(jsonSchema(), null, 2));
      }),
  );
  return agent;
}

async function check(context: CliContext, file: string): Promise<void> {
  const { controllersOf } = await import('../../launcher/cgroups.js');
  const { loadConfiguration } = await import('../../launcher/configuration.js');
  const { configuration, problems } = await loadConfiguration(file, controllersOf());
  for (const warning of configuration?.warnings ?? []) printNotice(context, `warning: ${warning}`);
  const errors = configuration?.obstacles ?? problems;
  for (const error of errors) printNotice(context, `gearmesh: ${error}`);
  if (configuration === undefined || errors.length > 0) {
    context.exitCode = EXIT_CODES.USAGE.code;
    return;
  }
  const rows = Array.from(configuration.definitions.values(), ({ plan, entry }) => [
    plan.name,
    plan.user,
    plan.atOnce,
    JSON.stringify(entry.run),
  ]);
  print(context, `${table(['function', 'user', 'at once', 'command'], rows)}\nthe file is valid`);
}

async function ask(
  context: CliContext,
  flags: LauncherFlags,
  request: ControlRequest,
): Promise<ControlAnswer> {
  const socket = controlSocketIn(resolve(flags.runtimeDir ?? defaultRuntimeDirectory(context.environment)));
  // A reload lasts until the new programs are ready.
  const signal = request.command === 'reload' ? context.signal : AbortSignal.timeout(STATUS_MS_MAX);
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
  const { name, state, node, error, functions } = status;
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
  print(context, table(['function', 'user', 'state', 'running', 'at once', 'succeeded', 'failed'], rows));
  const problems = [
    ...functions
      .filter((one) => one.problem !== '')
      .map((one) => `${one.name} is ${one.state}: ${one.problem}`),
    ...status.reload_problems.map((problem) => `the last reload failed: ${problem}`),
  ];
  for (const problem of problems) print(context, problem.split('\n').map(printable).join('\n    '));
}
