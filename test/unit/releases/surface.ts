import { status } from '@grpc/grpc-js';
import type { Argument, Option as CliOption } from 'commander';
import { ERRORS, type ErrorCode } from '../../../src/cluster/state/errors.js';
import { GRPC_STATUS } from '../../../src/server/api/common/errors.js';
import type { Option } from '../../../src/server/config/option.js';
import { environmentNameOf, flagOf, isReplicated, OPTIONS } from '../../../src/server/config/options.js';
import { createMetrics } from '../../../src/server/metrics/index.js';
import { EXIT_CODES } from '../../../src/shared/base/exit-codes.js';
import { EXIT_OF_REASON } from '../../../src/tools/cli/cluster/cluster-client.js';
import type { CliCommand } from '../../../src/tools/cli/command.js';
import { program } from '../../../src/tools/cli/program.js';
import { testContext } from '../tools/cli/context.js';
import { type AgentKey, agentKeys, agentMetrics } from './agent.js';
import { type Observed, observe } from './observe.js';

/** Setting of `gearmesh server`. */
export interface SettingSurface {
  readonly flag: string;
  readonly environment: string;
  readonly type: string;
  /** Default in the form in which users write it. */
  readonly default: string;
  readonly replicated: boolean;
  /** Smallest and largest accepted number. Only for numbers. */
  readonly min?: number;
  readonly max?: number;
  /** Accepted values. Only for choices. */
  readonly choices?: readonly string[];
}

export interface OptionSurface {
  readonly value: 'none' | 'optional' | 'required';
  readonly short?: string;
  /** True if the command fails without the option. */
  readonly mandatory?: true;
  readonly default?: string;
}

export interface CommandSurface {
  readonly arguments: readonly ArgumentKind[];
  /** Options, by long flag. */
  readonly options: Readonly<Record<string, OptionSurface>>;
}

export type ArgumentKind = 'required' | 'optional' | 'required, several' | 'optional, several';

export interface MetricSurface {
  readonly type: string;
  readonly labels: readonly string[];
  /** Values of labels with a fixed set of values. */
  readonly values?: Readonly<Record<string, readonly string[]>>;
}

export interface ReasonSurface {
  readonly grpc: string;
  readonly retryable: boolean;
  readonly exit: number;
}

/** Interface that users, scripts and dashboards rely on, except the protos and the SDK, which have separate tests. */
export interface Surface extends Omit<Observed, 'labelValues'> {
  readonly settings: Readonly<Record<string, SettingSurface>>;
  readonly commands: Readonly<Record<string, CommandSurface>>;
  readonly exitCodes: Readonly<Record<string, string>>;
  readonly reasons: Readonly<Record<string, ReasonSurface>>;
  readonly metrics: Readonly<Record<string, MetricSurface>>;
  /** Keys of the agent's file, by path. */
  readonly agentFile: Readonly<Record<string, AgentKey>>;
}

/** Returns the surface of this checkout, from the tables in the sources and the output of a running node. */
export async function surface(): Promise<Surface> {
  const { labelValues, ...observed } = await observe();
  return {
    settings: mapped(OPTIONS, settingSurface),
    commands: Object.fromEntries(commands(await program(testContext().context), '')),
    exitCodes: Object.fromEntries(Object.entries(EXIT_CODES).map(([name, { code }]) => [code, name])),
    reasons: mapped(ERRORS, (reason, { retryable }) => ({
      grpc: status[GRPC_STATUS[reason as ErrorCode]],
      retryable,
      exit: EXIT_CODES[EXIT_OF_REASON[reason as ErrorCode]].code,
    })),
    metrics: metrics(labelValues),
    agentFile: agentKeys(),
    ...observed,
  };
}

function mapped<T, R>(
  table: Readonly<Record<string, T>>,
  of: (key: string, value: T) => R,
): Readonly<Record<string, R>> {
  return Object.fromEntries(Object.entries(table).map(([key, value]) => [key, of(key, value)]));
}

function settingSurface(key: string, option: Option<unknown>): SettingSurface {
  return {
    flag: flagOf(key),
    environment: environmentNameOf(key),
    type: option.unit === 'permille' ? option.unit : option.type,
    default: option.show(option.default),
    replicated: isReplicated(key),
    ...(typeof option.default === 'number' ? range(option, option.default) : {}),
    ...(option.type === 'choice' ? { choices: option.placeholder.split('|') } : {}),
  };
}

/** Finds the range of accepted numbers by bisection. The range is contiguous and contains the default. */
function range(option: Option<unknown>, inside: number): { min: number; max: number } {
  const end = (accepted: number, rejected: number): number => {
    while (Math.abs(accepted - rejected) > 1) {
      const middle = Math.floor((accepted + rejected) / 2);
      if (option.parse(String(middle)) === undefined) rejected = middle;
      else accepted = middle;
    }
    return accepted;
  };
  return { min: end(inside, -1), max: end(inside, Number.MAX_SAFE_INTEGER) };
}

/** Returns the command and all of its subcommands, by full name. */
function commands(each: CliCommand, parent: string): [string, CommandSurface][] {
  const name = `${parent} ${each.name()}`.trim();
  const options = each.options.map((option) => [option.long ?? option.flags, optionSurface(option)] as const);
  const own = {
    arguments: each.registeredArguments.map(argumentKind),
    options: Object.fromEntries(options),
  };
  const children = each.commands as readonly CliCommand[];
  return [[name, own], ...children.flatMap((child) => commands(child, name))];
}

function argumentKind({ required, variadic }: Argument): ArgumentKind {
  return `${required ? 'required' : 'optional'}${variadic ? ', several' : ''}`;
}

function optionSurface(option: CliOption): OptionSurface {
  const fallback: unknown = option.defaultValueDescription ?? option.defaultValue;
  return {
    value: option.required ? 'required' : option.optional ? 'optional' : 'none',
    ...(option.short === undefined ? {} : { short: option.short }),
    ...(option.mandatory ? { mandatory: true } : {}),
    ...(fallback === undefined ? {} : { default: String(fallback) }),
  };
}

function metrics(values: Observed['labelValues']): Readonly<Record<string, MetricSurface>> {
  const all = createMetrics();
  // The other metrics are those of Node.js and differ between operating systems.
  const own = all.table().filter(({ name }) => name.startsWith('gearmesh_'));
  all.close();
  return Object.fromEntries(
    [...own, ...agentMetrics()].map(({ name, type, labels }) => [
      name,
      { type, labels, ...(name in values ? { values: values[name] } : {}) },
    ]),
  );
}
