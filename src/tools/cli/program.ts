import { version } from '../../server/process/version.js';
import { printableLines } from '../../shared/common/printable.js';
import type { CliCommand } from './command.js';
import { command } from './command.js';
import { accessCommand } from './commands/access.js';
import { agentCommand } from './commands/agent.js';
import { backupCommand } from './commands/backup.js';
import { benchCommand } from './commands/bench.js';
import { certsCommand } from './commands/certs.js';
import { clusterCommand } from './commands/cluster.js';
import { completionCommand } from './commands/completion.js';
import { demoCommand } from './commands/demo.js';
import { devCommand } from './commands/dev.js';
import { doctorCommand } from './commands/doctor.js';
import { groupsCommand } from './commands/groups.js';
import { importCommand } from './commands/import.js';
import { jobsCommand } from './commands/jobs.js';
import { limitsCommand } from './commands/limits.js';
import { outboxCommand } from './commands/outbox.js';
import { queuesCommand } from './commands/queues.js';
import { schedulesCommand } from './commands/schedules.js';
import { serverCommand } from './commands/server.js';
import { statusCommand } from './commands/status.js';
import { submitCommand } from './commands/submit.js';
import { topCommand } from './commands/top.js';
import { versionCommand } from './commands/version.js';
import { whoamiCommand } from './commands/whoami.js';
import { workCommand } from './commands/work.js';
import type { CliContext } from './context.js';
import { rejectLostValues } from './flags/lost-values.js';

const NO_TOKEN_FLAG =
  "error: unknown option '--token': use --token-file FILE, or the variable GEARMESH_TOKEN\n";

/** Returns the command `gearmesh` with all subcommands. */
export function program(context: CliContext): CliCommand {
  const root = command('gearmesh', 'A clustered, highly available job server.')
    .version(version(), '-V, --version', 'Show the version.')
    .helpCommand('help [command...]', 'Show the help of a command.')
    .showHelpAfterError('(run the command with --help for its usage)')
    .example('gearmesh dev --nodes 3', 'Start a cluster of three nodes on this machine')
    .example("gearmesh submit reverse 'Hello World!' --wait", 'Submit a job and wait for its result')
    .example('gearmesh work reverse -- rev', 'Start a worker that runs the command "rev" for each job');
  root.addCommand(serverCommand(context));
  root.addCommand(devCommand(context));
  root.addCommand(demoCommand(context));
  root.addCommand(submitCommand(context));
  root.addCommand(workCommand(context));
  root.addCommand(agentCommand(context));
  root.addCommand(statusCommand(context));
  root.addCommand(topCommand(context));
  root.addCommand(jobsCommand(context));
  root.addCommand(groupsCommand(context));
  root.addCommand(queuesCommand(context));
  root.addCommand(limitsCommand(context));
  root.addCommand(schedulesCommand(context));
  root.addCommand(outboxCommand(context));
  root.addCommand(clusterCommand(context));
  root.addCommand(doctorCommand(context));
  root.addCommand(backupCommand(context));
  root.addCommand(accessCommand(context));
  root.addCommand(whoamiCommand(context, 'gearmesh whoami'));
  root.addCommand(certsCommand(context));
  root.addCommand(importCommand(context));
  root.addCommand(benchCommand(context));
  root.addCommand(completionCommand(context, () => root));
  root.addCommand(versionCommand(context));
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
