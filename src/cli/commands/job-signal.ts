import { printable } from '../../base/printable.js';
import { readJson } from '../../client/jobs/schema.js';
import { signalJson } from '../../client/json-shapes.js';
import { signalText } from '../../live/journal-text.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson } from '../context.js';

export function signalCommand(context: CliContext): CliCommand {
  const signal = command('signal', 'Send a signal to a job with durable steps.')
    .argument('<job>', 'Id of the job; with --function, its unique key.')
    .argument('<name>', 'Name of the signal. A job takes each name once.')
    .argument('[value]', 'Value of the signal, as JSON.')
    .option('--function <FUNCTION>', 'Function of the job with this unique key.');
  return addClusterFlags(signal)
    .example('gearmesh jobs signal 01JZ0000000000000000000000 approval true', 'Approve a job')
    .action(
      (job: string, name: string, text: string | undefined, flags: ClusterFlags & { function?: string }) => {
        const value = parsed(text);
        return withClient(context, flags, async (client) => {
          const target = flags.function === undefined ? job : { function: flags.function, uniqueKey: job };
          const result = await client.signal(target, name, value, { signal: context.signal });
          if (flags.json) printJson(context, signalJson(result));
          else print(context, printable(signalText(result)));
        });
      },
    );
}

function parsed(text: string | undefined): unknown {
  try {
    return readJson('value', 'input', undefined, text, true);
  } catch (error) {
    throw new CliError(
      'USAGE',
      (error as Error).message.replace(': input', ''),
      `write a text in quotes: '"yes"'`,
    );
  }
}
