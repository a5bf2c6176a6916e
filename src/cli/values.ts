import { InvalidArgumentError } from 'commander';
import { parseMs } from '../config/index.js';

/** Parsers for values of flags. An invalid value ends the command with exit code 2 and a message with the expected values. */

export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d{1,15}$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
  };
}

/** Returns milliseconds. */
export function duration(text: string): number {
  const value = parseMs(text);
  if (value !== undefined) return value;
  throw new InvalidArgumentError(
    'Expected a duration: a number of milliseconds, or a number with ms, s, m, h or d.',
  );
}

/** Returns milliseconds. Only 0 needs no unit. For long durations, where "24" is unlikely to mean 24 ms. */
export function durationWithUnit(text: string): number {
  const value = parseMs(text);
  if (value === 0 || (value !== undefined && /[a-z]/i.test(text))) return value;
  throw new InvalidArgumentError('Expected 0, or a duration with a unit (ms, s, m, h or d), e.g. 24h.');
}

/** Returns milliseconds, or 0 for "never". The unit is required, because "90" would be 90 ms. */
export function lifetime(text: string): number {
  if (text === 'never') return 0;
  const value = parseMs(text) ?? 0;
  if (value > 0 && value <= duration('3650d') && /\D$/.test(text)) return value;
  throw new InvalidArgumentError(
    'Expected "never", or a positive duration with a unit, e.g. 90d, of at most 3650d.',
  );
}

export function dateTime(text: string): Date {
  const value = new Date(text);
  if (!Number.isNaN(value.getTime())) return value;
  throw new InvalidArgumentError('Expected a date and time, e.g. 2030-01-31T12:00:00Z.');
}

export function oneOf<const C extends string>(...choices: readonly C[]): (text: string) => C {
  return (text) => {
    const found = choices.find((c) => c === text);
    if (found !== undefined) return found;
    throw new InvalidArgumentError(`Expected one of ${choices.join(', ')}.`);
  };
}

/** Parses several values, which are separated by commas or given by repeating the flag. */
export function someOf<const C extends string>(
  ...choices: readonly C[]
): (text: string, before: readonly C[] | undefined) => readonly C[] {
  const one = oneOf(...choices);
  return (text, before = []) => [...before, ...text.split(',').map((part) => one(part.trim()))];
}

export function metadataEntry(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('Expected KEY=VALUE.');
  return { ...before, [text.slice(0, at)]: text.slice(at + 1) };
}

export function address(text: string): string {
  const port = Number(/^.+:(\d{1,5})$/.exec(text)?.[1] ?? 0);
  if (port >= 1 && port <= 65_535) return text;
  throw new InvalidArgumentError('Expected HOST:PORT.');
}
