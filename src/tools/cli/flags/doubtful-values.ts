/** Checks of all commands for values that would silently mean something else than the user intends. */
import { isDeepStrictEqual } from 'node:util';
import { ambiguityOf } from '../../../shared/base/time/date-time.js';
import type { CliCommand } from '../command.js';
import { type CliContext, printNotice } from '../context.js';
import { duration, metadataEntry } from './values.js';

/**
 * Makes the command report flags and arguments that an unset shell variable has left empty, or filled with the next flag. Warns of
 * a duration without a unit that was probably meant as seconds, of an ambiguous day, and of a flag that replaces an earlier one.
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
      const parsed: unknown = command.getOptionValue(option.attributeName());
      const isTime = parsed instanceof Date || (typeof parsed === 'object' && 'ms' in Object(parsed));
      const ambiguity = isTime ? ambiguityOf(value) : undefined;
      if (ambiguity !== undefined) printNotice(context, `warning: ${option.long} ${value} ${ambiguity}`);
    });
  }
  warnOfRepetitions(command, context);
  command.hook('preAction', (_, running) => {
    if (running !== command) return;
    for (const [index, argument] of command.registeredArguments.entries()) {
      if (command.args[index] === '') report(argument.name(), `the argument <${argument.name()}> is empty`);
    }
  });
}

function warnOfRepetitions(command: CliCommand, context: CliContext): void {
  /** The latest flag for each value of the command. `--no-x` sets the same value as `--x`. */
  const latest = new Map<
    string,
    { readonly flag: unknown; readonly text: unknown; readonly parsed: unknown }
  >();
  for (const option of command.options) {
    command.on(`option:${option.name()}`, (text: string | null | undefined) => {
      const [name, flag] = [option.attributeName(), option.long];
      const [before, parsed] = [latest.get(name), command.getOptionValue(name)];
      latest.set(name, { flag, text, parsed });
      if (before === undefined || (before.flag === flag && before.text === text)) return;
      if (includes(parsed, before.parsed)) return;
      const key = option.parseArg === metadataEntry ? ` with the key ${text!.split('=')[0]}` : '';
      // A longer value may be a secret.
      const last = /^[\w.-]{1,16}$/.test(text ?? '') ? `"${text}"` : 'the last value';
      const warning =
        before.flag === flag
          ? `${flag} is given more than once${key}: only ${last} applies`
          : `${flag} contradicts ${before.flag}: only ${flag} applies`;
      if (command.repetitions === undefined) printNotice(context, `warning: ${warning}`);
      else command.repetitions.push(warning);
    });
  }
}

/** True if the value of a flag equals the earlier one, or is a list or a map that has kept all of it. */
function includes(value: unknown, earlier: unknown): boolean {
  if (typeof value !== 'object' || typeof earlier !== 'object' || value instanceof Date)
    return isDeepStrictEqual(value, earlier);
  return Object.entries(earlier!).every(([key, part]) => isDeepStrictEqual(Reflect.get(value!, key), part));
}
