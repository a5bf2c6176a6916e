/** Checks of all commands for values that would silently mean something else than the user intends. */
import type { CliCommand } from './command.js';
import { type CliContext, printNotice } from './context.js';
import { duration } from './values.js';

/** Flags and arguments for which an empty value is harmless. */
const MAY_BE_EMPTY = ['reason', 'filter', 'content-type', 'payload', 'command', 'server-flags'];

/**
 * Makes the command reject empty flags and arguments. They usually come from an unset shell variable, and would select a default,
 * such as another namespace or cluster. Also warns of a duration without a unit that was probably meant as seconds.
 */
export function checkValues(command: CliCommand, context: CliContext): void {
  const rejectIfEmpty = (name: string, shown: string, value: unknown): void => {
    if (value !== '' || MAY_BE_EMPTY.includes(name) || command.emptyFlags.includes(name)) return;
    command.error(`error: ${shown} is empty: check for a shell variable that is not set`);
  };
  for (const option of command.options) {
    command.on(`option:${option.name()}`, (value: string) => {
      rejectIfEmpty(option.name(), `the value of ${option.long}`, value);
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
      rejectIfEmpty(argument.name(), `the argument <${argument.name()}>`, command.args[index]);
    }
  });
}
