/** Derives the keys of a set-up file from the flags of commands, so that both accept the same values. */
import { InvalidArgumentError, type Option } from 'commander';
import type { Section } from '../../../server/schedule-file/declaration.js';
import { showBytes } from '../../../shared/base/text/sizes.js';
import { showMs } from '../../../shared/base/time/durations.js';
import { fromPermille, toPermille } from '../../../shared/base/time/retry-values.js';
import { addClusterFlags } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import type { CliContext } from '../context.js';

export type Schema = Readonly<Record<string, unknown>>;

/** Texts by key. Equal values have equal texts, and a value that is not set has no entry. */
export type Values = Readonly<Record<string, string | undefined>>;

export interface Key {
  readonly name: string;
  /** The setting of the cluster that the key changes. Keys that replace each other have the same one. */
  readonly setting: string;
  /** The text that means "not set", if there is one. */
  readonly unset: string | undefined;
  readonly schema: Schema;
  /** Returns the text of the key; undefined if it is absent or invalid. */
  read(section: Section): string | undefined;
  /** Returns a text as a value of YAML or JSON. */
  written(text: string): unknown;
}

export interface FlagKey extends Key {
  /** Returns the name and the value that the action of the command would get for a text. */
  flag(text: string | undefined): [name: string, value: unknown];
}

/** A kind of value, named by the placeholder of its flags. */
interface Form {
  /** Texts of this form, except "none". */
  readonly pattern?: string;
  /** Returns the text of a parsed value. */
  readonly show?: (value: never) => string;
  readonly isNumber?: true;
}

const UNIT = '(ms|s|min|m|h|d)';
/** The cluster keeps three decimals. */
const numberText = (value: number): string =>
  String(Number.isInteger(value) ? value : fromPermille(toPermille(value)));

export const countText = (count: number, show: (count: number) => string = String): string =>
  count === 0 ? 'none' : show(count);

export function rateText({ starts, perMs }: { starts: number; perMs: number }): string {
  return starts === 0 ? 'none' : `${starts}/${showMs(perMs).replace(/^1(?=\D)/, '')}`;
}

const FORMS: Readonly<Record<string, Form>> = {
  N: { pattern: '\\d*\\.?\\d+', show: numberText, isNumber: true },
  SHARE: { pattern: '\\d*\\.?\\d+', show: numberText, isNumber: true },
  DURATION: { pattern: `\\d+\\s*${UNIT}`, show: showMs },
  SIZE: { pattern: '\\d+\\s*([KMG]iB)?', show: showBytes, isNumber: true },
  RATE: { pattern: `[1-9]\\d*/\\d*${UNIT}`, show: rateText },
};

const COMMON_FLAGS = [...addClusterFlags(command('', '')).options.map((one) => one.name()), 'create'];

/** Returns the flags of a command that set values. */
export function flagsOf(commandOf: (context: CliContext) => CliCommand): readonly Option[] {
  // Only the action of a command uses its context.
  return commandOf({} as CliContext).options.filter((one) => !COMMON_FLAGS.includes(one.name()));
}

interface Exceptions {
  /** Flags that start an action, and so describe no state. */
  readonly actions?: readonly string[];
  readonly settings?: Readonly<Record<string, string>>;
  /** For flags whose "not set" is neither `none` nor `false`. */
  readonly unset?: Values;
}

export function keysOf(
  commandOf: (context: CliContext) => CliCommand,
  exceptions: Exceptions = {},
): FlagKey[] {
  const { actions = [], settings = {}, unset = {} } = exceptions;
  const flags = flagsOf(commandOf);
  return flags
    .filter((one) => !one.negate && !actions.includes(one.name()))
    .map((option) => {
      const name = option.name();
      const hasNegation = flags.some(({ long }) => long === `--no-${name}`);
      const key = option.required ? valueKey(option) : switchKey(option, hasNegation);
      return {
        ...key,
        name,
        setting: settings[name] ?? name,
        unset: name in unset ? unset[name] : key.unset,
        schema: { description: descriptionOf(option), ...key.schema },
      };
    });
}

export function descriptionOf({ description }: Option): string {
  return description.replace(/--(?=[a-z])/g, '');
}

function switchKey(option: Option, hasNegation: boolean): Omit<FlagKey, 'name' | 'setting'> {
  return {
    unset: 'false',
    schema: { enum: hasNegation ? [true, false, 'true', 'false'] : [true, 'true'] },
    read: (section) => section.choice(option.name(), 'true', ...(hasNegation ? ['false'] : [])),
    written: (text) => text === 'true',
    flag: (text) => [option.attributeName(), text === 'true' || (hasNegation ? false : undefined)],
  };
}

function parse(option: Option, text: string): unknown {
  return option.parseArg === undefined ? text : option.parseArg(text, undefined);
}

function formOf(option: Option): Form {
  return FORMS[/<(.*)>/.exec(option.flags)![1]!] ?? {};
}

function valueKey(option: Option): Omit<FlagKey, 'name' | 'setting'> {
  const { show = String, isNumber } = formOf(option);
  return {
    unset: 'none',
    schema: schemaOf(option),
    read(section) {
      const text = section.text(option.name());
      if (text === undefined) return undefined;
      try {
        // Programs that write JSON may give a whole number a fraction of zero.
        const value = parse(option, isNumber ? text.replace(/\.0$/, '') : text);
        return text === 'none' ? text : show(value as never);
      } catch (error) {
        if (!(error instanceof InvalidArgumentError)) throw error;
        return section.problem(option.name(), error.message.replace(/^E(.*)\.$/, 'e$1'));
      }
    },
    written: (text) => (isNumber && String(Number(text)) === text ? Number(text) : text),
    flag: (text = 'none') => [option.attributeName(), parse(option, text)],
  };
}

/** The parser of the flag decides about zero, fractions and "none". Upper bounds are left to the reader. */
export function schemaOf(option: Option, excluded: readonly string[] = []): Schema {
  const { pattern, isNumber } = formOf(option);
  if (pattern === undefined) return { type: ['string', 'number'], minLength: 1 };
  const accepts = (text: string): boolean => {
    try {
      return !excluded.includes(text) && parse(option, text) !== undefined;
    } catch {
      return false;
    }
  };
  const texts = { type: 'string', pattern: `^(${pattern}${accepts('none') ? '|none' : ''})$` };
  if (!isNumber) return accepts('0') ? { anyOf: [texts, { enum: [0, '0'] }] } : texts;
  const type = accepts('0.5') || accepts('1.5') ? 'number' : 'integer';
  return { anyOf: [{ type, minimum: accepts('0') ? 0 : 1 }, texts] };
}

/** Returns the flags that give these keys their values. */
export function asFlags<Flags>(keys: readonly FlagKey[], values: Values): Flags {
  return Object.fromEntries(keys.map((key) => key.flag(values[key.name]))) as Flags;
}
