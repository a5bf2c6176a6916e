import { signalText } from '../../../server/dashboard-backend/journal-text.js';
import { printable } from '../../../shared/common/printable.js';
import { readJson } from '../../../shared/model/jobs/schema.js';
import { signalJson } from '../../../shared/model/json-shapes.js';
import { JSON_TYPE } from '../../../shared/model/payload.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson } from '../context.js';
import { addOptionFlags, type JobFlags, optionsOfJobFlags } from '../flags/job-flags.js';

export function signalCommand(context: CliContext): CliCommand {
  const signal = command('signal', 'Send a signal to a job with durable steps.');
  return sending(context, signal, 'signal', 'A job takes each name once.').example(
    'gearmesh jobs signal 01JZ0000000000000000000000 approval true',
    'Approve a job',
  );
}

export function sendCommand(context: CliContext): CliCommand {
  const send = command('send', 'Send a message to a job with durable steps.').option(
    '--message-id <ID>',
    'A repetition with this id has no effect.',
  );
  return sending(context, send, 'message', 'One step takes each message, in order.').example(
    'gearmesh jobs send 01JZ0000000000000000000000 bid 120',
    'Send the next bid',
  );
}

export function sendOrStartCommand(context: CliContext): CliCommand {
  const send = command(
    'send-or-start',
    'Send a message to the job with a unique key, and start that job if necessary.',
  )
    .argument('<function>', 'Function of the job.')
    .argument('<unique>', 'Unique key of the job.')
    .argument('<name>', 'Name of the message.')
    .argument('[value]', 'Value of the message, as JSON.')
    .option('--message-id <ID>', 'A repetition with this id has no effect.')
    .option('--input <JSON>', 'Payload of a new job.');
  type Flags = ClusterFlags & JobFlags & { input?: string; messageId?: string };
  return addClusterFlags(addOptionFlags(send))
    .example(
      `gearmesh jobs send-or-start assistant ada chat '"hello"' --input '[]'`,
      'Continue or begin a chat',
    )
    .action((fn: string, uniqueKey: string, name: string, text: string | undefined, flags: Flags) => {
      const [value, input] = [parsed(text), parsed(flags.input, '--input')];
      const contentType = flags.contentType ?? (input === undefined ? undefined : JSON_TYPE);
      const job = { ...optionsOfJobFlags(flags), function: fn, uniqueKey, payload: flags.input, contentType };
      return withClient(context, flags, async (client) => {
        const result = await client.sendOrStart(job, name, value, {
          signal: context.signal,
          id: flags.messageId,
        });
        if (flags.json) printJson(context, { ...signalJson(result), started: result.started });
        else print(context, result.jobId);
      });
    });
}

function sending(
  context: CliContext,
  base: CliCommand,
  what: 'signal' | 'message',
  rule: string,
): CliCommand {
  const signal = base
    .argument('<job>', 'Id of the job; with --function, its unique key.')
    .argument('<name>', `Name of the ${what}. ${rule}`)
    .argument('[value]', `Value of the ${what}, as JSON.`)
    .option('--function <FUNCTION>', 'Function of the job with this unique key.');
  return addClusterFlags(signal).action(
    (
      job: string,
      name: string,
      text: string | undefined,
      flags: ClusterFlags & { function?: string; messageId?: string },
    ) => {
      const value = parsed(text);
      return withClient(context, flags, async (client) => {
        const target = flags.function === undefined ? job : { function: flags.function, uniqueKey: job };
        const call = { signal: context.signal };
        const result = await (what === 'signal'
          ? client.signal(target, name, value, call)
          : client.send(target, name, value, { ...call, id: flags.messageId }));
        if (flags.json) printJson(context, signalJson(result));
        else print(context, printable(signalText(result, what)));
      });
    },
  );
}

function parsed(text: string | undefined, field = 'value'): unknown {
  try {
    return readJson(field, 'input', undefined, text, true);
  } catch (error) {
    throw new CliError(
      'USAGE',
      (error as Error).message.replace(': input', ''),
      `write a text in quotes: '"yes"'`,
    );
  }
}
