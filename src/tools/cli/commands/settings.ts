import type { ClusterSettings } from '../../../sdk/client/index.js';
import { findReplicated, REPLICATED, type ReplicatedOption } from '../../../server/config/index.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson, table } from '../context.js';

export function settingsCommand(context: CliContext): CliCommand {
  const settings = command(
    'settings',
    'Show or change the replicated settings, which are the same on all nodes.',
  )
    .example('gearmesh cluster settings get', 'Show all settings of the cluster')
    .example('gearmesh cluster settings set limits.jobs-max=5000000', 'Change a setting');
  settings.addCommand(getCommand(context));
  settings.addCommand(setCommand(context));
  return settings;
}

/**
 * Returns the key of a setting in the SDK. `scale` converts a value of the SDK to the unit of the option. It is 1,000 for options
 * in permille, which the SDK gives as fractions: 0.2 in the SDK is 200 in the option.
 */
function sdkKeyOf({ setting, option }: ReplicatedOption): { key: keyof ClusterSettings; scale: number } {
  const key = setting.replace(/Permille$/, '') as keyof ClusterSettings;
  return { key, scale: option.unit === 'permille' ? 1_000 : 1 };
}

/** Returns the value in the unit of the option; null if the node that answered does not know the setting. */
function valueIn(settings: ClusterSettings, one: ReplicatedOption): number | null {
  const { key, scale } = sdkKeyOf(one);
  const value = settings[key];
  return value === undefined ? null : Math.round(value * scale);
}

const show = ({ option }: ReplicatedOption, value: number | null): string =>
  value === null ? 'unknown' : option.show(value);

function replicatedOption(name: string): ReplicatedOption {
  const one = findReplicated(name);
  if (typeof one === 'string') throw new CliError('USAGE', one);
  return one;
}

const GET_NOTES = `With --json: {"settings":[{"name","value","default","unit"},…]}. "unit" is ms, bytes, permille, or "" for a value
without a unit. "value" is null if the node that answers runs a version without the setting.`;

function getCommand(context: CliContext): CliCommand {
  const get = command('get', 'Show settings of the cluster.').argument(
    '[name]',
    'Name of a setting, as in docs/reference/configuration.md. Default: all settings, with their defaults.',
  );
  return addClusterFlags(get, { namespace: false })
    .note(GET_NOTES)
    .example('gearmesh cluster settings get', 'Show all settings')
    .example('gearmesh cluster settings get jobs.retention-ms', 'Print the value of a setting')
    .action(async (name: string | undefined, flags: ClusterFlags) => {
      const wanted = name === undefined ? REPLICATED : [replicatedOption(name)];
      const settings = await withClient(context, flags, (client) =>
        client.cluster.getSettings({ signal: context.signal }),
      );
      const rows = wanted.map((one) => ({ one, value: valueIn(settings, one) }));
      if (flags.json) {
        const shapes = rows.map(({ one: { name, option }, value }) => ({
          name,
          value,
          default: option.default,
          unit: option.unit,
        }));
        printJson(context, { settings: shapes });
      } else if (name !== undefined) {
        for (const { one, value } of rows) print(context, show(one, value));
      } else {
        const cells = rows.map(({ one, value }) => [
          one.name,
          show(one, value),
          one.option.show(one.option.default),
        ]);
        print(context, table(['setting', 'value', 'default'], cells));
      }
    });
}

interface Change {
  readonly one: ReplicatedOption;
  readonly value: number;
}

/** Parses `name=value` arguments. Throws CliError with all problems. */
function changesOf(args: readonly string[]): readonly Change[] {
  const problems: string[] = [];
  const changes: Change[] = [];
  for (const arg of args) {
    const [name = '', text] = arg.split(/=(.*)/s);
    const one = findReplicated(name.trim());
    if (typeof one === 'string') {
      problems.push(one);
      continue;
    }
    const value = one.option.parse(text?.trim() ?? '');
    if (text === undefined) problems.push(`${name}: expected ${name}=VALUE`);
    else if (value === undefined) {
      problems.push(`${one.name} = ${JSON.stringify(text)}: expected ${one.option.expected}`);
    } else if (changes.some((other) => other.one === one)) problems.push(`${one.name} is given twice`);
    else changes.push({ one, value });
  }
  const [first, ...more] = problems;
  if (first !== undefined) throw new CliError('USAGE', first, more.join('\n'));
  return changes;
}

const SET_NOTES = `The changes take effect together on all nodes. If one of them is invalid, none takes effect. Values have the same form
as in docs/reference/configuration.md, for example 10min or 64MiB. Exit code 7: the cluster's feature level is too low for a setting.
With --json: {"settings":[{"name","value","previous"},…],"revision"}.`;

function setCommand(context: CliContext): CliCommand {
  const set = command('set', 'Change settings of the cluster.').argument(
    '<name=value...>',
    'Names of settings, as in docs/reference/configuration.md, with their new values.',
  );
  return addClusterFlags(set, { namespace: false })
    .note(SET_NOTES)
    .example(
      'gearmesh cluster settings set jobs.retention-ms=10min limits.jobs-max=5000000',
      'Change two settings',
    )
    .action(async (args: readonly string[], flags: ClusterFlags) => {
      const changes = changesOf(args);
      const { before, revision } = await change(context, flags, changes);
      const rows = changes.map(({ one, value }) => ({ one, value, previous: valueIn(before, one) }));
      if (flags.json) {
        const settings = rows.map(({ one, value, previous }) => ({ name: one.name, value, previous }));
        printJson(context, { settings, revision });
        return;
      }
      for (const { one, value, previous } of rows) {
        print(context, `${one.name} is ${show(one, value)}, was ${show(one, previous)}`);
      }
    });
}

async function change(
  context: CliContext,
  flags: ClusterFlags,
  changes: readonly Change[],
): Promise<{ readonly before: ClusterSettings; readonly revision: string }> {
  const { signal } = context;
  try {
    return await withClient(context, flags, async (client) => {
      const before = await client.cluster.getSettings({ signal });
      // A node of an older version would ignore the unknown setting and change the others.
      const unknown = changes.find(({ one }) => valueIn(before, one) === null);
      if (unknown !== undefined) {
        throw new CliError(
          'CONFLICT',
          `${unknown.one.name}: the node that answered runs a version without this setting`,
        );
      }
      const wanted = changes.map(({ one, value }) => {
        const { key, scale } = sdkKeyOf(one);
        return [key, value / scale];
      });
      const { revision } = await client.cluster.changeSettings(Object.fromEntries(wanted), { signal });
      return { before, revision };
    });
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    throw new CliError(error.exit, withOptionNames(error.message), withOptionNames(error.hint));
  }
}

/** Replaces names of the protocol, such as `settings.jobs_max`, with the names of the options. */
function withOptionNames(text: string): string {
  return text.replaceAll(/(settings\.)?\b([a-z]+(?:_[a-z]+)*)\b/g, (whole, prefix, field: string) => {
    if (prefix === undefined && !field.includes('_')) return whole;
    const setting = field.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
    const one = REPLICATED.find((each) => each.setting.replace(/(Ms|Permille)$/, '') === setting);
    return one?.name ?? whole;
  });
}
