import { grantProblems } from '../../../cluster/state/access/names.js';
import type { Role } from '../../../cluster/state/access/types.js';
import type { Grant, GrantInfo, Withdrawal } from '../../../sdk/client/index.js';
import { printable } from '../../../shared/common/printable.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, namespaceOf } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { type CliContext, print, table } from '../context.js';
import { counted } from '../output/plural.js';

export interface ScopeFlags extends ClusterFlags {
  readonly function?: readonly string[];
}

/** Adds the flags for the patterns of a grant, and those for connecting to a cluster. */
export function addScopeFlags(command: CliCommand): CliCommand {
  command
    .option(
      '-n, --namespace <PATTERN>',
      'Namespaces of the role: a name, or a prefix followed by "*". Default: GEARMESH_NAMESPACE, or "default"; all for admin.',
    )
    .option(
      '--function <PATTERN>',
      'Functions of the role: a name, or a prefix followed by "*". Repeat the flag for several patterns. Default: all.',
      (pattern: string, before: readonly string[] = []) => [...before, pattern],
    );
  return addClusterFlags(command, { namespace: false });
}

const FLAG_OF_FIELD: Readonly<Record<string, string>> = { namespace: '--namespace', function: '--function' };

/** Returns one grant for each --function. Throws CliError if any of them is invalid. */
export function grantsOf(
  context: CliContext,
  principal: string,
  role: Role,
  flags: ScopeFlags,
): Required<Grant>[] {
  const namespace = role === 'admin' ? (flags.namespace ?? '*') : namespaceOf(context, flags);
  return [...new Set(flags.function ?? ['*'])].map((fn) => {
    const [problem] = grantProblems({ principal, role, namespace, fn });
    if (problem === undefined) return { principal, role, namespace, function: fn };
    const { field, description } = problem;
    throw new CliError('USAGE', `${FLAG_OF_FIELD[field] ?? `the ${field}`} ${description}`);
  });
}

/** Formats a sentence such as `token:billing has the role worker for all functions in the namespace "shop"`. */
export function grantText({ principal, role, namespace, function: fn }: GrantInfo, verb: string): string {
  const scope = ` for ${patternText('function', fn)} in ${patternText('namespace', namespace)}`;
  return printable(`${principal} ${verb} the role ${role}${role === 'admin' ? '' : scope}`);
}

function patternText(noun: string, pattern: string): string {
  return pattern === '*' ? `all ${noun}s` : `the ${noun}${pattern.endsWith('*') ? 's' : ''} "${pattern}"`;
}

export function grantTable(grants: readonly GrantInfo[]): string {
  const rows = grants.map((grant) => [grant.principal, grant.role, grant.namespace, grant.function]);
  return table(['principal', 'role', 'namespace', 'function'], rows);
}

/** Prints the schedules of a principal that has lost a permission, if it has any. */
export function printActiveSchedules(
  context: CliContext,
  principal: string,
  { schedules }: Withdrawal,
): void {
  if (schedules.length === 0) return;
  const subject = counted(schedules.length, 'schedule that stays', 'schedules that stay');
  const rows = schedules.map((schedule) => [schedule.scheduleId, schedule.namespace, schedule.function]);
  print(
    context,
    `\n${printable(principal)} created ${subject} active; "gearmesh schedules delete ID -n NAMESPACE" deletes one:`,
  );
  print(context, table(['id', 'namespace', 'function'], rows));
}
