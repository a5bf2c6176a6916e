/** Checks of all commands for values that would silently mean something else than the user intends. */
import type { CliCommand } from '../command.js';
import { type CliContext, printNotice } from '../context.js';
import { duration } from './values.js';

/**
 * Makes the command report flags and arguments that an unset shell variable has left empty, or filled with the next flag. Warns of
 * a duration without a unit that was probably meant as seconds.
 */
export function checkValues(command: CliCommand, context: CliContext): void {
  const report = (name: string, problem: string): void => {
    const reaction = command.reactionToEmpty(name);
    const text = `${problem}: check for a shell variable that is not set`;
    if (reaction === 'reject') command.error(`error: ${text}`);
    if (reaction === 'warn') printNotice(context, `warning: ${text}`);
  };
  for (const option of command.options) {
    command.on(`option:${option.name()}`, (value: string) => {
      if (value === '') report(option.name(), `the value of ${option.long} is empty`);
      // Even a flag that may be empty must not swallow --dry-run.
      if (value !== undefined && command.options.some(({ long }) => long === value))
        report('', `the value of ${option.long} is the flag ${value}`);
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
      if (command.args[index] === '') report(argument.name(), `the argument <${argument.name()}> is empty`);
    }
  });
}
