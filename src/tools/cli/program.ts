import { version } from '../../server/process/version.js';
import { printableLines } from '../../shared/common/printable.js';
import type { CliCommand } from './command.js';
import { command } from './command.js';
import type { CliContext } from './context.js';
import { rejectLostValues } from './flags/lost-values.js';

const NO_TOKEN_FLAG =
  "error: unknown option '--token': use --token-file FILE, or the variable GEARMESH_TOKEN\n";

/** The subcommands, in the order of the help. Each loads its modules only if it is needed. */
const COMMANDS: Record<string, (context: CliContext, root: CliCommand) => Promise<CliCommand>> = {
  server: async (context) => (await import('./commands/server.js')).serverCommand(context),
  dev: async (context) => (await import('./commands/dev.js')).devCommand(context),
  demo: async (context) => (await import('./commands/demo.js')).demoCommand(context),
  submit: async (context) => (await import('./commands/submit.js')).submitCommand(context),
  work: async (context) => (await import('./commands/work.js')).workCommand(context),
  agent: async (context) => (await import('./commands/agent.js')).agentCommand(context),
  status: async (context) => (await import('./commands/status.js')).statusCommand(context),
  top: async (context) => (await import('./commands/top.js')).topCommand(context),
  jobs: async (context) => (await import('./commands/jobs.js')).jobsCommand(context),
  groups: async (context) => (await import('./commands/groups.js')).groupsCommand(context),
  queues: async (context) => (await import('./commands/queues.js')).queuesCommand(context),
  workers: async (context) => (await import('./commands/workers.js')).workersCommand(context),
  limits: async (context) => (await import('./commands/limits.js')).limitsCommand(context),
  namespaces: async (context) => (await import('./commands/namespaces.js')).namespacesCommand(context),
  schedules: async (context) => (await import('./commands/schedules.js')).schedulesCommand(context),
  apply: async (context) => (await import('./commands/set-up.js')).applyCommand(context),
  export: async (context) => (await import('./commands/set-up.js')).exportCommand(context),
  outbox: async (context) => (await import('./commands/outbox.js')).outboxCommand(context),
  cluster: async (context) => (await import('./commands/cluster.js')).clusterCommand(context),
  doctor: async (context) => (await import('./commands/doctor.js')).doctorCommand(context),
  backup: async (context) => (await import('./commands/backup.js')).backupCommand(context),
  access: async (context) => (await import('./commands/access.js')).accessCommand(context),
  whoami: async (context) => (await import('./commands/whoami.js')).whoamiCommand(context, 'gearmesh whoami'),
  certs: async (context) => (await import('./commands/certs.js')).certsCommand(context),
  import: async (context) => (await import('./commands/import.js')).importCommand(context),
  bench: async (context) => (await import('./commands/bench.js')).benchCommand(context),
  completion: async (context, root) =>
    (await import('./commands/completion.js')).completionCommand(context, () => root),
  version: async (context) => (await import('./commands/version.js')).versionCommand(context),
};

/** Returns the command `gearmesh`. If `only` names a subcommand that does not depend on the others, they are left out. */
export async function program(context: CliContext, only?: string): Promise<CliCommand> {
  const root = command('gearmesh', 'A clustered, highly available job server.')
    .version(version(), '-V, --version', 'Show the version.')
    .helpCommand('help [command...]', 'Show the help of a command.')
    .showHelpAfterError('(run the command with --help for its usage)')
    .example('gearmesh dev --nodes 3', 'Start a cluster of three nodes on this machine')
    .example("gearmesh submit reverse 'Hello World!' --wait", 'Submit a job and wait for its result')
    .example('gearmesh work reverse -- rev', 'Start a worker that runs the command "rev" for each job');
  const isEnough = only !== undefined && only !== 'completion' && Object.hasOwn(COMMANDS, only);
  for (const name of isEnough ? [only] : Object.keys(COMMANDS))
    root.addCommand(await COMMANDS[name]!(context, root));
  prepare(root, context);
  return root;
}

/** Makes commander throw errors instead of exiting, and write to the streams of the context. */
function prepare(each: CliCommand, context: CliContext): void {
  each.exitOverride();
  rejectLostValues(each);
  each.configureOutput({
    writeOut: (text) => context.stdout.write(text),
    writeErr: (text) => context.stderr.write(printableLines(text)),
    // Commander's message for "--token=SECRET" contains the secret.
    outputError: (text, write) => write(/unknown option '--token[=']/.test(text) ? NO_TOKEN_FLAG : text),
    getOutHasColors: () => false,
    getErrHasColors: () => false,
  });
  // Commander's own description of the help command is not a full sentence.
  if (each.parent !== null && each.commands.length > 0) {
    each.helpCommand('help [command]', 'Show the help of a command.');
  }
  for (const child of each.commands) prepare(child as CliCommand, context);
}
