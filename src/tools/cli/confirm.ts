import { createInterface } from 'node:readline';
import { CliError } from './cli-error.js';
import type { CliContext } from './context.js';
import { isTerminal } from './output/terminal.js';

/** Returns if the user agrees to `plan`, for example "delete 5 jobs". Throws CliError otherwise, and without a terminal. */
export async function confirm(context: CliContext, plan: string): Promise<void> {
  const { stdin, stderr, signal } = context;
  if (!isTerminal(stdin))
    throw new CliError('USAGE', `this command would ${plan}; nothing was changed`, 'add --yes to confirm');
  stderr.write(`This command will ${plan}. Continue? [y/N] `);
  const lines = createInterface({ input: stdin, signal });
  const { value = '' } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  if (!/^y(es)?$/i.test(value.trim())) throw new CliError('INTERRUPTED', 'nothing was changed');
}
