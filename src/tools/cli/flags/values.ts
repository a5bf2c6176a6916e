import { InvalidArgumentError } from 'commander';
import { RATE_PER_MS_MAX, RATE_PER_MS_MIN } from '../../../cluster/state/types.js';
import { parseMs } from '../../../shared/base/time/durations.js';
import type { Address } from '../../../shared/base/wire/address.js';

/** Parsers for values of flags. An invalid value ends the command with exit code 2 and a message with the expected values. */

export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d{1,15}$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
  };
}

export function decimal(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d*\.?\d+$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Expected a number from ${min} to ${max}.`);
  };
}

/** Returns milliseconds. Only 0 needs no unit. */
export function duration(text: string): number {
  const value = parseMs(text);
  if (value === 0 || (value !== undefined && /[a-z]/i.test(text))) return value;
  throw new InvalidArgumentError('Expected 0, or a duration with a unit (ms, s, m, h or d), e.g. 30s.');
}

/** As `duration`, without 0. */
export function positiveDuration(text: string): number {
  const value = parseMs(text) ?? 0;
  if (value > 0 && /\D$/.test(text)) return value;
  throw new InvalidArgumentError('Expected a positive duration with a unit (ms, s, m, h or d), e.g. 30s.');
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

/** Splits a text that `address` has accepted. */
export function splitAddress(text: string): Address {
  const at = text.lastIndexOf(':');
  return { host: text.slice(0, at).replace(/^\[(.*)\]$/, '$1'), port: Number(text.slice(at + 1)) };
}

export function orNone<T>(parse: (text: string) => T): (text: string) => T | 'none' {
  return (text) => (text === 'none' ? text : parse(text));
}

/** Returns 0 for "none". The text "0" is rejected, because it reads like "no jobs" and would mean "no limit". */
export function countLimit(text: string): number {
  if (text === 'none') return 0;
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Expected a whole number from 1 to 999999999, or "none" for no limit.');
}

/** Parses "100/min", "5/10s" or "none". */
export function rateLimit(text: string): { starts: number; perMs: number } {
  if (text === 'none') return { starts: 0, perMs: 0 };
  const [, starts, count, unit] = /^([1-9]\d{0,8})\/(\d*)([a-z]+)$/.exec(text) ?? [];
  const perMs = parseMs(`${count || 1}${unit}`) ?? 0;
  if (perMs >= RATE_PER_MS_MIN && perMs <= RATE_PER_MS_MAX) return { starts: Number(starts), perMs };
  throw new InvalidArgumentError(
    'Expected a number of starts in a window of 10ms to 1d, e.g. 10/s, 100/min or 5/2h; or "none".',
  );
}

/** Returns the values of some flags, or undefined if none of the flags was given. */
export function ifAnyGiven<T extends object>(values: T): T | undefined {
  return Object.values(values).some((value) => value !== undefined) ? values : undefined;
}

export const jobCost = wholeNumber(0, 999_999_999);
