/** Checks of all commands for values that would silently mean something else than the user intends. */
import type { Command } from 'commander';
import type { CliCommand } from './command.js';
import { type CliContext, printNotice } from './context.js';
import { duration } from './values.js';

/** Flags and arguments for which an empty value is harmless. */
const MAY_BE_EMPTY = ['reason', 'filter', 'content-type', 'payload', 'command', 'server-flags'];

/** Commands for which a default in place of the intended value would destroy jobs, permit more, or let root write elsewhere. */
const STRICT = /^gearmesh (jobs (cancel|retry|delete)|queues (purge|drop)|access|agent)\b/;

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

/**
 * Makes the command report empty flags and arguments. They usually come from an unset shell variable, and select a default, such as
 * another namespace. Most commands only warn, because scripts may rely on that default. Also warns of a duration without a unit that
 * was probably meant as seconds.
 */
export function checkValues(command: CliCommand, context: CliContext): void {
  const reportIfEmpty = (name: string, shown: string, value: unknown): void => {
    if (value !== '' || MAY_BE_EMPTY.includes(name) || command.emptyFlags.includes(name)) return;
    const problem = `${shown} is empty: check for a shell variable that is not set`;
    if (STRICT.test(pathOf(command))) command.error(`error: ${problem}`);
    printNotice(context, `warning: ${problem}`);
  };
  for (const option of command.options) {
    command.on(`option:${option.name()}`, (value: string) => {
      reportIfEmpty(option.name(), `the value of ${option.long}`, value);
      if (option.parseArg === duration && /^\d+$/.test(value) && Number(value) % 1_000 !== 0) {
        printNotice(
          context,
          `warning: ${option.long} ${value} means ${value}ms; for seconds, write ${value}s`,
        );
      }
    });
  }
  command.hook('preAction', (_, running) => {
    if (running !== command) return;
    for (const [index, argument] of command.registeredArguments.entries()) {
      reportIfEmpty(argument.name(), `the argument <${argument.name()}>`, command.args[index]);
    }
  });
}
