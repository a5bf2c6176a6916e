/** Checks of all commands for values that the shell has dropped, or that a later flag would replace. */
import { isDeepStrictEqual } from 'node:util';
import type { CliCommand } from '../command.js';
import { metadataEntry } from './values.js';

export function rejectLostValues(command: CliCommand): void {
  rejectUnset(command);
  rejectRepetitions(command);
}

/** Rejects flags and arguments that an unset shell variable has left empty, or filled with the next flag. */
function rejectUnset(command: CliCommand): void {
  const reject = (problem: string): never =>
    command.error(`error: ${problem}: check for a shell variable that is not set`);
  const flags = ['--help', '-h', ...command.options.flatMap(({ long, short }) => [long, short])];
  for (const option of command.options) {
    command.on(`option:${option.name()}`, (value: string | null | undefined) => {
      if (typeof value !== 'string') return;
      if (value === '' && !command.mayBeEmpty.has(option.name()))
        reject(`the value of ${option.long} is empty`);
      const [flag] = value.split('=');
      if (flags.includes(flag)) reject(`the value of ${option.long} is the flag ${flag}`);
    });
  }
  command.hook('preAction', (_, running) => {
    if (running !== command) return;
    for (const [index, argument] of command.registeredArguments.entries()) {
      if (command.args[index] === '' && !command.mayBeEmpty.has(argument.name()))
        reject(`the argument <${argument.name()}> is empty`);
    }
  });
}

function rejectRepetitions(command: CliCommand): void {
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
      const problem =
        before.flag === flag ? `${flag} is given more than once${key}` : `${flag} contradicts ${before.flag}`;
      if (command.overrides === undefined) command.error(`error: ${problem}: give only one`);
      command.overrides.push(`${problem}: the last one applies`);
    });
  }
}

/** True if the value of a flag equals the earlier one, or is a list or a map that has kept all of it. */
function includes(value: unknown, earlier: unknown): boolean {
  if (typeof value !== 'object' || typeof earlier !== 'object' || value instanceof Date)
    return isDeepStrictEqual(value, earlier);
  return Object.entries(earlier!).every(([key, part]) => isDeepStrictEqual(Reflect.get(value!, key), part));
}
